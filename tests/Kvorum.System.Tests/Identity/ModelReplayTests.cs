namespace Kvorum.SystemTests.Identity;

/// <summary>Runs random sequences of the identity model on real processes, and compares after every step.</summary>
[Trait("Campaign", "sample")]
public sealed class ModelReplayTests(ITestOutputHelper output)
{
    private const int StepCount = 4;

    /// <summary>Of two consecutive seeds, one has a grown cluster, and one a static cluster.</summary>
    public static TheoryData<int> Seeds { get; } = [.. Enumerable.Range(Campaign.Seed + 1, Campaign.Size(2, 12))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Real_processes_end_as_the_model_predicts(int seed)
    {
        ClusterLimitAttribute.Enter();
        var random = new Random(seed);
        var setup = new ModelSetup(seed % 2 == 1, IsSupervised: false, OldMachines: 0);
        var steps = Draw(setup, random);
        output.WriteLine($"{setup}: {string.Join(", ", steps)}");
        using var machines = new RealMachines(setup);

        var world = new World(setup);
        foreach (var step in setup.Steps.Concat(steps))
        {
            world = await machines.ApplyAsync(world, step);
        }
    }

    [Theory]
    [InlineData(true, nameof(Act.Stop))]
    [InlineData(false, nameof(Act.RestoreAloneAndIgnore))]
    public void Foreign_disk_is_not_mounted_twice_beside_one_peer_that_knows_its_term(bool isGrown, string onThird)
    {
        ModelStep mount = (Act.MountForeignDisk, 0);
        var world = Operator.Begin(new(isGrown, IsSupervised: false, OldMachines: 0))
            .Slowly((Act.MountForeignDisk, 1), (Enum.Parse<Act>(onThird), 2));

        Assert.Contains(mount, RealSteps(world, mount));
        Assert.Empty(RealSteps(world.Slowly(mount), mount));
    }

    /// <summary>Draws steps whose outcome does not depend on which node is faster.</summary>
    private static List<ModelStep> Draw(ModelSetup setup, Random random)
    {
        int[][] orders = [[0, 1, 2], [1, 2, 0], [2, 1, 0]];
        World[] worlds = [.. orders.Select(order => Operator.Begin(setup with { Order = order }))];
        List<ModelStep> drawn = [];
        for (var i = 0; i < StepCount; i++)
        {
            var next = worlds[0].Steps().OrderBy(_ => random.Next()).Select(step => RealSteps(worlds[0], step))
                .First(steps => steps.Length > 0 && IsPredictable([.. worlds.Select(world => world.Slowly(steps))]));
            worlds = [.. worlds.Select(world => world.Slowly(next))];
            drawn.AddRange(next);
        }

        return drawn;
    }

    private static ModelStep[] RealSteps(World world, ModelStep step) => step.Act switch
    {
        Act.Start or Act.Stop or Act.PowerCut => [step],
        Act.Write when world.Serves(step.Machine) => [step],
        _ when IsRollBack(world, step) && !IsRollBackPredictable(world, step.Machine) => [],
        _ when step.IsAccident || step.Act is Act.Join or Act.DropForceFlag => [(Act.Stop, step.Machine), step],
        _ => [],
    };

    /// <summary>A second mount of a foreign disk puts back an old copy of the first.</summary>
    private static bool IsRollBack(World world, ModelStep step) =>
        step.Act is Act.RollBack || (step.Act is Act.MountForeignDisk && world.Trace.Contains(step));

    /// <summary>
    /// A real peer also detects an old disk by its term, which the model lacks. That decides whether the node may vote,
    /// unless no peer runs, or the other two serve one cluster and repair it anyway.
    /// </summary>
    private static bool IsRollBackPredictable(World world, int machine) =>
        !world.Running.Any(other => other != machine)
        || (World.All.Except([machine]).ToArray() is [var first, var second] && world.Serves(first)
            && world.Serves(second) && world.Process(first).Leader == world.Process(second).Leader);

    /// <summary>A join that finds no cluster takes a minute.</summary>
    private static bool IsPredictable(World[] ends) => ends.All(end => end.Violation is null
        && Outcome.Of(end).SequenceEqual(Outcome.Of(ends[0]))
        && !World.All.Any(node => end.Machines[node] is { Listing: Listing.Join, Disk: null }));
}
