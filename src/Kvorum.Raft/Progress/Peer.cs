namespace Kvorum.Raft;

/// <summary>
/// The state that a replica keeps about a peer, whether the replica is a leader, a candidate or a follower.
/// </summary>
internal sealed class Peer(NodeId node, Membership membership)
{
    public NodeId Node { get; } = node;

    /// <summary>Whether the peer is a voter; in a joint membership, one of the new voters.</summary>
    public bool IsIncoming { get; } = membership.IsIncoming(node);

    /// <summary>Whether the peer is one of the old voters of a joint membership.</summary>
    public bool IsOutgoing { get; } = membership.IsOutgoing(node);

    /// <summary>Whether the peer is being demoted to learner because it lost data.</summary>
    public bool IsDemoted { get; } = membership.IsLearnerNext(node);

    /// <summary>
    /// Whether the peer is eligible to vote. It is false if the peer's data directory is not the one that the cluster
    /// trusts for this member, for example because it was replaced (see <see cref="Standing"/>).
    /// </summary>
    public bool MayVote { get; set; } = true;

    /// <summary>Whether the peer's data directory is known to have been replaced or to have lost data.</summary>
    public bool HasLostData { get; set; }

    /// <summary>
    /// Whether the connection to the peer broke, and since then it has not been restored and no message has arrived
    /// from the peer.
    /// </summary>
    public bool IsLinkLost { get; set; }

    /// <summary>
    /// Whether the connection broke and has not been restored. Messages from the peer may still arrive, but none can be
    /// sent to it.
    /// </summary>
    public bool IsUnconnected { get; set; }

    /// <summary>
    /// Whether this node is reading entries from disk to help the peer repair its log. Only one such read runs at a
    /// time.
    /// </summary>
    public bool IsReadingForRepair { get; set; }

    public bool IsVoter => IsIncoming || IsOutgoing;

    /// <summary>Whether the peer's votes and acknowledgements count towards a quorum.</summary>
    public bool Counts => IsVoter && MayVote && !IsDemoted;
}
