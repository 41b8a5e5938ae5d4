namespace Kvorum.SystemTests.Identity;

/// <summary>Sequences that no node can tell from a correct one. docs/recovery.md lists them.</summary>
internal enum Limit
{
    /// <summary>A rolled-back disk forms a majority with one that also lacks a write, as if both only lagged.</summary>
    RolledBackMajority,

    /// <summary>The first node is rolled back to before its cluster grew, and is then given a new member.</summary>
    RolledBackFounderGrows,

    /// <summary>A wiped first node whose cluster has no leader looks like a deliberately rebuilt one.</summary>
    FounderWithoutCluster,

    /// <summary>Release 0.5 keeps its faults, and sends neither its incarnations nor its peer URL.</summary>
    OldRelease,
}

internal static class Limits
{
    /// <returns>Null if the violation is a fault in the rules.</returns>
    public static Limit? Of(Violation violation)
    {
        var (fault, machine, other, world) = violation;
        var setup = world.Setup;
        return fault switch
        {
            Fault.WriteLost when world.Trace.Any(step => step.Act is Act.RollBack)
                && World.All.Count(node => LacksWrite(world, node)) >= 2 => Limit.RolledBackMajority,
            Fault.LogsMixed or Fault.MajorityLostVote when IsGrownFork(world, machine) || IsGrownFork(world, other) =>
                Limit.RolledBackFounderGrows,
            Fault.RefusalsAdviceFailed when world.Disk(other) is { Note.Snapshot: null, Membership.Members.Count: 1 } =>
                Limit.FounderWithoutCluster,
            Fault.LogsMixed or Fault.MajorityLostVote or Fault.FounderServesBesideItsCluster
                when setup.IsOld(machine) || (setup.IsGrown && setup.IsOld(other)) => Limit.OldRelease,
            Fault.RefusalsAdviceFailed when setup.IsOld(machine) => Limit.OldRelease,
            Fault.MajorityReplacedByMistake when setup.IsOld(other) => Limit.OldRelease,
            Fault.NodeByNodeRestoreFailed when World.All.Any(node => setup.IsOld(node) && !world.Runs(node)) =>
                Limit.OldRelease,
            _ => null,
        };
    }

    private static bool LacksWrite(World world, int node) => world.Machines[node].Disk is { } disk
        && world.Acknowledged.Any(one => one.History == disk.History && !disk.Log.Contains(one.Write));

    /// <summary>Whether a log begins with the first node's image, and has since got members of its own.</summary>
    private static bool IsGrownFork(World world, int node)
    {
        var image = world.Machines[0].Image!;
        var disk = world.Disk(node);
        return world.Setup.IsGrown && disk.Note.ClusterId == image.Note.ClusterId && disk.History != image.History
            && disk.Log.StartsWith(image.Log, StringComparison.Ordinal) && disk.Membership.Members.Count > 1;
    }
}
