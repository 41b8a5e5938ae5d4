namespace Kvorum.Simulator.Tests;

/// <summary>A node joins a busy cluster whose members are far apart.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public class DistanceTests
{
    [Theory]
    [InlineData(55_000)]
    [InlineData(150_000)]
    public void Every_request_is_served_and_the_new_node_is_promoted(int siteDelay)
    {
        var result = Simulation.Run(Join(siteDelay));
        Assert.Null(result.Violation);
        Assert.Equal(1, result.Injected["member.add.done"]);
        Assert.All(result.History, operation => Assert.Equal(OperationOutcome.Done, operation.Outcome));
    }

    [Theory]
    [InlineData(135_000)]
    [InlineData(145_000)]
    public void Clients_as_distant_as_the_nodes_are_served(int delay)
    {
        var plan = Join(siteDelay: 0);
        var settings = new SimSettings { DelayMin = delay, DelayMean = 100, Clients = 16 };
        Assert.Null(Simulation.Run(plan with { Seed = 7, Settings = settings, Faults = [] }).Violation);
    }

    [Theory]
    [InlineData(70, 75_000, "V4")]
    [InlineData(71, 150_000, "V5")]
    [Trait("Needs", "mutants")]
    public void A_timeout_that_assumes_a_local_network_is_found(int mutant, int siteDelay, string rule)
    {
        Assert.SkipUnless(MutantCatalog.IsBuiltIn, "Only a build made with -p:Mutants=true has the seeded bugs.");
        MutantCatalog.SwitchOn(mutant);
        try
        {
            var plan = Join(siteDelay);
            var patient = plan.Settings with { RequestTimeout = 20_000_000, LivenessPhase = 600_000_000 };
            Assert.Equal(rule, Simulation.Run(plan with { Settings = patient }).Violation?.Rule);
        }
        finally
        {
            MutantCatalog.SwitchOn(0);
        }
    }

    private static SimPlan Join(int siteDelay) => new(
        11,
        new SimSettings { SiteDelay = siteDelay, Clients = 16, RequestTimeout = 5_000_000, SafetyPhase = 16_000_000 },
        [new Fault(1, FaultKind.AddMember, 6_000_000, 1_000, [1], 1)],
        [
            .. Enumerable.Range(0, 200).Select(i => new PlannedOperation(
                i, 1 + (i % 16), 5_000_000 + (i * 50_000), [new Step(StepKind.Write, $"k{i % 16}", $"v{i}", null)],
                IsLocal: false, HasSession: true)),
        ]);
}
