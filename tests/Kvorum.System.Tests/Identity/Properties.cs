namespace Kvorum.SystemTests.Identity;

/// <summary>The ways to violate the five guarantees in docs/internals/recovery-rules.md.</summary>
internal enum Fault
{
    // 1. Within one history no acknowledged write is lost, and the logs of two histories never mix.
    WriteLost,
    LogsMixed,

    // 2. A foreign node never costs an intact majority its votes or data. Replaced members stay stopped.
    MajorityLostVote,
    MajorityReplacedByMistake,
    ReplacedMemberStarted,

    // 3. A majority that has kept working never stops.
    WorkingMajorityStopped,

    // 4. The procedures end in one serving cluster.
    RestoreFailed,
    NodeByNodeRestoreFailed,
    ForceFailed,
    RejoinFailed,
    RefusalsAdviceFailed,

    // 5. Two clusters that reach each other never both call themselves healthy.
    SplitUnreported,
    FounderServesBesideItsCluster,
}

/// <param name="Machine">The machine that is affected.</param>
/// <param name="Other">The machine that caused it.</param>
internal sealed record Violation(Fault Fault, int Machine, int Other, World World)
{
    public override string ToString() =>
        $"{Fault} of n{Machine} by n{Other} ({World.Setup}): {string.Join(", ", World.Trace)}";
}

/// <summary>Checks the properties that concern more than one decision.</summary>
internal static class Properties
{
    public static bool IsInIntactMajority(this World world, int node) => IsInMajority(
        world, node, other => world.Machines[other].Disk is { MayVote: true, IsReplaced: false });

    public static void CheckReplacement(this World world, int node, int successor)
    {
        var isMistake = world.Disk(successor) is { IsMistake: true, Membership.Members.Count: 1 }
            || world.Machines[successor].RefusedFor == world.Disk(node).Note.ClusterId;
        if (isMistake && world.IsInIntactMajority(node))
        {
            world.Violate(Fault.MajorityReplacedByMistake, node, successor);
        }

        world.CheckStop(node, successor);
    }

    public static void CheckStop(this World world, int node, int cause)
    {
        var hasKeptWorking = IsInMajority(world, node, other => world.Serves(other) && world.Process(other).HasServed);
        if (hasKeptWorking && !IsLoneFounder(world.Disk(node)))
        {
            world.Violate(Fault.WorkingMajorityStopped, node, cause);
        }
    }

    public static void CheckSplit(this World world)
    {
        int[] serving = [.. world.Running.Where(world.Serves)];
        var pairs =
            from one in serving
            from other in serving
            where world.Reaches(one, other) && world.Process(one).Leader != world.Process(other).Leader
            select (one, other);
        foreach (var (one, other) in pairs)
        {
            if (IsLoneFounder(world.Disk(one)) && world.Disk(one).Note.ClusterId == world.Disk(other).Note.ClusterId)
            {
                world.Violate(Fault.FounderServesBesideItsCluster, one, other);
            }

            if (!Reports(one) && !Reports(other))
            {
                world.Violate(Fault.SplitUnreported, one, other);
            }
        }

        bool Reports(int node) => serving.Select(world.Process)
            .Any(process => process.Leader == world.Process(node).Leader && process.Reports);
    }

    /// <summary>Runs each procedure that applies to a settled state.</summary>
    public static IEnumerable<World> AfterProcedures(this World settled)
    {
        var world = settled.Isolated is null ? settled.Copy() : settled.Slowly(Act.Heal);
        world.RestoreName = "second";
        ModelStep[] restores = [.. World.All.Select(node => new ModelStep(Act.RestoreAsMember, node))];
        var stopped = world.After(Act.PowerCut);
        yield return ExpectOneCluster(stopped.Slowly(restores), Fault.RestoreFailed, 0);
        yield return ExpectOneCluster(world.Slowly(restores), Fault.NodeByNodeRestoreFailed, 0);
        foreach (var node in World.All)
        {
            var machine = world.Machines[node];
            yield return ExpectOneCluster(
                JoinOthers(stopped.Slowly((Act.RestoreAlone, node)), node), Fault.RestoreFailed, node);
            if (machine.Disk is { WasForced: false } disk && disk.CanBeForced())
            {
                yield return ExpectOneCluster(
                    JoinOthers(stopped.Slowly((Act.Force, node)), node), Fault.ForceFailed, node);
            }

            if (world.Serves(node) && world.Process(node).Leader == node)
            {
                yield return ExpectOneCluster(JoinOthers(world, node), Fault.RejoinFailed, node);
            }

            if (machine is { RefusedFor: not 0, Process: null })
            {
                yield return FollowRefusal(world, node);
            }
        }
    }

    private static World FollowRefusal(World world, int node)
    {
        var former = world.Machines[node].RefusedFor;
        var end = world.Slowly((Act.StopOthers, node), (Act.DeleteSplitRecord, node), Act.PowerOn);
        foreach (var other in World.All.Where(one => end.Serves(one) && end.Disk(one).Note.ClusterId == former))
        {
            end.Violate(Fault.RefusalsAdviceFailed, node, other);
        }

        return end;
    }

    /// <summary>Stops the machines outside a leader's cluster, and adds them to it with empty directories.</summary>
    private static World JoinOthers(World world, int leader)
    {
        int[] others = [.. World.All.Where(node => world.Machines[node].Process?.Leader != leader)];
        return others.Aggregate(world, (before, node) => before.After((Act.Stop, node)))
            .Slowly(others.Select(node => new ModelStep(Act.Join, node))).Copy();
    }

    private static World ExpectOneCluster(World world, Fault fault, int node)
    {
        if (!World.All.All(world.Serves) || World.All.Any(one => world.Process(one).Leader != world.Process(0).Leader
            || world.Process(one).Reports || !world.Disk(one).MayVote))
        {
            world.Violate(fault, node, node);
        }

        return world;
    }

    private static bool IsLoneFounder(ModelDisk disk) => disk is { Note.Snapshot: null, Membership.Members.Count: 1 };

    private static bool IsInMajority(World world, int node, Func<int, bool> qualifies)
    {
        var disk = world.Disk(node);
        var count = World.All.Count(other => qualifies(other) && world.Disk(other).History == disk.History
            && disk.Membership.Contains(world.Disk(other).Identity.Node));
        return disk.History != 0 && qualifies(node) && 2 * count > disk.Membership.Members.Count;
    }
}
