namespace Kvorum.Raft;

/// <summary>A one-way message from one replica to another. A reply is a separate message.</summary>
/// <param name="Group">The group both replicas belong to.</param>
/// <param name="From">The sender.</param>
/// <param name="To">The receiver.</param>
/// <param name="Term">The sender's term, or the term it would campaign in for a pre-vote.</param>
public closed record Message(GroupId Group, NodeId From, NodeId To, Term Term)
{
    /// <summary>
    /// Whether <see cref="Term"/> is only a proposed term, which the receiver must not adopt (pre-vote, thesis §9.6).
    /// </summary>
    public virtual bool IsFromTheFuture => false;
}

/// <summary>Candidate → voter: requests a vote (paper Fig. 2, §5.2) or a pre-vote (thesis §9.6).</summary>
/// <param name="LastEntry">The candidate's last log entry (paper §5.4.1).</param>
/// <param name="IsPreVote">Whether this is a pre-vote, which changes neither the term nor the vote of any node.</param>
/// <param name="LostLeader">
/// In a pre-vote, the leader to which the candidate lost its connection; null after an ordinary timeout. A voter that
/// has lost its own connection to that leader may grant the pre-vote before its election timeout has passed.
/// </param>
/// <param name="IsTransfer">
/// Whether the election is part of a leadership transfer (thesis §3.10). Voters then consider the request even if they
/// have a live leader.
/// </param>
/// <param name="Incarnation">
/// The id of the candidate's data directory, as recorded in the candidate's own membership; 0 if none is recorded.
/// </param>
/// <param name="Candidate">
/// The candidate's name and addresses, or null. A voter that was offline when the candidate joined needs them to reply.
/// </param>
public sealed record RequestVote(
    GroupId Group, NodeId From, NodeId To, Term Term, EntryId LastEntry, bool IsPreVote, NodeId? LostLeader, bool IsTransfer,
    ulong Incarnation = 0, MemberRecord? Candidate = null)
    : Message(Group, From, To, Term)
{
    public override bool IsFromTheFuture => IsPreVote;
}

/// <summary>
/// Voter → candidate (paper Fig. 2). A granted pre-vote carries the requested term, and a rejection carries the voter's
/// term.
/// </summary>
public sealed record VoteReply(GroupId Group, NodeId From, NodeId To, Term Term, bool IsPreVote, bool Granted)
    : Message(Group, From, To, Term)
{
    public override bool IsFromTheFuture => IsPreVote && Granted;
}

/// <summary>
/// Leader → follower: append <paramref name="Entries"/> right after <paramref name="Previous"/> (paper Fig. 2, §5.3).
/// </summary>
/// <param name="Previous">The entry just before <paramref name="Entries"/>; (0, 0) at the start of the log.</param>
/// <param name="Commit">The leader's commit index when it sent the message.</param>
/// <param name="Entries">The entries, with consecutive indexes. A leader always sends at least one.</param>
public sealed record AppendEntries(
    GroupId Group, NodeId From, NodeId To, Term Term, EntryId Previous, LogIndex Commit, ReadOnlyMemory<LogEntry> Entries)
    : Message(Group, From, To, Term);

/// <summary>Follower → leader: accepts or rejects an <see cref="AppendEntries"/> (paper Fig. 2, §5.3).</summary>
/// <param name="Accepted">Whether the follower had <see cref="AppendEntries.Previous"/>.</param>
/// <param name="Match">
/// In an acceptance, the last index that is durable on the follower and known to match the leader's log. In a
/// rejection, the index of the rejected <see cref="AppendEntries.Previous"/>.
/// </param>
/// <param name="Hint">
/// In a rejection, the follower's last entry whose index and term are both at most those of
/// <see cref="AppendEntries.Previous"/>. The leader continues its search for a matching entry from there (paper §5.3,
/// end). In an acceptance, the field is reused for the follower's <see cref="CommitInterest"/>: it is zero if the
/// follower wants to be told of new commit indexes immediately, and otherwise the follower's last entry. Older builds
/// send zero in an acceptance, and ignore the field when they receive an acceptance.
/// </param>
/// <param name="HasLostTail">
/// Whether the follower has lost entries that it acknowledged in this term, up to <paramref name="Match"/>. Its log now
/// ends at <paramref name="Hint"/>, and its earlier acknowledgements are invalid.
/// </param>
/// <param name="Incarnation">
/// The id of the data directory that lost entries, if <paramref name="HasLostTail"/> is set; otherwise 0.
/// </param>
public sealed record AppendReply(
    GroupId Group,
    NodeId From,
    NodeId To,
    Term Term,
    bool Accepted,
    LogIndex Match,
    EntryId Hint,
    bool HasLostTail = false,
    ulong Incarnation = 0)
    : Message(Group, From, To, Term);

