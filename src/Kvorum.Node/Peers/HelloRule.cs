using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>What a peer's hello means for the node that receives it.</summary>
internal enum HelloVerdict
{
    Admit,
    WrongCluster,
    WrongRecipient,
    OwnId,
    Removed,
    NotAMember,

    /// <summary>The peer remembers a vote or entries that this directory lacks. This node gives up its vote.</summary>
    BrokenPromise,

    /// <summary>The peer remembers another directory of this node. This node gives up its vote.</summary>
    DirectoryReplaced,

    /// <summary>The peer remembers another directory of this node, but the membership names the present one.</summary>
    PeerLags,
}

/// <summary>
/// Decides what a peer's hello means, given this node's identity file and membership. It has no side effects:
/// <see cref="PeerIncarnationStore"/> acts on the results, and the identity model in the tests explores them.
/// </summary>
/// <param name="Reachable">The nodes that the transport connects to.</param>
internal sealed record HelloRule(NodeIdentity Identity, Membership Membership, IReadOnlyList<ulong> Reachable)
{
    public bool HasLeader { get; init; }

    /// <summary>Whether this directory has ever had a leader, so that its log belongs to one history.</summary>
    public bool HasHistory { get; init; }

    /// <summary>The term and the last log index that this process found on its disk.</summary>
    public (ulong Term, ulong LastIndex) Found { get; init; }

    private bool IsNamedByMembership => Membership.Find(Identity.Node)?.Incarnation == Identity.Incarnation;

    /// <summary>Returns the incarnations of a directory and of the peers that it has met.</summary>
    public static ulong[] IncarnationsIn(NodeIdentity identity) =>
        [identity.Incarnation, .. identity.Peers.Select(peer => peer.Incarnation).Where(known => known != 0)];

    /// <summary>Returns the directory's record of a peer. Its incarnation is 0 if they have never met.</summary>
    public static PeerIdentity RecordOf(NodeIdentity identity, ulong peer) => identity.Peers.FirstOrDefault(
        known => known.Node.Value == peer, new PeerIdentity(new NodeId(peer), 0, IsReplaced: false));

    /// <summary>Returns the new record of a peer that has connected with the given incarnation.</summary>
    /// <param name="member">The peer's entry in the membership; null if it has none.</param>
    public static PeerIdentity RecordAfter(PeerIdentity known, MemberRecord? member, ulong incarnation)
    {
        var named = member?.Incarnation ?? 0;
        if (known.Incarnation == 0
            || (named != 0 && named == incarnation && known.Incarnation != incarnation))
        {
            // The peer is met for the first time, or was promoted with this directory. Only this one counts from now.
            return new PeerIdentity(known.Node, incarnation, IsReplaced: false);
        }

        // The first incarnation stays on record, because a later directory lacks the promises of the first.
        return known.Incarnation != incarnation && named == 0 ? known with { IsReplaced = true } : known;
    }

    /// <param name="isFirst">
    /// Whether this is the peer's first hello to this process. Later ones include promises made since the start, so
    /// they cannot be compared with <see cref="Found"/>.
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

            // A node without a leader may have been down while the cluster grew, so a stranger may be its leader.
            _ when isStranger && HasLeader => HelloVerdict.NotAMember,
            _ when isFirst && hello.RememberedIncarnation == Identity.Incarnation
                && hello.Promise.IsBroken(Found.Term, Found.LastIndex) => HelloVerdict.BrokenPromise,
            _ when !RemembersAnotherDirectory(hello) || !Identity.MayVote => HelloVerdict.Admit,
            _ => IsNamedByMembership ? HelloVerdict.PeerLags : HelloVerdict.DirectoryReplaced,
        };
    }

    /// <summary>
    /// Whether the peer's log belongs to another history with the same ids, as after a cluster was rebuilt with the
    /// same settings. Such a peer must be refused before <see cref="Decide"/> believes what it remembers.
    /// </summary>
    /// <param name="peerIncarnations">The peer's <see cref="IncarnationsIn"/>; empty from releases up to 0.5.</param>
    public bool IsForeign(in PeerHello hello, IReadOnlyList<ulong> peerIncarnations)
    {
        if (Membership.WasRemoved(new NodeId(hello.Node)))
        {
            return false;
        }

        // The membership is unknown while the log is being repaired.
        var isVoter = Membership.Members.Count == 0 ? Identity.Peers.Count > 0 : Membership.IsVoter(Identity.Node);
        var isIntactVoter = HasHistory && isVoter && (Identity.MayVote || IsNamedByMembership);
        var hasMet = RecordOf(Identity, hello.Node).Incarnation != 0;
        if (isIntactVoter && Membership.Members.Count == 1 && !HasLeader && !hasMet)
        {
            // A cluster cannot grow without its only member, so a stranger is never that member's leader.
            return true;
        }

        // Memories also differ within one history, after disks were replaced. But then some directory is known to both.
        var known = IncarnationsIn(Identity).Concat(Membership.Members.Select(member => member.Incarnation));
        if (!RemembersAnotherDirectory(hello) || known.Intersect(peerIncarnations.Append(hello.Incarnation)).Any())
        {
            return false;
        }

        // A new directory shares nothing with its cluster either, but it has not met the peer and has no history.
        return hasMet || (isIntactVoter && peerIncarnations.Count > 0);
    }

    private bool RemembersAnotherDirectory(in PeerHello hello) =>
        hello.RememberedIncarnation != 0 && hello.RememberedIncarnation != Identity.Incarnation;
}
