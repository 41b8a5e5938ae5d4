using System.Numerics;

namespace Kvorum.SystemTests.Identity;

/// <summary>What can be seen of a machine from outside, both in the model and on a real process.</summary>
internal sealed record Outcome(bool IsReplaced, bool HasSplitRecord)
{
    public bool Runs { get; init; }

    /// <summary>The writes that a linearizable read returns; null if the node serves none.</summary>
    public string? Writes { get; init; }

    public bool MayVote { get; init; }

    public int Links { get; init; }

    public bool Reports { get; init; }

    public static Outcome[] Of(World world) => [.. World.All.Select(node => Of(world, node))];

    private static Outcome Of(World world, int node)
    {
        var disk = world.Machines[node].Disk;
        var files = new Outcome(disk?.IsReplaced == true, disk?.SplitClusters.Length > 0);
        return !world.Runs(node) ? files : files with
        {
            Runs = true,
            Writes = world.Serves(node) ? disk!.Writes : null,
            MayVote = disk!.MayVote,
            Links = BitOperations.PopCount((uint)world.Process(node).Links),
            Reports = world.Process(node).Reports,
        };
    }
}