/// <summary>
/// Leader → follower: asserts leadership (paper §5.2). The follower replies without waiting for its disk.
/// </summary>
/// <param name="Commit">
/// The index and term of the last committed entry that the follower is known to have. The term is included because a
/// follower whose disk lost its latest write may have a different entry at that index. The term is 0 if the leader has
/// already removed that entry from its log.
/// </param>
/// <param name="ReadRound">
/// The number of the latest batch of linearizable reads for which the leader wants its leadership confirmed (thesis
/// §6.4); 0 for none.
/// </param>
public sealed record Heartbeat(GroupId Group, NodeId From, NodeId To, Term Term, EntryId Commit, ulong ReadRound)
    : Message(Group, From, To, Term);

/// <summary>
/// Follower → leader: acknowledges a heartbeat. This confirms the leadership for all batches of reads numbered up to
/// <paramref name="ReadRound"/>.
/// </summary>
public sealed record HeartbeatReply(GroupId Group, NodeId From, NodeId To, Term Term, ulong ReadRound)
    : Message(Group, From, To, Term);

/// <summary>Leader → follower: a chunk of a Raft snapshot (paper Fig. 13, §7).</summary>
/// <param name="Snapshot">The snapshot that the chunk belongs to.</param>
/// <param name="Offset">Where <paramref name="Data"/> starts in the file, in bytes.</param>
/// <param name="Data">
/// Up to <see cref="RaftOptions.SnapshotChunkBytesMax"/> bytes. An empty chunk only asks for the follower's current
/// offset.
/// </param>
public sealed record InstallSnapshot(
    GroupId Group, NodeId From, NodeId To, Term Term, SnapshotDescriptor Snapshot, ulong Offset, ReadOnlyMemory<byte> Data)
    : Message(Group, From, To, Term);

/// <summary>Follower → leader: the snapshot is stored up to <paramref name="NextOffset"/>, or installed.</summary>
/// <param name="LastIncluded">Identifies the snapshot by its last entry.</param>
/// <param name="NextOffset">The first byte the follower does not have.</param>
/// <param name="Installed">
/// Whether the snapshot is durable and installed, so that replication can resume after it.
/// </param>
public sealed record InstallSnapshotReply(
    GroupId Group, NodeId From, NodeId To, Term Term, EntryId LastIncluded, ulong NextOffset, bool Installed)
    : Message(Group, From, To, Term)
{
    /// <summary>
    /// Whether this reply is not about a snapshot, and only tells the leader that a large message is still being
    /// received. This message type is reused for that purpose because it is the only type that older builds count as a
    /// sign of life and otherwise ignore.
    /// </summary>
    internal bool IsProgressReport => LastIncluded == EntryId.Start;
}

/// <summary>Follower → leader: forwards commands from the follower's clients, for the leader to append.</summary>
/// <param name="RequestId">Chosen by the follower, unique while its process lives.</param>
/// <param name="Offset">
/// The position of <paramref name="Commands"/> in the batch, since a large batch is sent in parts.
/// </param>
/// <param name="Commands">The payloads of the entries to append.</param>
public sealed record ForwardProposals(
    GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId, int Offset, ReadOnlyMemory<ReadOnlyMemory<byte>> Commands)
    : Message(Group, From, To, Term);

/// <summary>
/// Leader → follower: the reply to forwarded commands. Either all of them were appended, as consecutive entries
/// starting at <paramref name="First"/>, or none was.
/// </summary>
/// <param name="Offset">The position in the batch of this part's first command.</param>
/// <param name="Count">How many commands the part has.</param>
/// <param name="Accepted">
/// False if the sender is not the leader, is transferring leadership or is overloaded. Nothing was proposed then.
/// </param>
/// <param name="First">
/// In an acceptance, the first appended entry. In a rejection, the sender's last entry if leadership is being
/// transferred, otherwise zero.
/// </param>
public sealed record ForwardReply(
    GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId, int Offset, int Count, bool Accepted, EntryId First)
    : Message(Group, From, To, Term);

