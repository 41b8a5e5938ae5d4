using Kvorum.Server.Documents;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Cluster;

internal enum IdentityPhase
{
    /// <summary>The node is about to open its data directory.</summary>
    Start,

    /// <summary>
    /// The node is about to start for the first time after a restore or --force-new-cluster, which creates a new
    /// cluster at its address.
    /// </summary>
    FirstStart,

    Running,
}

internal enum IdentityVerdict
{
    Serve,

    /// <summary>Keep serving, but report the conflict with the other node.</summary>
    Report,

    /// <summary>Keep running, and report that the other members have not been restored yet.</summary>
    WaitForMembers,

    /// <summary>
    /// Keep running, but serve nothing: this node runs as a single-node cluster, although a larger cluster lists it as
    /// a member.
    /// </summary>
    Pause,

    /// <summary>
    /// This node must not start, or must stop if it is running, because another process runs as the same member.
    /// </summary>
    YieldToDuplicate,

    /// <summary>Do not start: the cluster that this node would replace is still running.</summary>
    YieldToPredecessor,

    /// <summary>Stop, and stay stopped: another cluster has replaced this one.</summary>
    YieldToSuccessor,
}

/// <summary>The facts about this node that <see cref="IdentityRule"/> compares with other nodes.</summary>
internal sealed record OwnIdentity(IdentityPhase Phase, ulong Cluster, ulong Node, Uri Address)
{
    public ulong? Incarnation { get; init; }

    public ProcessLine Process { get; init; } = ProcessLine.None;

    public bool HasLeader { get; init; }

    public IReadOnlyList<ServerMember> Members { get; init; } = [];

    public IReadOnlyList<ulong> Voters { get; init; } = [];

    public IReadOnlyList<ulong> Removed { get; init; } = [];

    /// <summary>
    /// Whether this node's cluster was restored from a backup with several members and has not had a leader since.
    /// </summary>
    public bool IsUnused { get; init; }

    public bool IgnoresRunningCluster { get; init; }

    /// <summary>Whether this node bootstrapped a single-node cluster in an empty directory.</summary>
    public bool IsFounder { get; init; }

    /// <summary>Whether the previous round of probes gave the verdict <see cref="IdentityVerdict.Pause"/>.</summary>
    public bool IsPaused { get; init; }

    public bool IsAlone => Members is [var only] && only.Node == Node;

    /// <summary>
    /// Whether this node may stop serving if it finds a larger cluster that lists it as a member. This is allowed only
    /// if the node started with an empty directory and has never had another member. Such a node may in fact be the
    /// larger cluster's first node, restarted after its disk was wiped.
    /// </summary>
    public bool MayPause => IsFounder && IsAlone && Removed.Count == 0 && !IgnoresRunningCluster;
}

/// <summary>Describes the node that responded when this node probed the address of a <c>Contact</c>.</summary>
internal sealed record Respondent(Contact Contact, ulong Cluster, ulong Node, ulong Incarnation, ProcessLine Process)
{
    /// <summary>
    /// The members of the responding node's cluster. Null unless a linearizable read has shown that the cluster has a
    /// leader.
    /// </summary>
    public IReadOnlyList<ServerMember>? Members { get; init; }

    public bool HasLeader => Members is not null;

    /// <summary>
    /// The responding node's name, for use in messages. If the node is known only because it connected to this node,
    /// its id serves as the name unless its member list supplies the real name.
    /// </summary>
    public string Name => Contact.Reason is ContactReason.Caller
        ? Members?.FirstOrDefault(member => member.Node == Node)?.Name ?? Contact.Name
        : Contact.Name;
}

/// <summary>
/// Decides whether a node may serve, based on which nodes respond at the addresses that it knows. The rule uses
/// no clock, and draws no conclusion from an address that does not respond (docs/internals/recovery-rules.md).
/// </summary>
internal static class IdentityRule
{
    private enum Relation
    {
        Unrelated,

        /// <summary>Another member of this cluster.</summary>
        Peer,

        /// <summary>The other node is a second process that runs as the same member as this node.</summary>
        Duplicate,

        /// <summary>
        /// The other node belongs to a different cluster, which lists a member at this node's address.
        /// </summary>
        Predecessor,

        /// <summary>
        /// The other node belongs to a different cluster, which claims to have replaced this node's cluster.
        /// </summary>
        Successor,

