namespace Kvorum.Raft;

/// <summary>An event for the host to log or count. The Raft core does no logging itself.</summary>
public abstract record RaftEvent;

/// <summary>The replica's role changed.</summary>
public sealed record RoleChanged(Role Role, Term Term, NodeId? Leader) : RaftEvent;

/// <summary>A leader became known, or was lost (null).</summary>
public sealed record LeaderChanged(NodeId? Leader, Term Term) : RaftEvent;

/// <summary>A campaign began.</summary>
/// <param name="Reason">
/// "timeout", "connection lost", "transfer", or "at once" for a forced election without a pre-vote.
/// </param>
public sealed record CampaignStarted(Term Term, bool IsPreVote, string Reason) : RaftEvent;

/// <summary>
/// The leader stepped down because no majority responded within an election timeout (check-quorum, thesis §6.2).
/// </summary>
public sealed record QuorumLost(Term Term) : RaftEvent;

/// <summary>A follower dropped entries the leader does not have (paper §5.3).</summary>
public sealed record TailReplaced(LogIndex From, LogIndex OldLast) : RaftEvent;

/// <summary>
/// This replica's disk lost entries that it had acknowledged to the leader, so the replica stops voting.
/// </summary>
public sealed record TailLost(LogIndex Acknowledged, EntryId Last) : RaftEvent;

/// <summary>
/// A peer reported that its disk lost entries that it had acknowledged, so its votes must be ignored.
/// </summary>
/// <param name="Incarnation">The id of the peer's data directory that lost the entries; 0 if unknown.</param>
public sealed record PeerTailLost(NodeId Peer, ulong Incarnation) : RaftEvent;

/// <summary>A snapshot transfer to or from a peer began, or ended.</summary>
public sealed record SnapshotTransfer(NodeId Peer, EntryId LastIncluded, bool IsSending, bool IsDone) : RaftEvent;

/// <summary>A different membership took effect. It may not be committed yet.</summary>
/// <param name="Index">The log index of the membership.</param>
public sealed record MembershipChanged(LogIndex Index, Membership Membership) : RaftEvent;

/// <summary>This node has learned that a membership entry is committed.</summary>
public sealed record MembershipCommitted(LogIndex Index, Membership Membership) : RaftEvent;

/// <summary>A membership notice from a peer showed that this node was removed from the cluster.</summary>
public sealed record RemovedFromCluster : RaftEvent;
