namespace Kvorum.Node.Tests;

/// <summary>Which history is forgotten when; 100 ticks to a second, one revision written in each.</summary>
public class AutoCompactionPolicyTests
{
    private const long Second = 100;
    private const long Minute = 60 * Second;
    private const long Hour = 60 * Minute;

    private long _compacted;

    [Fact]
    public void Periodic_mode_keeps_the_retention_period_and_compacts_every_hour()
    {
        var clock = new AutoCompactionPolicy(10 * Hour, null, Second);
        var compactions = Run(clock, from: 0, to: 14 * Hour);
        Assert.Equal([10, 11, 12, 13, 14], compactions.Select(compaction => compaction.At / Hour));
        Assert.All(compactions, compaction => Assert.InRange(
            RevisionAt(compaction.At) - compaction.Revision, 10 * 3_600, (10 * 3_600) + (6 * 60) + 1));
    }

    [Fact]
    public void Periodic_mode_with_a_retention_below_an_hour_compacts_once_per_period()
    {
        var clock = new AutoCompactionPolicy(5 * Minute, null, Second);
        var compactions = Run(clock, from: 0, to: 21 * Minute);
        Assert.Equal([5, 10, 15, 20], compactions.Select(compaction => compaction.At / Minute));
        Assert.All(compactions, compaction => Assert.InRange(
            RevisionAt(compaction.At) - compaction.Revision, 300, 331));
    }

    [Fact]
    public void Revision_mode_keeps_the_given_number_of_revisions_and_checks_every_five_minutes()
    {
        var clock = new AutoCompactionPolicy(null, 1_000, Second);
        var compactions = Run(clock, from: 0, to: 31 * Minute);
        Assert.Equal([17, 22, 27], compactions.Select(compaction => compaction.At / Minute));
        Assert.All(compactions, compaction => Assert.Equal(1_000, RevisionAt(compaction.At) - compaction.Revision));
    }

    [Fact]
    public void A_new_leader_continues_the_schedule_and_keeps_the_whole_retention_period()
    {
        var (old, next) = (new AutoCompactionPolicy(Hour, null, Second), new AutoCompactionPolicy(Hour, null, Second));
        var first = Run(old, from: 0, to: 90 * Minute, follower: next);
        var second = Run(next, from: 90 * Minute, to: 4 * Hour, follower: old);
        Assert.Equal([60, 120, 180, 240], first.Concat(second).Select(compaction => compaction.At / Minute));
        Assert.All(first.Concat(second), compaction => Assert.InRange(
            RevisionAt(compaction.At) - compaction.Revision, 3_600, 3_600 + 361));
    }

    [Fact]
    public void A_proposal_that_came_to_nothing_is_made_again_soon_by_whoever_leads_then()
    {
        var (old, next) = (new AutoCompactionPolicy(Hour, null, Second), new AutoCompactionPolicy(Hour, null, Second));
        for (var now = 0L; now < Hour; now++)
        {
            Assert.Null(old.Tick(now, isLeader: true, RevisionAt(now), 0));
            Assert.Null(next.Tick(now, isLeader: false, RevisionAt(now), 0));
        }

        var lost = old.Tick(Hour, isLeader: true, RevisionAt(Hour), 0);
        Assert.NotNull(lost);
        Assert.Null(next.Tick(Hour, isLeader: false, RevisionAt(Hour), 0));
        var again = Run(next, from: Hour + 1, to: Hour + (7 * Minute));
        Assert.Equal(lost, Assert.Single(again).Revision);
    }

    [Fact]
    public void What_a_client_has_compacted_already_is_not_proposed()
    {
        var clock = new AutoCompactionPolicy(Minute, null, Second);
        _compacted = 1_000_000;
        Assert.Empty(Run(clock, from: 0, to: Hour));
    }

    [Fact]
    public void Nothing_is_forgotten_while_nothing_is_written_or_when_it_is_off()
    {
        var (idle, off) =
            (new AutoCompactionPolicy(Minute, null, Second), new AutoCompactionPolicy(null, null, Second));
        for (var now = 0L; now < Hour; now++)
        {
            Assert.Null(idle.Tick(now, isLeader: true, revision: 1, compacted: 0));
            Assert.Null(off.Tick(now, isLeader: true, RevisionAt(now), 0));
        }
    }

    [Fact]
    public void A_year_of_history_needs_no_more_samples_than_there_may_be()
    {
        const long Year = 365 * 24 * Hour;
        var clock = new AutoCompactionPolicy(Year, null, Second);
        long? revision = null;
        for (var now = 0L; revision is null; now += Minute)
        {
            Assert.InRange(now, 0, Year + Hour);
            Assert.InRange(clock.Samples, 0, AutoCompactionPolicy.SamplesMax + 1);
            revision = clock.Tick(now, isLeader: true, RevisionAt(now), 0);
        }
    }

    private static long RevisionAt(long tick) => 2 + (tick / Second);

    /// <summary>The leader's clock, and what it proposes applied at once.</summary>
    private List<(long At, long Revision)> Run(
        AutoCompactionPolicy leader, long from, long to, AutoCompactionPolicy? follower = null)
    {
        var compactions = new List<(long, long)>();
        for (var now = from; now <= to; now++)
        {
            if (leader.Tick(now, isLeader: true, RevisionAt(now), _compacted) is { } revision)
            {
                Assert.True(revision > _compacted);
                compactions.Add((now, revision));
                _compacted = revision;
            }

            Assert.Null(follower?.Tick(now, isLeader: false, RevisionAt(now), _compacted));
        }

        return compactions;
    }
}
