namespace Kvorum.SystemTests.Identity;

/// <summary>Checks the rules of docs/internals/recovery-rules.md on every short sequence of steps.</summary>
public sealed class IdentityModelTests(ITestOutputHelper output)
{
    private const int AllOld = 0b111;

    public static MatrixTheoryData<bool, bool, int> Setups { get; } =
        new([false, true], [false, true], [0b000, 0b001, 0b110]);

    [Theory]
    [InlineData(false, false, "MajorityLostVote", "MountForeignDisk")]
    [InlineData(true, false, "LogsMixed", "MountForeignDisk")]
    [InlineData(true, false, "FounderServesBesideItsCluster", "Wipe")]
    [InlineData(false, false, "NodeByNodeRestoreFailed", "RestoreAsMember")]
    [InlineData(false, false, "MajorityReplacedByMistake", "RestoreAloneWithFullList")]
    [InlineData(false, true, "RefusalsAdviceFailed", "RestoreAlone")]
    public void The_search_finds_the_faults_of_release_0_5(bool isGrown, bool isSupervised, string fault, string act) =>
        Assert.Contains(
            new Search(depth: 2, accidentsMax: 1, procedureDepth: 1).Run(new(isGrown, isSupervised, AllOld)),
            found => $"{found.Fault}" == fault && found.World.Trace.Any(step => $"{step.Act}" == act));

    [Theory]
    [Trait("Campaign", "sample")]
    [MemberData(nameof(Setups))]
    public void Short_sequences_violate_nothing_but_the_stated_limits(bool isGrown, bool isSupervised, int oldMachines)
    {
        var setup = new ModelSetup(isGrown, isSupervised, oldMachines);
        Check(setup, new Search(depth: oldMachines == 0 ? 3 : 2, accidentsMax: 1, procedureDepth: 1));
        Check(setup, new Search(depth: 2, accidentsMax: 2, procedureDepth: 0));
    }

    [Theory]
    [MemberData(nameof(Setups))]
    [Trait("Campaign", "long")]
    public void Long_sequences_violate_nothing_but_the_stated_limits(bool isGrown, bool isSupervised, int oldMachines)
    {
        var setup = new ModelSetup(isGrown, isSupervised, oldMachines);
        Check(setup, new Search(depth: oldMachines == 0 ? 5 : 4, accidentsMax: 1, procedureDepth: 3));
        Check(setup, new Search(depth: 3, accidentsMax: 3, procedureDepth: 2));
    }

    private void Check(ModelSetup setup, Search search)
    {
        Assert.All(World.All, node => Assert.Equal("bc", Operator.Begin(setup).Disk(node).Writes));

        var found = search.Run(setup).DistinctBy(one => (one.Fault, Limits.Of(one))).ToArray();

        output.WriteLine($"{search.States} states");
        Array.ForEach(found, one => output.WriteLine($"{Limits.Of(one)}: {one}"));
        var faults = found.Where(one => Limits.Of(one) is null).ToArray();
        Assert.True(faults.Length == 0, string.Join('\n', faults.AsEnumerable()));
    }
}
