namespace Kvorum.Simulator.Tests;

/// <summary>Permissions change while writes are in flight.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public class AuthTests
{
    private static readonly SimPlan Plan = new(
        5, new SimSettings { NewBuilds = 3, AuthChangesPerMinute = 1_200, SafetyPhase = 7_000_000 }, [],
        [
            .. Enumerable.Range(0, 150).Select(i => new PlannedOperation(
                i, 1 + (i % 2), 2_000_000 + (i * 30_000), [new Step(StepKind.Write, $"k{i % 5}", $"v{i}", null)],
                IsLocal: false, HasSession: i % 3 > 0)),
        ]);

    [Fact]
    public void Writes_are_allowed_and_denied_as_the_model_says()
    {
        var result = Simulation.Run(Plan);
        Assert.Null(result.Violation);
        Assert.All(
            ["auth.allowed", "auth.denied", "auth.replayed"], mark => Assert.Contains(mark, result.CoverageCounts));
    }

    [Theory]
    [InlineData(76, "A1")]
    [InlineData(77, "A2")]
    [Trait("Needs", "mutants")]
    public void Stale_permissions_are_found(int mutant, string rule)
    {
        Assert.SkipUnless(MutantCatalog.IsBuiltIn, "Only a build made with -p:Mutants=true has the seeded bugs.");
        MutantCatalog.SwitchOn(mutant);
        try
        {
            Assert.Equal(rule, Simulation.Run(Plan).Violation?.Rule);
        }
        finally
        {
            MutantCatalog.SwitchOn(0);
        }
    }
}
