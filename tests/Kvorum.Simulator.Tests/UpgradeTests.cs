namespace Kvorum.Simulator.Tests;

/// <summary>Finalization races with a rollback and with a joining old build, under writes.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public class UpgradeTests
{
    private static readonly SimPlan RollbackRace = Plan(new Fault(2, FaultKind.FinalizeUpgrade, 5_000_000, 1, [1], 1));

    private static readonly SimPlan JoinRace = Plan(
        new Fault(2, FaultKind.FinalizeUpgrade, 5_000_000, 1, [1], 0),
        new Fault(3, FaultKind.AddMember, 5_020_000, 1_000, [1], 1));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_race_with_finalization_fails_no_request_and_the_upgrade_completes(bool isRollback)
    {
        var result = Simulation.Run(isRollback ? RollbackRace : JoinRace);
        Assert.Null(result.Violation);
        Assert.Contains("upgrade.finalized", result.CoverageCounts);
        Assert.Equal(!isRollback, result.Injected.ContainsKey("net.refused"));
        Assert.All(result.History, operation => Assert.Equal(OperationOutcome.Done, operation.Outcome));
    }

    [Fact]
    public void Finalization_resumes_after_a_power_loss_at_each_disk_operation_of_a_member()
    {
        for (var operation = 1; operation <= 7; operation++)
        {
            var plan = Plan(
                new Fault(2, FaultKind.CrashAtDiskOperation, 6_999_000, 1_000, [2], operation),
                new Fault(3, FaultKind.FinalizeUpgrade, 7_000_000, 1, [1], 0));
            var result = Simulation.Run(plan with { Operations = [] });
            Assert.Null(result.Violation);
            Assert.Contains("crash.disk.operation", result.Injected);
            Assert.Contains("upgrade.finalized", result.CoverageCounts);
        }
    }

    [Theory]
    [InlineData(72)]
    [InlineData(73)]
    [Trait("Needs", "mutants")]
    public void New_data_on_an_old_build_is_found(int mutant)
    {
        Assert.SkipUnless(MutantCatalog.IsBuiltIn, "Only a build made with -p:Mutants=true has the seeded bugs.");
        MutantCatalog.SwitchOn(mutant);
        try
        {
            Assert.Equal("U1", Simulation.Run(mutant == 72 ? RollbackRace : JoinRace).Violation?.Rule);
        }
        finally
        {
            MutantCatalog.SwitchOn(0);
        }
    }

    private static SimPlan Plan(params Fault[] faults) => new(
        11,
        new SimSettings { NewBuilds = 2, RequestTimeout = 5_000_000, SafetyPhase = 9_000_000 },
        [new Fault(1, FaultKind.UpgradeNode, 3_000_000, 1_000, [3], 0), .. faults],
        [
            .. Enumerable.Range(0, 40).Select(i => new PlannedOperation(
                i, 1, 4_000_000 + (i * 100_000), [new Step(StepKind.Append, "list", $"v{i}", null)],
                IsLocal: false, HasSession: true)),
        ]);
}
