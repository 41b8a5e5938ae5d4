using Kvorum.TestSupport;

namespace Kvorum.Simulator.Tests;

/// <summary>Values that need longer than the election timeout to cross a link.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public class SlowLinkTests
{
    private static readonly SimSettings Slow = new()
    {
        LinkBytesPerSecond = 60_000,
        NewBuilds = 3,
        RequestTimeout = 20_000_000,
        SafetyPhase = 30_000_000,
        WalSegmentBytes = 1 << 20,
        SnapshotLogBytes = 4 << 20,
        SnapshotChunkBytesMax = 32 * 1024,
    };

    [Fact]
    public void Every_write_succeeds_under_the_first_leader()
    {
        var result = Simulation.RunUntil(Plan(seed: 1, []), Slow.SafetyPhase);
        Assert.Null(result.Violation);
        Assert.Equal(1, result.CoverageCounts["leader.elected"]);
        Assert.DoesNotContain("leader.lost.quorum", result.CoverageCounts.Keys);
        Assert.Equal(12, result.History.Count(operation => operation.Outcome is OperationOutcome.Done));
    }

    [Fact]
    public void Faults_amid_large_writes_violate_nothing()
    {
        FaultKind[] kinds = [FaultKind.Crash, FaultKind.Pause, FaultKind.OneWay, FaultKind.TransferLeadership];
        var settings = Slow with { Faults = [.. kinds.Select(kind => new FaultRate(kind, 6, 3_000_000))] };
        for (ulong seed = 1; seed <= (Campaign.IsLong ? 200UL : 4); seed++)
        {
            Assert.Null(Simulation.Run(Plan(seed, FaultPlan.Draw(seed, settings))).Violation);
        }
    }

    /// <summary>Writes of 2.5 s per link, each with a read and a small write behind it.</summary>
    /// <remarks>Amid faults they are not retried, which would queue more than the links can carry.</remarks>
    private static SimPlan Plan(ulong seed, IReadOnlyList<Fault> faults) => new(
        seed, Slow, faults,
        [
            .. Enumerable.Range(0, 12).Select(i => new PlannedOperation(
                i, 1 + (i % 4), 3_000_000 + (i / 3 * 6_000_000) + (i % 3 * 500_000),
                [
                    i % 3 == 1
                        ? new Step(StepKind.Read, "k", null, null)
                        : new Step(StepKind.Write, "k", $"v{i}".PadRight(i % 3 == 0 ? 150_000 : 0, '.'), null),
                ],
                IsLocal: false, HasSession: faults.Count == 0)),
        ]);
}
