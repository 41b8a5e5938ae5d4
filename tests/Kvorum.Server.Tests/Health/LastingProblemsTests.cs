using Kvorum.Node;
using Kvorum.Server.Health;

namespace Kvorum.Server.Tests.Health;

public sealed class LastingProblemsTests
{
    private static readonly Dictionary<string, (string Expected, Func<Sample, int, Sample> Change)> Faults = new()
    {
        ["disconnected"] = ("voter-unavailable n2",
            (one, _) => WithPeer(one, peer => peer with { IsConnected = false })),
        ["paused"] = ("voter-unavailable n2", (one, _) => WithPeer(one, peer => peer with { IsActive = false })),
        ["not storing"] = ("voter-unavailable n2", (one, _) => WithPeer(one, peer => peer with { Match = 0 })),
        ["no leader"] = ("no-leader n1",
            (one, _) => one with { Status = one.Status with { Role = NodeRole.Follower, Leader = null } }),
        ["no vote"] = ("no-vote n1", (one, _) => one with { Status = one.Status with { MayVote = false } }),
        ["no commit"] = ("commit-stalled n1", (one, second) =>
            one with { Status = one.Status with { CommitIndex = one.Status.CommitIndex - (100 * (ulong)second) } }),
        ["failures"] = ("requests-failing n1", (one, second) => one with { Failures = second }),
        ["refusals"] = ("overloaded n1", (one, second) => Refusing(one, LoadResource.Log, second)),
        ["full quota"] = ("quota-exceeded n1", (one, second) => Refusing(one, LoadResource.Quota, second)),
        ["slow syncs"] = ("slow-disk n1", (one, second) => one with { Syncs = Syncs(0, slow: second) }),
        ["far peer"] = ("high-latency n1 n2",
            (one, _) => one with { RoundTripsMs = new Dictionary<string, long> { ["n2"] = 400 } }),
    };

    public static TheoryData<string> Names => [.. Faults.Keys];

    [Fact]
    public void A_busy_leader_has_no_problem() => Assert.Empty(Find(Busy));

    [Theory]
    [MemberData(nameof(Names))]
    public void A_fault_is_reported_only_if_it_lasts(string name)
    {
        var (expected, change) = Faults[name];
        Assert.Equal([expected], Find(second => change(Busy(second), second)));
        Assert.Empty(Find(second => second < 4 ? Busy(second) : change(Busy(second), second - 3)));
    }

    /// <param name="leaders">Per second: L if the node knows a leader, J if it also has no state.</param>
    [Theory]
    [InlineData("-----L", 5, false)]
    [InlineData("---LLL", 5, false)]
    [InlineData("--LLLL", 5, true)]
    [InlineData("L-L--L", 5, true)]
    [InlineData("---L--", 5, true)]
    [InlineData("JJJJJJ", 5, false)]
    [InlineData("-JJJLL", 5, false)]
    [InlineData("JJLLLL", 5, true)]
    [InlineData("J-J--J", 5, true)]
    public void Failures_before_a_node_was_ready_are_no_problem(string leaders, int failingSeconds, bool isReported)
    {
        Assert.Equal(isReported ? ["requests-failing n1"] : [], Find(second => Failing(Busy(second), second)));

        Sample Failing(Sample one, int second) => one with
        {
            Failures = Math.Min(second, failingSeconds),
            Status = leaders[second] switch
            {
                'L' => one.Status,
                'J' => one.Status with { Role = NodeRole.Follower, AppliedIndex = 0 },
                _ => one.Status with { Role = NodeRole.Follower, Leader = null },
            },
        };
    }

    [Fact]
    public void Failures_count_while_a_new_cluster_changes_its_leader_every_second() => Assert.Contains(
        "requests-failing n1",
        Find(second => Busy(second) with
        {
            Failures = second,
            Status = Busy(second).Status with { Term = (ulong)second, AppliedIndex = 0 },
        }));

    [Fact]
    public void Large_writes_that_keep_failing_are_reported_without_a_rate_of_failures() => Assert.Equal(
        ["large-writes-failing n1"], Find(second => Busy(second) with { FailingWriteBytes = 4_000 }));

    [Fact]
    public void A_status_that_is_never_renewed_means_a_stalled_replica()
    {
        var frozen = Busy(0);
        Assert.Equal(["replica-stalled n1"], Find(_ => frozen).Take(1));
    }

    [Fact]
    public void An_absent_learner_costs_no_fault_tolerance() => Assert.Empty(
        Find(second => WithPeer(Busy(second), peer => peer with { IsVoter = false, IsConnected = false })));

    [Theory]
    [InlineData(Impairment.DiskFull, "disk-full n1")]
    [InlineData(Impairment.DiskHung, "disk-hung n1")]
    [InlineData(Impairment.FarBehind, "far-behind n1")]
    [InlineData(Impairment.ApplyStalled, "apply-stalled n1")]
    public void An_impairment_is_reported_at_once(Impairment impairment, string expected) => Assert.Equal(
        [expected],
        Find(second => Busy(second) is var one && second < 5
            ? one
            : one with { Status = one.Status with { Impairment = impairment } }));

    [Theory]
    [InlineData(true, Impairment.FarBehind, "requests-failing n1,far-behind n1")]
    [InlineData(false, Impairment.DiskHung, "requests-failing n1,disk-hung n1")]
    [InlineData(false, Impairment.FarBehind, "far-behind n1")]
    [InlineData(false, Impairment.ApplyStalled, "apply-stalled n1")]
    public void A_learner_that_catches_up_is_not_broken(bool isVoter, Impairment impairment, string expected)
    {
        Assert.Equal(expected.Split(','), Find(second => Behind(Busy(second))));

        Sample Behind(Sample one) => one with
        {
            Status = one.Status with
            {
                Role = NodeRole.Follower,
                Impairment = impairment,
                IsRefusing = true,
                Members = [.. one.Status.Members.Select(member => member with { IsVoter = isVoter })],
            },
        };
    }

    private static string[] Find(Func<int, Sample> sampleAt) =>
    [
        .. new LastingProblems([.. Enumerable.Range(0, 6).Select(sampleAt)], node => $"n{node}", 1000).Find()
            .Select(finding => finding.Key),
    ];

    /// <summary>A hundred entries a second, of which a few are always in flight.</summary>
    private static Sample Busy(int second)
    {
        var last = 101UL + (100UL * (ulong)second);
        var status = FakeKvorum.Leading with
        {
            LastLogIndex = last,
            CommitIndex = last - 2,
            AppliedIndex = last - 2,
            Members = [.. FakeKvorum.Leading.Members.Select(
                member => member with { IsConnected = true, IsActive = true, Match = last - 2 })],
        };
        return new Sample(
            status, Syncs(100 * second, slow: 0), 0, new long[Enum.GetValues<LoadResource>().Length],
            new Dictionary<string, long> { ["n2"] = 5 });
    }

    private static Sample Refusing(Sample sample, LoadResource resource, long count) =>
        sample with { Refusals = Array.ConvertAll(Enum.GetValues<LoadResource>(), one => one == resource ? count : 0) };

    private static SyncTimes Syncs(int fast, int slow) => new([(0.1024, fast), (double.PositiveInfinity, fast + slow)]);

    private static Sample WithPeer(Sample sample, Func<MemberStatus, MemberStatus> change) => sample with
    {
        Status = sample.Status with
        {
            Members = [.. sample.Status.Members.Select(member => member.Node == 2 ? change(member) : member)],
        },
    };
}
