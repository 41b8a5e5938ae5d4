using Kvorum.Raft;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.SystemTests.Identity;

/// <summary>A node's start, decided by <see cref="DirectoryState"/> and <see cref="IdentityRule"/>.</summary>
internal static class Starts
{
    public static void Start(this World world, int node)
    {
        var found = world.Machines[node].Disk;
        var options = world.Options(node);
        var state = new DirectoryState(found?.Note, HasIdentity: found is not null)
        {
            WasForced = found?.WasForced == true,
            Replaced = found?.IsReplaced == true ? "replaced" : null,
        };
        var start = state.CaseFor(options);
        var disk = start switch
        {
            StartCase.Bootstrap => world.NewDisk(node, MemberMetadata.Initial(options, snapshot: null)),
            StartCase.Join => Join(world, node),
            StartCase.Force => Force(world, node),
            StartCase.Restart => Restart(world, node),
            _ => null,
        };
        if (disk is null)
        {
            return;
        }

        if (found?.IsReplaced == true && start is not StartCase.Force)
        {
            world.Violate(Fault.ReplacedMemberStarted, node, node);
        }

        world.Set(node, disk with { HasRun = true, WasForced = options.ForcesNewCluster });
        world.Set(node, new ModelProcess(disk.Log.Length, disk.SplitClusters));
        if (start is StartCase.Join && world.LeaderToJoin(node) is { } leader
            && !world.Disk(leader).Membership.Contains(disk.Identity.Node))
        {
            // The model has no learners, so a new member catches up within its start.
            world.Promote(leader, node);
            world.Dial(leader, World.MemberAt(node, disk.Note.Node));
            world.RunRaft();
        }
    }

    public static int? LeaderToJoin(this World world, int node) => World.All
        .Where(other => world.Reaches(node, other) && world.Serves(other))
        .Select(other => world.Process(other).Leader).FirstOrDefault();

    public static ModelDisk NewDisk(this World world, int node, MemberMetadata note, string writes = "")
    {
        var members = note.Members.Select(one => MemberRecord.Of(new NodeId(one.Node)) with { Name = one.Name });
        return new(
            note, new(note.ClusterId, new NodeId(note.Node), world.NextRandom(node), MayVote: true, []),
            note.IsJoined ? Membership.Empty : Membership.Initial(members), writes);
    }

    /// <summary>The condition of <c>ClusterConversion.Prepare</c>.</summary>
    public static bool CanBeForced(this ModelDisk disk) => disk.Self is { } self
        && (disk.Identity.MayVote || self.Incarnation == disk.Identity.Incarnation)
        && (disk.History != 0 || disk.Log.Length > 0 || disk.Membership.Members.Count == 1);

    private static ModelDisk? Join(World world, int node)
    {
        if (world.LeaderToJoin(node) is not { } leader)
        {
            return null;
        }

        var cluster = world.Disk(leader);
        var self = cluster.Members.FirstOrDefault(member => World.IndexOf(member.Name) == node)
            ?? World.MemberAt(node, world.NextRandom(node));
        return world.NewDisk(
            node, new(self.Name, self.Node, cluster.Note.ClusterId, Token: null, [.. cluster.Members.Union([self])]));
    }

    private static ModelDisk? Restart(World world, int node)
    {
        var disk = world.Disk(node);
        if (disk is { Note.Snapshot: not null, HasRun: false } && IsRefused(world, node, disk.Note))
        {
            return null;
        }

        disk = world.Disk(node);
        return disk.SplitClusters.Contains(disk.Note.ClusterId)
            ? disk with { SplitClusters = [.. disk.SplitClusters.Except([disk.Note.ClusterId])] }
            : disk;
    }

    private static ModelDisk? Force(World world, int node)
    {
        var disk = world.Disk(node);
        if (!disk.CanBeForced() || disk.Membership.Members.Count == 1)
        {
            return disk.CanBeForced() ? disk : null;
        }

        var origin = MemberMetadata.ForcedPrefix + world.Machines[node].LastRandom;
        var note = MemberMetadata.Initial(World.OptionsOf(node, Listing.OnlyItself), origin)
            .WithFormerMembers(disk.Members.Concat(disk.Note.FormerMembers ?? []));
        return IsRefused(world, node, note)
            ? null
            : world.NewDisk(node, note, disk.Writes) with { SplitClusters = world.Disk(node).SplitClusters };
    }

    private static bool IsRefused(World world, int node, MemberMetadata note)
    {
        var disk = world.Disk(node);
        var options = world.Options(node);
        var own = IdentityCheck.AtFirstStart(options, note, disk.SplitClusters);
        if (world.Setup.IsOld(node))
        {
            own = own with { IsUnused = false, Process = ProcessLine.None }; // Release 0.5 considers neither.
        }

        var known = options.InitialCluster.Select(one => new ServerMember(one.Name, 0, one.PeerUrl))
            .Concat(note.FormerMembers ?? []);
        var verdicts = world.Ask(node, own, Contact.Of(ContactReason.Expected, known));
        var refusing = verdicts[IdentityVerdict.YieldToPredecessor].FirstOrDefault();
        ulong[] added =
        [
            .. verdicts.Where(group => group.Key is not IdentityVerdict.Serve).SelectMany(group => group)
                .Select(other => other.Cluster).Except(disk.SplitClusters),
        ];
        world.Set(node, added is [] ? disk : disk with { SplitClusters = [.. disk.SplitClusters, .. added] });
        if (refusing is not null)
        {
            world.Machines[node] = world.Machines[node] with { RefusedFor = refusing.Cluster };
        }

        return refusing is not null;
    }
}
