namespace Kvorum.Simulator.Tests;

/// <summary>Which mutant is on is the process's affair: these tests run alone.</summary>
[CollectionDefinition(nameof(OneMutant), DisableParallelization = true)]
public class OneMutant;

/// <summary>What went wrong elsewhere goes right here, and is seen when it goes wrong.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public class RegressionScenariosTests
{
    public static TheoryData<string> Names => [.. RegressionScenarios.Names];

    [Fact]
    public void Bugs_of_other_systems_are_on_show() => Assert.True(RegressionScenarios.Names.Count >= 24);

    /// <summary>All that the list names, but #18055, whose report was not to be found.</summary>
    [Theory]
    [InlineData(13766, 14370, 14571, 14685, 15220)]
    [InlineData(15271, 17247, 17529, 17780, 18089)]
    [InlineData(18667, 19179, 20221, 20271, 20418)]
    public void Each_listed_bug_of_etcd_has_a_scenario(params int[] numbers)
    {
        var titles = string.Join('\n', RegressionScenarios.Names.Select(name => RegressionScenarios.Load(name).Title));
        Assert.All(numbers, number => Assert.Contains($"#{number}", titles, StringComparison.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void The_shipped_code_passes(string name)
    {
        MutantCatalog.SwitchOn(0);
        Assert.Null(Simulation.Run(RegressionScenarios.Load(name).Plan).Violation);
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void A_scenario_tells_what_happened_and_which_mutant_it_finds(string name)
    {
        var scenario = RegressionScenarios.Load(name);
        Assert.NotEmpty(scenario.Title);
        Assert.NotEmpty(scenario.Story);
        Assert.All(scenario.Finds, number => Assert.Contains(MutantCatalog.All, mutant => mutant.Number == number));
        Assert.NotEmpty(scenario.Finds);
    }

    [Theory]
    [MemberData(nameof(Names))]
    [Trait("Needs", "mutants")]
    public void The_seeded_bug_is_found(string name)
    {
        Assert.SkipUnless(MutantCatalog.IsBuiltIn, "Only a build made with -p:Mutants=true has the seeded bugs.");
        var scenario = RegressionScenarios.Load(name);
        foreach (var mutant in scenario.Finds)
        {
            MutantCatalog.SwitchOn(mutant);
            try
            {
                Assert.NotNull(Simulation.Run(scenario.Plan).Violation);
            }
            finally
            {
                MutantCatalog.SwitchOn(0);
            }
        }
    }
}
