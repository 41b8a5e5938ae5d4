using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>What is written down of leases, in ticks: 100 to a second, every 5 minutes.</summary>
public class LeaseCheckpointsTests
{
    private const long Second = 100;
    private const long Interval = 300 * Second;
    private const ulong Term = 7;

    private LeaseExpiryTracker _clock;
    private LeaseCheckpoints _checkpoints;
    private long _now;

    public LeaseCheckpointsTests() => (_clock, _checkpoints) = Start();

    [Fact]
    public void The_remaining_time_of_a_long_lease_is_checkpointed_every_interval()
    {
        Assert.Null(Tick(0, Term));
        OnChanged(new LeaseChange(1, 3_600, RenewedAt: 11));
        Assert.Null(Tick(Interval - 1, Term));
        Assert.Equal([new LeaseLeft(1, 11, 3_300)], Tick(Interval, Term)!.Leases);
        OnChanged(new LeaseChange(1, 3_300, RenewedAt: 11));
        Assert.Null(Tick((2 * Interval) - 1, Term));
        Assert.Equal([new LeaseLeft(1, 11, 3_000)], Tick(2 * Interval, Term)!.Leases);
    }

    [Fact]
    public void A_lease_that_is_short_or_renewed_in_time_costs_nothing()
    {
        OnChanged(new LeaseChange(1, 300, RenewedAt: 11));
        for (var now = 0L; now < 20 * Interval; now += Interval / 4)
        {
            OnChanged(new LeaseChange(2, 3_600, RenewedAt: 12 + (ulong)now));
            Assert.Null(Tick(now, Term));
        }
    }

    [Fact]
    public void A_checkpoint_that_comes_late_makes_no_lease_longer()
    {
        OnChanged(new LeaseChange(1, 3_600, RenewedAt: 11));
        Assert.NotNull(Tick(Interval, Term));
        Tick(Interval + (10 * Second), Term);
        OnChanged(new LeaseChange(1, 3_300, RenewedAt: 11)); // Applied ten seconds after it was proposed.
        Assert.Equal(3_600 - 610, Tick((2 * Interval) + (10 * Second), Term)!.Leases[0].Seconds);
    }

    [Fact]
    public void A_new_leader_goes_on_and_who_does_not_lead_proposes_nothing()
    {
        OnChanged(new LeaseChange(1, 3_600, RenewedAt: 11));
        Assert.Null(Tick(Interval, term: 0));
        Assert.Equal(3_000, Tick(2 * Interval, Term)!.Leases[0].Seconds);
    }

    [Fact]
    public void A_lease_that_is_gone_or_void_is_forgotten_and_one_command_holds_only_so_many()
    {
        for (var id = 1; id <= LeaseCheckpoint.LeasesMax + 10; id++)
        {
            OnChanged(new LeaseChange(id, 3_600, RenewedAt: 11));
        }

        OnChanged(new LeaseChange(3, 0, RenewedAt: 11));
        Assert.Equal(LeaseCheckpoint.LeasesMax, Tick(Interval, Term)!.Leases.Count);
        Assert.Equal(9, Tick(Interval + 1, Term)!.Leases.Count);
        OnChanged(default);
        Assert.Null(Tick(3 * Interval, Term));
    }

    [Fact]
    public void Leases_that_come_and_go_leave_nothing_behind()
    {
        for (var id = 1L; id <= 10_000; id++)
        {
            OnChanged(new LeaseChange(id, 3_600, RenewedAt: (ulong)id));
            OnChanged(new LeaseChange(id, 3_600, RenewedAt: (ulong)id + 1));
            OnChanged(new LeaseChange(id, 0, RenewedAt: (ulong)id + 1));
        }

        Assert.Equal((0, 0), _checkpoints.Counts);
    }

    [Theory]
    [InlineData(9, 750, 1_450)]
    [InlineData(100, 6_000, 11_950)]
    public void Checkpoints_keep_what_an_outage_has_added(long seconds, long quorumAt, long end)
    {
        Assert.InRange(Run(ref seconds, quorumAt, until: Interval) ?? 0, end + 50, end + 50 + Second);
    }

    [Fact]
    public void A_dead_lease_ends_although_each_restart_begins_with_an_outage()
    {
        var seconds = 60L;
        Assert.Contains(Enumerable.Range(0, 20), _ => Run(ref seconds, quorumAt: 500, until: 900) is not null);
    }

    /// <summary>Restarts with a lease that has so many seconds in the log. Returns when it ends, if it does.</summary>
    private long? Run(ref long seconds, long quorumAt, long until)
    {
        _now = 0;
        (_clock, _checkpoints) = Start();
        _checkpoints.Begin(0, recoveredIndex: 11);
        OnChanged(new LeaseChange(1, seconds, RenewedAt: 11));
        List<LeaseExpire> expired = [];
        while (expired.Count == 0 && ++_now < until)
        {
            var term = _now < quorumAt ? 0 : Term;
            if (term != 0)
            {
                _clock.RecordRenewable();
            }

            _clock.Tick(term, expired);
            if (Tick(_now, term)?.Leases[0].Seconds is { } left && left < seconds)
            {
                OnChanged(new LeaseChange(1, seconds = left, RenewedAt: 11));
            }
        }

        return expired.Count > 0 ? _now : null;
    }

    private (LeaseExpiryTracker, LeaseCheckpoints) Start()
    {
        var clock = new LeaseExpiryTracker(Second, electionTicks: 50, () => _now);
        return (clock, new LeaseCheckpoints(Second, Interval, clock));
    }

    private LeaseCheckpoint? Tick(long now, ulong term) => _checkpoints.Tick(_now = now, term);

    private void OnChanged(LeaseChange change)
    {
        _clock.OnChanged(change);
        _checkpoints.OnChanged(change);
    }
}
