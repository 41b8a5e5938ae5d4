using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>The result of checking a peer's handshake message (hello).</summary>
internal enum HelloVerdict
{
    Admit,
    WrongCluster,
    WrongRecipient,
    OwnId,
    Removed,
    NotAMember,

    /// <summary>
    /// The peer has seen a term or an acknowledgement from this node that its data directory no longer holds. This node
    /// gives up its vote.
    /// </summary>
    BrokenPromise,

    /// <summary>
    /// The peer has recorded a different data directory for this node, so the directory was replaced. This node gives
    /// up its vote.
    /// </summary>
    DirectoryReplaced,

    /// <summary>
    /// The peer has recorded a different data directory for this node, but the membership records the current one, so
    /// the peer's record is out of date.
    /// </summary>
    PeerLags,
}

/// <summary>
/// Checks a peer's handshake message (hello) against this node's identity file and membership, to detect wrong peers
/// and lost data. It has no side effects: <see cref="PeerIncarnationStore"/> acts on the results, and a model in the
/// tests explores them.
/// </summary>
/// <param name="Reachable">The nodes that the transport connects to.</param>
internal sealed record HelloRule(NodeIdentity Identity, Membership Membership, IReadOnlyList<ulong> Reachable)
{
    public bool HasLeader { get; init; }

    /// <summary>
    /// Whether this node has ever had a leader with this data directory, so that its log belongs to one particular
    /// cluster.
    /// </summary>
    public bool HasHistory { get; init; }

    /// <summary>The term and the last log index that this process found on its disk.</summary>
    public (ulong Term, ulong LastIndex) Found { get; init; }

    private bool IsNamedByMembership => Membership.Find(Identity.Node)?.Incarnation == Identity.Incarnation;

    /// <summary>
    /// Returns the incarnation (id) of a data directory, and those that it has recorded for its peers.
    /// </summary>
    public static ulong[] IncarnationsIn(NodeIdentity identity) =>
        [identity.Incarnation, .. identity.Peers.Select(peer => peer.Incarnation).Where(known => known != 0)];

    /// <summary>
    /// Returns the identity file's record of a peer, whose incarnation is 0 if the peer has never connected.
    /// </summary>
    public static PeerIdentity RecordOf(NodeIdentity identity, ulong peer) => identity.Peers.FirstOrDefault(
        known => known.Node.Value == peer, new PeerIdentity(new NodeId(peer), 0, IsReplaced: false));

    /// <summary>
    /// Returns the updated record of a peer that has connected with the given incarnation (id of its data directory).
    /// </summary>
    /// <param name="member">The peer's entry in the membership; null if it has none.</param>
    public static PeerIdentity RecordAfter(PeerIdentity known, MemberRecord? member, ulong incarnation)
    {
        var named = member?.Incarnation ?? 0;
        if (known.Incarnation == 0
            || (named != 0 && named == incarnation && known.Incarnation != incarnation))
        {
            // Either the peer is connecting for the first time, or the leader has promoted it with this data directory
            // id (incarnation). From now on, trust the peer only with this id.
            return new PeerIdentity(known.Node, incarnation, IsReplaced: false);
        }

        // Keep the recorded data directory id (incarnation) even if the peer presents a different one. A replacement
        // directory lacks the votes and acknowledged entries that the original directory stored.
        return known.Incarnation != incarnation && named == 0 ? known with { IsReplaced = true } : known;
    }

    /// <param name="isFirst">
    /// Whether this is the peer's first handshake with this process. Only then can the term and log index that the peer
    /// remembers for this node be compared with <see cref="Found"/>, the state found on disk at startup. In later
    /// handshakes, they include what this node has stored since startup.
    /// </param>
    public HelloVerdict Decide(in PeerHello hello, bool isFirst)
    {
        var isStranger = !Reachable.Contains(hello.Node);
        return hello switch
        {
            _ when hello.ClusterId != Identity.ClusterId => HelloVerdict.WrongCluster,
            _ when hello.To != Identity.Node.Value => HelloVerdict.WrongRecipient,
            _ when hello.Node == Identity.Node.Value => HelloVerdict.OwnId,
            _ when isStranger && Membership.WasRemoved(new NodeId(hello.Node)) => HelloVerdict.Removed,

            // Refuse an unknown node only if this node has a leader. Otherwise the cluster may have grown while this
            // node was down, and the unknown node may be its leader.
            _ when isStranger && HasLeader => HelloVerdict.NotAMember,
            _ when isFirst && hello.RememberedIncarnation == Identity.Incarnation
                && hello.Promise.IsBroken(Found.Term, Found.LastIndex) => HelloVerdict.BrokenPromise,
            _ when !RemembersAnotherDirectory(hello) || !Identity.MayVote => HelloVerdict.Admit,
            _ => IsNamedByMembership ? HelloVerdict.PeerLags : HelloVerdict.DirectoryReplaced,
        };
    }

    /// <summary>
    /// Whether the peer belongs to a different cluster that has the same cluster and node ids, as happens when a
    /// cluster is rebuilt with the same settings. Such a peer must be refused before <see cref="Decide"/> is called,
    /// because that method believes what the peer remembers about this node.
    /// </summary>
    /// <param name="peerIncarnations">The peer's <see cref="IncarnationsIn"/>. Releases up to 0.5 send none.</param>
    public bool IsForeign(in PeerHello hello, IReadOnlyList<ulong> peerIncarnations)
    {
        if (Membership.WasRemoved(new NodeId(hello.Node)))
        {
            return false;
        }

        // The membership is empty while the log is being repaired. Assume then that this node is a voter if its
        // identity file lists any peers.
        var isVoter = Membership.Members.Count == 0 ? Identity.Peers.Count > 0 : Membership.IsVoter(Identity.Node);
        var isIntactVoter = HasHistory && isVoter && (Identity.MayVote || IsNamedByMembership);
        var hasMet = RecordOf(Identity, hello.Node).Incarnation != 0;
        if (isIntactVoter && Membership.Members.Count == 1 && !HasLeader && !hasMet)
        {
            // This node is its cluster's only member. The cluster cannot have grown without it, so the unknown peer
            // cannot be its leader.
            return true;
        }

        // Even within one cluster, the peer may remember a different data directory id (incarnation) for this node, if
        // disks were replaced. In that case the ids that the two nodes know have at least one in common.
        var known = IncarnationsIn(Identity).Concat(Membership.Members.Select(member => member.Incarnation));
        if (!RemembersAnotherDirectory(hello) || known.Intersect(peerIncarnations.Append(hello.Incarnation)).Any())
        {
            return false;
        }

        // The two nodes know no common data directory id. That also happens within one cluster if this node's directory
        // is new and empty. Such a node has neither a record of the peer nor a log, and must not treat the peer as
        // foreign.
        return hasMet || (isIntactVoter && peerIncarnations.Count > 0);
    }

    private bool RemembersAnotherDirectory(in PeerHello hello) =>
        hello.RememberedIncarnation != 0 && hello.RememberedIncarnation != Identity.Incarnation;
}
