using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Simulator.Tests;

/// <summary>Small quotas under faults.</summary>
public class SpaceTests
{
    [Fact]
    public void History_is_trimmed_and_alarms_come_and_go_in_drawn_runs()
    {
        var count = TestSupport.Campaign.Size(sample: 5, full: 60);
        var results = Enumerable.Range(1, 10_000).Select(seed => Simulation.Plan((ulong)seed, voters: 3, rate: 5))
            .Where(plan => plan.Settings is { QuotaBytes: > 0 and < 5_000, DuplicatePerMillion: < 50_000 })
            .Take(count).Select(plan => Simulation.Run(plan)).ToArray();

        Assert.All(results, result => Assert.True(result.Violation is null, $"{result.Plan.Seed}: {result.Violation}"));
        Assert.All(
            ["space.history.trimmed", "space.alarm.raised", "space.alarm.cleared"],
            mark => Assert.Contains(results, result => result.CoverageCounts.ContainsKey(mark)));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public void Writes_wait_for_a_small_window_under_faults_and_runs_repeat_exactly()
    {
        var plans = Enumerable.Range(1, 10_000).Select(seed => Simulation.Plan((ulong)seed, voters: 3))
            .Where(plan => plan.Settings is { MemoryBytesMax: 256 * 1024, ValueBytes: > 0, Clients: > 4 })
            .Take(TestSupport.Campaign.Size(sample: 2, full: 40))
            .Select(plan => plan with { Settings = plan.Settings with { MemoryBytesMax = 128 * 1024 } }).ToArray();

        var results = Array.ConvertAll(plans, plan => Simulation.Run(plan));

        Assert.All(results, result => Assert.True(result.Violation is null, $"{result.Plan.Seed}: {result.Violation}"));
        var waited = results.First(result => result.CoverageCounts.ContainsKey("write.waited"));
        Assert.Equal(waited.CoverageCounts, Simulation.Run(waited.Plan).CoverageCounts);
    }

    [Theory]
    [InlineData(1_500, 0, "write.waited.for.room", "write.refused.for.space")]
    [InlineData(0, 600, "write.refused.by.quota")]
    public void Admission_delays_and_refuses_writes_and_runs_repeat_exactly(
        int quotaBytes, int quotaChanges, params string[] marks)
    {
        var settings = new SimSettings
        {
            NewBuilds = 3,
            QuotaBytes = quotaBytes,
            QuotaChangesPerMinute = quotaChanges,
            SafetyPhase = 7_000_000,
        };
        var writes = Enumerable.Range(0, 150).Select(i => new PlannedOperation(
            i, 1 + (i % 2), 2_000_000 + (i * 30_000), [new Step(StepKind.Write, $"k{i}", $"v{i}", null)],
            IsLocal: false, HasSession: i % 3 > 0));
        var plan = new SimPlan(5, settings, [], [.. writes]);

        var result = Simulation.Run(plan);

        Assert.Null(result.Violation);
        Assert.All(marks, mark => Assert.Contains(mark, result.CoverageCounts));
        Assert.Equal(result.TraceHash, Simulation.Run(plan).TraceHash);
    }

    [Fact]
    public void History_above_the_quota_and_an_alarm_without_cause_break_S1()
    {
        var well = new NodeStatus
        {
            ClusterId = 1,
            Node = 1,
            Name = "n1",
            Incarnation = 1,
            Role = NodeRole.Leader,
            Term = 1,
            Leader = 1,
            CommitIndex = 9,
            AppliedIndex = 9,
            LastLogIndex = 9,
            LastLogTerm = 1,
            LogStartIndex = 0,
            Revision = 5,
            CompactedRevision = 0,
            KeyCount = 1,
            EngineBytes = 500,
            EngineBytesMax = 1_000,
            WalBytes = 0,
            SessionCount = 0,
            StateHash = 0,
            StateHashIndex = 9,
            HasQuorum = true,
            MayVote = true,
            StopReason = null,
            Members = [],
        };
        Alarm[] own = [new(1, AlarmKind.SpaceExceeded)];

        Assert.Null(SpaceInvariants.Check([well]));
        Assert.Null(SpaceInvariants.Check([well with { EngineBytes = 1_100, Alarms = own }]));
        Assert.NotNull(SpaceInvariants.Check([well with { EngineBytes = 1_100, HistoryBytes = 600 }]));
        Assert.NotNull(SpaceInvariants.Check([well with { Alarms = own }]));
        Assert.NotNull(SpaceInvariants.Check([well with { Alarms = [own[0] with { Node = 7 }] }]));
    }
}