        /// <summary>The other node should be in this node's cluster, but runs in a separate cluster.</summary>
        Separate,

        /// <summary>
        /// The other node belongs to a cluster with the same id that lists this node as a member, although this node
        /// considers itself the only member of its cluster.
        /// </summary>
        LargerCluster,
    }

    /// <summary>Decides what this node must do about one node that responded to a probe.</summary>
    /// <param name="all">
    /// All nodes that responded. If any node claims that its cluster has replaced this cluster, the list also includes
    /// the responding members of this cluster.
    /// </param>
    public static IdentityVerdict Decide(OwnIdentity own, Respondent other, IReadOnlyList<Respondent> all) =>
        (own.Phase, RelationOf(own, other), other.HasLeader) switch
        {
            (not IdentityPhase.Running, Relation.Duplicate, _) => IdentityVerdict.YieldToDuplicate,
            (IdentityPhase.FirstStart, Relation.Predecessor, true) when own.IgnoresRunningCluster =>
                IdentityVerdict.Report,
            (IdentityPhase.FirstStart, _, _) when own.IgnoresRunningCluster || own.IsUnused => IdentityVerdict.Serve,
            (IdentityPhase.FirstStart, Relation.Predecessor, true) => IdentityVerdict.YieldToPredecessor,

            // Refuse to start if the other cluster has already prevented an earlier start, even if it has no leader at
            // the moment. Otherwise a supervisor that keeps restarting this node would eventually succeed while the
            // other cluster is holding an election.
            (IdentityPhase.FirstStart, _, false) when own.Process.SplitClusters.Contains(other.Cluster) =>
                IdentityVerdict.YieldToPredecessor,
            (not IdentityPhase.Running, _, _) => IdentityVerdict.Serve,
            (_, Relation.Predecessor, true) when own is { IsUnused: true, IgnoresRunningCluster: false } =>
                IdentityVerdict.WaitForMembers,
            (_, Relation.LargerCluster, _) => own.MayPause ? IdentityVerdict.Pause : IdentityVerdict.Report,
            (_, Relation.Duplicate, true) when !own.HasLeader => IdentityVerdict.YieldToDuplicate,
            (_, Relation.Duplicate, _) => IdentityVerdict.Report,
            (_, Relation.Successor, true) when !HasKeptWorking(own, other, all) => IdentityVerdict.YieldToSuccessor,
            (_, Relation.Successor or Relation.Predecessor or Relation.Separate, true) => IdentityVerdict.Report,
            _ => IdentityVerdict.Serve,
        };

    /// <summary>
    /// Whether the verdict can depend on whether the other node has a leader. The probe finds out about the leader only
    /// if this returns true, because doing so can take a whole request timeout.
    /// </summary>
    public static bool NeedsLeaderOf(OwnIdentity own, Respondent other) => own.Phase switch
    {
        IdentityPhase.Start => false,
        IdentityPhase.FirstStart => other.Cluster != own.Cluster,
        _ => other.Cluster != own.Cluster || other.Contact.Reason is ContactReason.ForeignDirectory
            || RelationOf(own, other) is Relation.Duplicate or Relation.Separate,
    };

    /// <summary>
    /// Whether the other node's cluster has a leader and another history, and counts this node's address as a member's.
    /// Its clients then reach this node too.
    /// </summary>
    public static bool IsRival(OwnIdentity own, Respondent other) => other.HasLeader && !own.IgnoresRunningCluster
        && (other.Contact.Reason is ContactReason.ForeignDirectory || RelationOf(own, other) is Relation.Predecessor);

