namespace Kvorum.Simulator.Tests;

/// <summary>One kind of disk fault at a time, on a log that rolls and is cut often.</summary>
[Collection(nameof(OneMutant))]
[Trait("Build", "mutants")]
public sealed class DiskFaultTests
{
    [Theory]
    [InlineData(FaultKind.NoSpace, "disk.no.space")]
    [InlineData(FaultKind.KillThenPowerLoss, "kill.before.sync")]
    [InlineData(FaultKind.KillThenPowerLoss, "crash.disk.operation")]
    public void The_fault_strikes_and_breaks_no_rule(FaultKind kind, string effect)
    {
        var result = Run(kind, seed: 1);
        Assert.Null(result.Violation);
        Assert.Contains(effect, result.Injected.Keys);
    }

    [Theory]
    [InlineData(FaultKind.KillThenPowerLoss, 66)]
    [InlineData(FaultKind.KillThenPowerLoss, 67)]
    [InlineData(FaultKind.KillThenPowerLoss, 68)]
    [InlineData(FaultKind.NoSpace, 69)]
    [Trait("Needs", "mutants")]
    public void The_fault_finds_its_seeded_bug(FaultKind kind, int mutant)
    {
        Assert.SkipUnless(MutantCatalog.IsBuiltIn, "Only a build made with -p:Mutants=true has the seeded bugs.");
        MutantCatalog.SwitchOn(mutant);
        int seed;
        try
        {
            seed = Enumerable.Range(1, 100).First(candidate => Run(kind, candidate).Violation is not null);
        }
        finally
        {
            MutantCatalog.SwitchOn(0);
        }

        Assert.Null(Run(kind, seed).Violation);
    }

    private static SimResult Run(FaultKind kind, int seed) => Simulation.Run(Simulation.Plan((ulong)seed, With(kind)));

    private static SimSettings With(FaultKind kind) => new()
    {
        WalSegmentBytes = 4 * 1024,
        SnapshotLogBytes = 1024,
        TrailingEntries = 0,
        CrashKeeps = 0,
        Faults = [new FaultRate(kind, PerMinute: 40, DurationMean: 2_000_000)],
    };
}
