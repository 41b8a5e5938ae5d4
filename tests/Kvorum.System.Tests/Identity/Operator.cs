using Kvorum.Server.Documents;
using Kvorum.Server.Peers;

namespace Kvorum.SystemTests.Identity;

/// <summary>Lists and applies the model's steps.</summary>
internal static class Operator
{
    /// <summary>A supervisor may restart a node forever, so a wait cannot always reach a fixed point.</summary>
    private const int RoundsMax = 8;

    public static World Begin(ModelSetup setup)
    {
        var world = new World(setup).Slowly(setup.Steps);
        world.Trace = [];
        return world;
    }

    public static IEnumerable<ModelStep> Steps(this World world)
    {
        var simple = Enum.GetValues<Act>().SelectMany(act => World.All.Select(node => new ModelStep(act, node)));
        var handshakes = world.Running.SelectMany(
            from => world.Unlinked(from).Select(to => new ModelStep(Act.Handshake, from, World.IndexOf(to.Name))));
        return simple.Where(step => IsPossible(world, step)).Concat(handshakes);
    }

    /// <summary>Waits after each step.</summary>
    public static World Slowly(this World world, params IEnumerable<ModelStep> steps) =>
        steps.Aggregate(world, (before, step) => before.After(step).After(Act.Wait));

    public static World After(this World before, ModelStep step)
    {
        var world = before.Copy();
        world.Trace = world.Trace.Add(step);
        var node = step.Machine;
        Action apply = step.Act switch
        {
            Act.Wait => () => PassTime(world),
            Act.Write => () => world.Write(node),
            Act.Handshake => () => ShakeHands(world, node, step.Peer),
            Act.Start => () => Enable(world, node),
            Act.Stop => () => Disable(world, node),
            Act.PowerOn => () => Enable(world, World.All),
            Act.PowerCut => () => Disable(world, World.All),
            Act.StopOthers => () => Disable(world, World.All.Except([node])),
            Act.Isolate => () => Isolate(world, node),
            Act.Heal => () => world.Isolated = null,
            Act.DeleteSplitRecord => () => DeleteSplitRecord(world, node),
            Act.SaveBackup => () => world.Backup = world.Disk(node),
            Act.SaveImage => () => world.Machines[node] = world.Machines[node] with { Image = world.Disk(node) },
            Act.RetireDisks => () => RetireDisks(world),
            _ => () => Restart(world, node, step.Act),
        };
        apply();
        return world;
    }

    private static bool IsPossible(World world, ModelStep step)
    {
        var node = step.Machine;
        var machine = world.Machines[node];
        return step.Act switch
        {
            Act.Wait or Act.PowerCut or Act.PowerOn => node == 0,
            Act.Write => machine.Process is { } process && (process.Leader ?? node) == node,
            Act.Start => !world.Runs(node),
            Act.Stop => machine.IsEnabled,
            Act.Isolate => world.Isolated is null,
            Act.Heal => world.Isolated == node,
            Act.Join => !world.Serves(node) && world.LeaderToJoin(node) is not null,
            Act.DropForceFlag => machine.Forces,
            Act.StopOthers or Act.DeleteSplitRecord => machine.RefusedFor != 0,
            Act.DeleteReplacedFile => machine.Disk?.IsReplaced == true,
            _ => step.IsAccident,
        };
    }

    private static void PassTime(World world)
    {
        Machine[] before = [];
        for (var round = 0; round < RoundsMax && !before.SequenceEqual(world.Machines); round++)
        {
            before = [.. world.Machines];
            world.RunRaft();
            Enable(world, World.All.Where(node => world.Setup.IsSupervised && world.Machines[node].IsEnabled));
            List<Refusal> refusals =
            [
                .. world.Running.SelectMany(from => world.Unlinked(from).Select(member => world.Dial(from, member)))
                    .OfType<Refusal>(),
            ];
            world.RunRaft();
            foreach (var node in world.Running)
            {
                world.Probe(node, refusals);
            }
        }

        foreach (var node in world.Running)
        {
            world.Set(node, world.Process(node) with { HasServed = world.Serves(node) });
        }

        world.CheckSplit();
    }

    private static void ShakeHands(World world, int from, int to)
    {
        world.Dial(from, world.Unlinked(from).Single(member => World.IndexOf(member.Name) == to));
        world.RunRaft();
    }

    private static void Enable(World world, params IEnumerable<int> nodes)
    {
        foreach (var node in nodes.Where(node => !world.Runs(node)))
        {
            world.Machines[node] = world.Machines[node] with { IsEnabled = true };
            world.Start(node);
        }
    }

    private static void Disable(World world, params IEnumerable<int> nodes)
    {
        foreach (var node in nodes)
        {
            world.Machines[node] = world.Machines[node] with { IsEnabled = false };
            world.Exit(node);
        }
    }

    private static void Isolate(World world, int node)
    {
        world.Isolated = node;
        world.Disconnect(node);
    }

    private static void DeleteSplitRecord(World world, int node)
    {
        var disk = world.Disk(node) with { SplitClusters = [], IsMistake = false };
        if (!world.Setup.IsOld(node)
            && ReplacementClaim.IsWithheld(disk.Note, world.Options(node), disk.Membership.Members.Count))
        {
            // In this case the refusal also advises the flag.
            world.Exit(node);
            world.Machines[node] = world.Machines[node] with { IgnoresRunningCluster = true };
        }

        world.Machines[node] = world.Machines[node] with { Disk = disk, RefusedFor = 0 };
        Enable(world, node);
    }

    private static void RetireDisks(World world)
    {
        foreach (var node in World.All)
        {
            world.Machines[node] = world.Machines[node] with { ForeignDisk = world.Disk(node), Disk = null };
        }
    }

    private static void Restart(World world, int node, Act act)
    {
        world.Exit(node);
        world.RunRaft();
        var machine = world.Machines[node];
        var disk = act switch
        {
            Act.Wipe or Act.Join => null,

            // A cluster of one that is rolled back cannot know it, so its log begins another history.
            Act.RollBack when machine.Image is { Membership.Members.Count: 1 } alone =>
                alone with { History = world.NextRandom(node) },
            Act.RollBack => machine.Image,
            Act.MountForeignDisk => machine.ForeignDisk,
            Act.DeleteReplacedFile => world.Disk(node) with { IsReplaced = false },
            Act.Force or Act.DropForceFlag => machine.Disk,
            _ => Restore(world, node, act),
        };
        world.Machines[node] = world.Machines[node] with
        {
            Disk = disk,
            RefusedFor = 0,
            Forces = act is Act.Force,
            IgnoresRunningCluster = act is Act.RestoreAloneAndIgnore,
            Listing = act switch
            {
                Act.Join => Listing.Join,
                Act.RestoreAlone => Listing.OnlyItself,
                Act.RestoreAsMember or Act.RestoreAloneWithFullList or Act.RestoreAloneAndIgnore => Listing.AllMembers,
                _ => machine.Listing,
            },
        };
        Enable(world, node);
    }

    private static ModelDisk Restore(World world, int node, Act act)
    {
        var options = World.OptionsOf(node, act is Act.RestoreAsMember ? Listing.AllMembers : Listing.OnlyItself);
        var note = MemberMetadata.Initial(options, world.RestoreName).WithFormerMembers(world.Backup!.Members);
        return world.NewDisk(node, note, world.Backup.Writes) with { IsMistake = act is Act.RestoreAloneWithFullList };
    }
}