    /// <summary>Returns the addresses that a running node probes in one round.</summary>
    /// <param name="refusals">
    /// The addresses that this node has learned from rejected peer handshakes since the previous round.
    /// </param>
    public static IEnumerable<Contact> ContactsOf(
        OwnIdentity own, ServerOptions options, MemberMetadata metadata, IReadOnlyList<Contact> refusals)
    {
        // If this node's data was restored or copied from another cluster, probe that cluster's members only if this
        // node uses the address of one of them. A copy that runs at a new address does not conflict with the source
        // cluster.
        var former = metadata.FormerMembers ?? [];
        var isInPlace = former.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, own.Address));
        var absent = options.InitialCluster.Where(one => IsAbsent(one.PeerUrl))
            .Select(one => new ServerMember(
                one.Name, ServerIdentity.NodeId(options.InitialClusterToken, one.Name), one.PeerUrl))
            .Concat(former.Where(one => isInPlace && IsAbsent(one.PeerUrl)));
        var peers = refusals.Any(refusal => refusal.Claim is not null)
            ? own.Members.Where(member => member.Node != metadata.Node)
            : [];
        return refusals.Concat(Contact.Of(ContactReason.Member, peers))
            .Concat(Contact.Of(ContactReason.Expected, absent));

        bool IsAbsent(Uri? url) => !MemberUrl.IsSameAddress(url, own.Address)
            && !own.Members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, url));
    }

    /// <summary>
    /// Whether this cluster has stayed in service, in which case it must not stop when another cluster claims to have
    /// replaced it. This is true if a member has already recorded that both clusters run side by side. It is also true
    /// if some member's process has seen a working cluster since it started, and this cluster still has a leader or a
    /// reachable majority. Having a leader is not enough by itself, because the members of a replaced cluster can also
    /// elect a leader if they all restart together.
    /// </summary>
    private static bool HasKeptWorking(OwnIdentity own, Respondent successor, IReadOnlyList<Respondent> all)
    {
        Respondent[] peers = [.. all.Where(one => RelationOf(own, one) is Relation.Peer)];
        ProcessLine[] processes = [own.Process, .. peers.Select(peer => peer.Process)];
        var present = own.Voters.Count(voter => voter == own.Node || peers.Any(peer => peer.Node == voter));
        return processes.Any(process => process.SplitClusters.Contains(successor.Cluster))
            || (processes.Any(process => process.HasWorked) && (own.HasLeader || 2 * present > own.Voters.Count));
    }

    private static Relation RelationOf(OwnIdentity own, Respondent other)
    {
        var contact = other.Contact;
        if (other.Cluster != own.Cluster)
        {
            var members = other.Members ?? [];
            var isExpected = contact.Reason is ContactReason.Expected && !own.Removed.Contains(contact.Node)
                && members.Any(member => member.Node == other.Node && member.Name == contact.Name);
            return contact.Claim is { } claim && claim.Cluster == other.Cluster
                && claim.IsAbout(contact.Name, own.Members) ? Relation.Successor
                : members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, own.Address)) ? Relation.Predecessor
                : isExpected || contact.Reason is ContactReason.Member ? Relation.Separate
                : Relation.Unrelated;
        }

        return contact.Reason switch
        {
            _ when other.Node != own.Node => RelationWithinClusterId(own, other),
            ContactReason.OwnAddress => Relation.Duplicate,

            // Unrelated clusters with equal settings have equal ids, so also compare the incarnation, which is the
            // random id of a data directory.
            ContactReason.LastAddress when other.Incarnation == own.Incarnation => Relation.Duplicate,
            ContactReason.Duplicate when other.Process.Id != own.Process.Id => Relation.Duplicate,
            _ => Relation.Unrelated,
        };
    }

    /// <summary>
    /// Determines how this node is related to another node with the same cluster id. Cluster ids are derived from the
    /// configuration, so the other node may still belong to a separate cluster.
    /// </summary>
    private static Relation RelationWithinClusterId(OwnIdentity own, Respondent other)
    {
        var members = other.Members ?? [];
        var listsOwnId = members.Any(member => member.Node == own.Node);
        var listsOwnAddress = members.Any(member => MemberUrl.IsSameAddress(member.PeerUrl, own.Address));
        return other.Contact.Reason switch
        {
            _ when own.Removed.Contains(other.Node) => Relation.Separate,
            ContactReason.Removal => Relation.Separate,
            ContactReason.ForeignDirectory => own.HasLeader ? Relation.Separate : Relation.Unrelated,

            // The other node rejected this node as unknown, but it may simply not have applied a recent membership
            // change yet. Treat it as part of a separate cluster only if its member list, which was read linearizably,
            // also omits this node.
            ContactReason.Stranger when own.HasLeader && !listsOwnId => Relation.Separate,

            // If this node has already paused because of a larger cluster, stay paused while any member of that cluster
            // responds, even if it cannot supply a member list. Otherwise an election in that cluster would end the
            // pause.
            ContactReason.Caller when own.IsAlone =>
                own.IsPaused || listsOwnId || listsOwnAddress ? Relation.LargerCluster : Relation.Separate,
            _ => Relation.Peer,
        };
    }
}
