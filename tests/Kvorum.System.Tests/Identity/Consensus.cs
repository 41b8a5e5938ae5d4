using Kvorum.Node;
using Kvorum.Raft;

namespace Kvorum.SystemTests.Identity;

/// <summary>
/// Raft, reduced to its outcome: a connected majority elects its longest log and replicates at once. The simulator
/// checks the protocol itself.
/// </summary>
internal static class Consensus
{
    public static void RunRaft(this World world)
    {
        foreach (var node in world.Running)
        {
            if (world.Process(node).Leader is null && HasMajority(world, node, peer => Grants(world, peer, node)))
            {
                var disk = world.Disk(node);
                world.Set(node, disk with { History = disk.History == 0 ? disk.Identity.Incarnation : disk.History });
                world.Set(node, world.Process(node) with { Leader = node });
            }

            if (world.Process(node).Leader == node)
            {
                Lead(world, node);
            }
        }
    }

    public static void DeposeLeaders(this World world)
    {
        foreach (var node in world.Running)
        {
            if (world.Process(node).Leader is { } leader
                && ((leader != node && !world.AreLinked(node, leader)) || !HasMajority(world, leader, _ => true)))
            {
                world.Set(node, world.Process(node) with { Leader = null });
            }
        }
    }

    public static void Write(this World world, int machine)
    {
        world.RunRaft();
        if (world.Serves(machine) && world.Process(machine).Leader is { } leader)
        {
            var disk = world.Disk(leader);
            world.Set(leader, disk with { Log = disk.Log + world.NextWrite });
            world.Acknowledged = world.Acknowledged.Add((disk.History, world.NextWrite));
            Lead(world, leader);
        }
    }

    /// <summary>Makes a machine a voter under the incarnation that it has now.</summary>
    public static void Promote(this World world, int leader, int machine)
    {
        var disk = world.Disk(leader);
        var identity = world.Disk(machine).Identity;
        var promoted = MemberRecord.Of(identity.Node) with { Name = $"n{machine}", Incarnation = identity.Incarnation };
        var members = disk.Membership.Members.Where(member => member.Node != identity.Node).Append(promoted);
        world.Set(leader, disk with { Log = disk.Log + machine, Membership = Membership.Initial(members) });
    }

    private static void Lead(World world, int leader)
    {
        foreach (var peer in LinkedMembers(world, leader).ToArray())
        {
            if (!Counts(world.Disk(leader), world.Disk(peer)))
            {
                world.Promote(leader, peer);
            }
        }

        foreach (var peer in LinkedMembers(world, leader).ToArray())
        {
            Replicate(world, leader, peer);
        }

        var disk = world.Disk(leader);
        if (world.Acknowledged.Any(one => one.History == disk.History && !disk.Log.Contains(one.Write))
            && !world.Process(leader).IsSuspended)
        {
            world.Violate(Fault.WriteLost, leader, leader);
        }
    }

    private static void Replicate(World world, int leader, int follower)
    {
        var source = world.Disk(leader);
        var target = world.Disk(follower);
        if (target.History != 0 && (target.History != source.History
            || !source.Writes.StartsWith(target.Writes, StringComparison.Ordinal)))
        {
            world.Violate(target.History == source.History ? Fault.WriteLost : Fault.LogsMixed, follower, leader);
        }

        world.Set(follower, target with { Log = source.Log, Membership = source.Membership, History = source.History });
        world.Set(follower, world.Process(follower) with { Leader = leader });
        world.Remember(leader, follower);
        foreach (var peer in LinkedMembers(world, follower))
        {
            world.Remember(follower, peer);
        }

        var process = world.Process(leader);
        var acknowledged = (target.Identity.Incarnation, source.Log.Length);
        if (process.Acknowledged[follower] != acknowledged)
        {
            world.Set(leader, process with { Acknowledged = process.Acknowledged.SetItem(follower, acknowledged) });
        }
    }

    private static IEnumerable<int> LinkedMembers(World world, int node) => World.All.Where(
        peer => world.AreLinked(node, peer) && world.Disk(node).Membership.Contains(world.Disk(peer).Identity.Node));

    private static bool HasMajority(World world, int node, Func<int, bool> agrees)
    {
        var disk = world.Disk(node);
        var votes = 1 + LinkedMembers(world, node).Count(peer => Counts(disk, world.Disk(peer)) && agrees(peer));
        return 2 * votes > disk.Membership.Members.Count && disk.MayVote;
    }

    private static bool Grants(World world, int voter, int candidate)
    {
        var own = world.Disk(voter);
        var other = world.Disk(candidate);
        return world.Process(voter).Leader is null && own.MayVote && own.Log.Length <= other.Log.Length
            && (other.Self?.Incarnation == other.Identity.Incarnation || Counts(own, other));
    }

    private static bool Counts(ModelDisk observer, ModelDisk peer) =>
        observer.Membership.Find(peer.Identity.Node) is { Incarnation: not 0 } named
            ? named.Incarnation == peer.Identity.Incarnation
            : !HelloRule.RecordOf(observer.Identity, peer.Note.Node).IsReplaced;
}
