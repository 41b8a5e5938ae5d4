using System.Collections.Immutable;
using Kvorum.Node;
using Kvorum.Raft;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.SystemTests.Identity;

/// <summary>How a machine's settings name its cluster.</summary>
internal enum Listing
{
    AllMembers,
    OnlyItself,
    Join,
}

/// <summary>A data directory.</summary>
/// <param name="Log">A letter for each write, and a digit for each membership change.</param>
internal sealed record ModelDisk(MemberMetadata Note, NodeIdentity Identity, Membership Membership, string Log = "")
{
    /// <summary>Identifies the first election that the log descends from; 0 before it. No node can see it.</summary>
    public ulong History { get; init; }

    public ulong[] SplitClusters { get; init; } = [];

    public bool IsReplaced { get; init; }

    public bool WasForced { get; init; }

    public bool HasRun { get; init; }

    /// <summary>The operator did not ask this restore to replace a cluster. No node can see it.</summary>
    public bool IsMistake { get; init; }

    public string Writes => string.Concat(Log.Where(char.IsLetter));

    public MemberRecord? Self => Membership.Find(Identity.Node);

    public IReadOnlyList<ServerMember> Members => Membership.Members.Count == 0 ? Note.Members :
        [.. Membership.Members.Select(one => World.MemberAt(World.IndexOf(one.Name), one.Node.Value))];

    /// <summary>Whether its vote counts, as in <c>RaftNode.UpdateEligibility</c>.</summary>
    public bool MayVote => Self is { Incarnation: not 0 } named
        ? named.Incarnation == Identity.Incarnation
        : Identity.MayVote && !Note.IsJoined
            && (History != 0
                || !PeerIncarnationStore.Unmet(Identity, Note.Members.Select(member => member.Node)).Any());

    public string Key => $"{Note.ClusterId} {Note.Node} {Note.IsJoined} {Identity.Incarnation} {Identity.MayVote} "
        + string.Concat(Identity.Peers.Select(peer => $"{peer.Incarnation}{peer.IsReplaced}").Order())
        + string.Join(' ', Membership.Members.Select(member => member.Incarnation).Concat(SplitClusters))
        + $" {Log} {History} {IsReplaced}{WasForced}{HasRun}{IsMistake}";
}

/// <summary>What a node keeps in memory. Sets of machines are bit masks.</summary>
/// <param name="SplitClustersAtStart">Release 0.5 does not notice when that file is deleted.</param>
internal sealed record ModelProcess(int EntriesAtStart, ulong[] SplitClustersAtStart)
{
    public int? Leader { get; init; }

    public int Links { get; init; }

    public int HellosFrom { get; init; }

    /// <summary>What each machine has acknowledged to this process as its leader.</summary>
    public ImmutableArray<(ulong Incarnation, int Entries)> Acknowledged { get; init; } = [default, default, default];

    public bool HasWorked { get; init; }

    /// <summary>It has served after a whole wait. Unlike <see cref="HasWorked"/>, no node can see it.</summary>
    public bool HasServed { get; init; }

    public bool IsSuspended { get; init; }

    public Contact[] PausedFor { get; init; } = [];

    /// <summary>It is a single node without writes, and is paused because a member calls it.</summary>
    public bool IsCalled { get; init; }

    /// <summary>It has a finding about its identity.</summary>
    public bool Reports { get; init; }

    public string Key => $"{EntriesAtStart} {SplitClustersAtStart.Length} {Leader} {Links} {HellosFrom} "
        + $"{string.Concat(Acknowledged)}{HasWorked}{HasServed}{IsSuspended}{PausedFor.Length}{IsCalled}{Reports}";
}

internal sealed record Machine(Listing Listing)
{
    public ModelDisk? Disk { get; init; }

    public ModelProcess? Process { get; init; }

    /// <summary>An earlier disk of the same cluster.</summary>
    public ModelDisk? Image { get; init; }

    /// <summary>A disk of an earlier cluster with the same settings.</summary>
    public ModelDisk? ForeignDisk { get; init; }

    public bool Forces { get; init; }

    public bool IgnoresRunningCluster { get; init; }

    /// <summary>The operator has started the node and not stopped it, so a supervisor restarts it.</summary>
    public bool IsEnabled { get; init; }

    /// <summary>The running cluster that a refusal has named, until the operator acts on it; otherwise 0.</summary>
    public ulong RefusedFor { get; init; }

    /// <summary>The last of the values that stand in for this machine's random numbers.</summary>
    public ulong LastRandom { get; init; }

    public string Key =>
        $"{Listing}{Forces}{IgnoresRunningCluster}{IsEnabled}{RefusedFor} [{Disk?.Key}] [{Process?.Key}]";
}
