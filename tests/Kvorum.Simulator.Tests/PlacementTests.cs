namespace Kvorum.Simulator.Tests;

/// <summary>Leader placement from the measurements to the transfer, in simulated time.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public class PlacementTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Leadership_leaves_a_slow_member_once_and_fails_no_write(int part)
    {
        // The slow member wins the first election in some of these runs.
        SimPlan[] plans =
        [
            .. Enumerable.Range(0, 9).Select(run =>
                Plan(new SimSettings { SlowMember = 1 + (run % 3), SlowPart = part }) with { Seed = (ulong)run / 3 }),
        ];
        var results = Array.ConvertAll(plans, plan => Simulation.Run(plan));
        Assert.All(results, result => Assert.Null(result.Violation));
        Assert.All(results.SelectMany(run => run.History), one => Assert.Equal(OperationOutcome.Done, one.Outcome));

        // Later phases may cut the successor off, and the slow member may then win an ordinary election.
        var untilFaults = plans.Select(plan => Simulation.RunUntil(plan, plan.Settings.SafetyPhase));
        Assert.Equal(1, untilFaults.Max(result => result.CoverageCounts.GetValueOrDefault("transfer.asked")));
    }

    [Fact]
    public void A_member_with_a_slow_disk_gives_leadership_back()
    {
        var toNode1 = new Fault(1, FaultKind.TransferLeadership, 6_000_000, 0, [2], 1);
        var result = Simulation.Run(Plan(new SimSettings { SlowMember = 1 }) with { Faults = [toNode1] });
        Assert.Null(result.Violation);
        Assert.Equal(4, result.CoverageCounts["vote.for.transfer"]); // Two voters, there and back.
    }

    [Fact]
    public void Equally_slow_links_and_disks_move_nothing()
    {
        var result = Simulation.Run(Plan(new SimSettings { SiteDelay = 50_000, SyncMean = 50_000 }));
        Assert.Null(result.Violation);
        Assert.DoesNotContain("transfer.asked", result.CoverageCounts.Keys);
    }

    [Fact]
    public void A_tie_breaker_stops_leading() => Assert.Null(Simulation.Run(TieBreakerPlan()).Violation);

    [Fact]
    [Trait("Needs", "mutants")]
    public void A_tie_breaker_that_keeps_leading_is_found()
    {
        Assert.SkipUnless(MutantCatalog.IsBuiltIn, "Only a build made with -p:Mutants=true has the seeded bugs.");
        var plan = TieBreakerPlan();
        MutantCatalog.SwitchOn(90);
        try
        {
            // In some runs a later fault removes that leader anyway.
            var results = Enumerable.Range(1, 10).Select(seed => Simulation.Run(plan with { Seed = (ulong)seed }));
            Assert.Contains(results, result => result.Violation?.Rule == "V6");
        }
        finally
        {
            MutantCatalog.SwitchOn(0);
        }
    }

    private static SimPlan Plan(SimSettings settings) => new(
        11,
        settings with { NewBuilds = 3, Clients = 8, RequestTimeout = 5_000_000, SafetyPhase = 16_000_000 },
        [],
        [
            .. Enumerable.Range(0, 120).Select(i => new PlannedOperation(
                i, 1 + (i % 8), 3_000_000 + (i * 100_000), [new Step(StepKind.Write, $"k{i % 8}", $"v{i}", null)],
                IsLocal: false, HasSession: false)),
        ]);

    /// <summary>Nodes 1 and 2 have priority 0, and one of them leads while node 3 is down.</summary>
    private static SimPlan TieBreakerPlan() => Plan(new SimSettings { LeaderPriorities = 100 }) with
    {
        Faults = [new Fault(1, FaultKind.Crash, 5_000_000, 5_000_000, [3], 0)],
    };
}