/// <summary>Follower → leader: requests a read index (thesis §6.4).</summary>
public sealed record ReadIndexRequest(GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId)
    : Message(Group, From, To, Term);

/// <summary>
/// Leader → follower: leadership was confirmed after the request arrived, so the follower may read once it has applied
/// <paramref name="Index"/>.
/// </summary>
/// <param name="Accepted">
/// False if the sender is not the leader or has too many pending reads. The follower must retry.
/// </param>
public sealed record ReadIndexReply(
    GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId, bool Accepted, LogIndex Index)
    : Message(Group, From, To, Term);

/// <summary>
/// Leader → follower: start an election immediately, to complete a leadership transfer (thesis §3.10).
/// </summary>
public sealed record TimeoutNow(GroupId Group, NodeId From, NodeId To, Term Term) : Message(Group, From, To, Term);

/// <summary>
/// Sends the committed membership to a node that is unresponsive, out of date or removed. The receiver does not adopt
/// this membership. It uses the message only to learn the members' addresses, or to learn that it was removed.
/// </summary>
/// <param name="Index">The log index of <paramref name="Membership"/>, which is committed.</param>
public sealed record MembershipNotice(
    GroupId Group, NodeId From, NodeId To, Term Term, LogIndex Index, Membership Membership)
    : Message(Group, From, To, Term);

/// <summary>Follower → leader: forwards an operator's request for a membership change.</summary>
public sealed record ChangeRequest(
    GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId, bool IsDryRun, MembershipChange Change)
    : Message(Group, From, To, Term);

/// <summary>Follower → leader: forwards an operator's request for a leadership transfer.</summary>
/// <param name="Target">The new leader, or null to let the leader choose.</param>
public sealed record TransferRequest(
    GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId, NodeId? Target)
    : Message(Group, From, To, Term);

/// <summary>Leader → follower: the outcome of a <see cref="ChangeRequest"/> or <see cref="TransferRequest"/>.</summary>
/// <param name="Entry">The first entry of an accepted membership change, which may not be committed yet.</param>
/// <param name="Reason">A human-readable reason, if the result is refused or busy.</param>
public sealed record AdminReply(
    GroupId Group, NodeId From, NodeId To, Term Term, ulong RequestId, AdminResult Result, EntryId Entry, string Reason)
    : Message(Group, From, To, Term);

/// <summary>
/// Node with a corrupt log → peer: requests the entries that precede a given entry, for log repair. The peer replies in
/// any role and term.
/// </summary>
/// <param name="Before">
/// An undamaged entry in the sender's log. Any log that contains this entry has the same entries before it (paper
/// §5.3), so any such peer can supply them.
/// </param>
/// <param name="First">The lowest index that is wanted.</param>
public sealed record MendRequest(
    GroupId Group, NodeId From, NodeId To, Term Term, EntryId Before, LogIndex First)
    : Message(Group, From, To, Term);

/// <summary>Peer → node with a corrupt log: the reply to a <see cref="MendRequest"/>.</summary>
/// <param name="Before">
/// The entry named in the request. The sender has it if the result is <see cref="MendResult.Found"/>.
/// </param>
/// <param name="Previous">
/// If the result is <c>Found</c>, the id of the entry just before <paramref name="Entries"/> in the sender's log.
/// </param>
/// <param name="Entries">
/// If found, entries that precede <paramref name="Before"/>, starting at the lowest requested index that the sender
/// has. Empty if only <paramref name="Previous"/> is needed.
/// </param>
public sealed record MendReply(
    GroupId Group, NodeId From, NodeId To, Term Term, MendResult Result, EntryId Before, EntryId Previous,
    ReadOnlyMemory<LogEntry> Entries)
    : Message(Group, From, To, Term);

/// <summary>
/// The result of a log repair request (<see cref="MendRequest"/>). The values are part of the wire format.
/// </summary>
public enum MendResult : byte
{
    /// <summary>The sender has the entry, and the reply describes the log before it.</summary>
    Found = 1,

    /// <summary>The sender's log does not contain the entry.</summary>
    Unknown = 2,

    /// <summary>The entries before the one named in the request are no longer in the sender's log.</summary>
    Gone = 3,
}
