namespace Kvorum.Raft;

/// <summary>
/// An input to a replica. Each call of <see cref="RaftNode.Step"/> takes one input and returns its effects.
/// </summary>
public abstract record Input;

/// <summary>One step of logical time passed (10 ms by default).</summary>
public sealed record Tick : Input
{
    public static Tick Instance { get; } = new();
}

/// <summary>Makes the election timer expire immediately, for experiments and tests. A leader ignores it.</summary>
/// <param name="SkipsPreVote">
/// Whether the replica becomes a candidate in a new term without a pre-vote (paper §5.2). Two such candidates can split
/// the vote, and a single one deposes a healthy leader.
/// </param>
public sealed record ElectionDue(bool SkipsPreVote = false) : Input;

/// <summary>A message came from a peer.</summary>
public sealed record Receive(Message Message) : Input
{
    /// <summary>
    /// Whether the log's disk has free space. If not, a leader rejects commands that followers forward. The Raft core
    /// must make this rejection itself, so that it knows of it. Otherwise it could later accept a duplicate of a
    /// message whose commands were already reported as not proposed.
    /// </summary>
    public bool HasRoom { get; init; } = true;
}

/// <summary>
/// Proposes commands for this node's clients. The outcome appears immediately, in <see cref="Effects.Proposed"/>.
/// </summary>
/// <param name="Commands">The payloads: at least one, and at most <see cref="RaftOptions.ProposalsMax"/>.</param>
/// <param name="RequestId">
/// Identifies the batch in <see cref="Effects.Forwarded"/> if a follower forwards it. Ids increase and are never 0.
/// </param>
public sealed record Propose(ReadOnlyMemory<ReadOnlyMemory<byte>> Commands, ulong RequestId) : Input
{
    /// <summary>
    /// A batch of commands counts as small if their average size is at most this many bytes. Such a batch may use the
    /// capacity that is reserved for small commands.
    /// </summary>
    public const int SmallCommandBytes = 1024;
}

/// <summary>
/// Requests a read index for linearizable reads. The outcome appears in <see cref="Effects.Reads"/>, either in the
/// effects of this input or in those of a later input.
/// </summary>
/// <param name="RequestId">
/// Identifies the batch of reads. Ids increase, are never 0, and are not reused by a retry.
/// </param>
public sealed record ReadBarrier(ulong RequestId) : Input;

/// <summary>The write <paramref name="Id"/> and all before it are durable.</summary>
public sealed record Persisted(WriteId Id) : Input;

/// <summary>The state machine has applied every entry up to <paramref name="Index"/>.</summary>
public sealed record Applied(LogIndex Index) : Input;

/// <summary>
/// Reports whether a client of this node, such as a watcher, is waiting for writes that are made through other nodes.
/// If no client is, the leader need not send a separate message for each new commit index. It may delay the commit
/// index until it next sends entries, or until its next tick. The initial value is true.
/// </summary>
public sealed record CommitInterest(bool AwaitsCommits) : Input;

/// <summary>A snapshot of this replica's own state is durable; the log before it is no longer needed.</summary>
public sealed record SnapshotTaken(SnapshotDescriptor Snapshot) : Input
{
    /// <summary>
    /// Whether to keep none of the <see cref="RaftOptions.TrailingEntries"/>, as when disk space is short. Entries that
    /// a responsive peer needs still stay. The host may report its newest snapshot again for this purpose.
    /// </summary>
    public bool DropsTrailingEntries { get; init; }
}

/// <summary>A snapshot from the leader is durable and has replaced the state machine's state.</summary>
public sealed record SnapshotInstalled(SnapshotDescriptor Snapshot) : Input;

/// <summary>The entries asked for by <see cref="Effects.Fetches"/> were read.</summary>
/// <param name="Peer">The node for which the entries were read.</param>
/// <param name="Entries">
/// Consecutive entries from the requested index on; empty if they are no longer in the log.
/// </param>
/// <param name="Before">
/// A copy of <c>FetchEntries.Before</c> from the request. It is set only if the entries were read for a log repair.
/// </param>
public sealed record Fetched(NodeId Peer, ReadOnlyMemory<LogEntry> Entries, EntryId Before = default) : Input;

/// <summary>The chunk asked for by <see cref="Effects.ChunkReads"/> was read.</summary>
/// <param name="Data">
/// The chunk's bytes. Empty if the snapshot no longer exists, in which case the leader sends its latest snapshot
/// instead.
/// </param>
public sealed record ChunkRead(NodeId Peer, SnapshotDescriptor Snapshot, ulong Offset, ReadOnlyMemory<byte> Data) : Input;

/// <summary>The host has stored or discarded a chunk from <see cref="Effects.ChunkWrites"/>.</summary>
/// <param name="From">The leader that sent it.</param>
/// <param name="NextOffset">
/// The offset of the first byte that is not stored yet. It is lower than expected if the sender must rewind.
/// </param>
public sealed record ChunkWritten(NodeId From, SnapshotDescriptor Snapshot, ulong NextOffset) : Input;

/// <summary>
/// The connection to <paramref name="Peer"/> broke. This is only a hint: the peer may still be running.
/// </summary>
public sealed record ConnectionLost(NodeId Peer) : Input;

/// <summary>There is a connection to <paramref name="Peer"/> again.</summary>
public sealed record ConnectionMade(NodeId Peer) : Input;

/// <summary>
/// Reports that another part of a large message has arrived from <paramref name="Peer"/>. The peer is alive, but its
/// heartbeats or responses are queued behind that message. This input only postpones timeouts. It does not count as an
/// acknowledgement of a read or an entry.
/// </summary>
public sealed record ReceiveProgress(NodeId Peer) : Input;

/// <summary>
/// Reports whether <paramref name="Peer"/> is eligible to vote. A node whose data directory was replaced is not,
/// because it may have forgotten a vote. Its votes and acknowledgements are then ignored, but it still receives the
/// log. If the input names this node as ineligible, this node neither votes nor campaigns.
/// </summary>
/// <param name="MayVote">
/// Whether the peer may vote. It decides only while the membership records no incarnation (id of a data directory) for
/// the peer. In either case, a change to false makes the leader forget the peer's replication progress.
/// </param>
/// <param name="Incarnation">
/// The id of the peer's current data directory, or 0 if unknown. If the membership records an incarnation, the two must
/// match.
/// </param>
/// <param name="IsVoid">
/// Whether the peer's data directory has lost entries that the peer acknowledged. Its votes and acknowledgements are
/// then ignored, even if the membership records this incarnation.
/// </param>
public sealed record Standing(NodeId Peer, bool MayVote, ulong Incarnation = 0, bool IsVoid = false) : Input;

/// <summary>
/// Requests a leadership transfer (thesis §3.10). The outcome appears in <see cref="Effects.Admin"/>, either
/// immediately or, if the request is forwarded to the leader, later.
/// </summary>
/// <param name="To">
/// The voter that should become leader. If null, the leader chooses by rank (<see cref="RankSuccessors"/>), and then by
/// replication progress.
/// </param>
/// <param name="RequestId">Identifies the outcome. If it is 0, a follower does not forward the request.</param>
public sealed record TransferLeadership(NodeId? To = null, ulong RequestId = 0) : Input;

/// <summary>
/// Sets the voters' ranks. If a leadership transfer does not name a target, the leader prefers the voter with the
/// highest rank. Voters that are not listed have rank 0.
/// </summary>
public sealed record RankSuccessors(IReadOnlyList<(NodeId Node, int Rank)> Ranks) : Input;

/// <summary>
/// Requests a membership change. The outcome appears in <see cref="Effects.Admin"/>, either immediately or, if the
/// request is forwarded to the leader, later. An accepted change has been appended to the log, but may not be committed
/// yet.
/// </summary>
/// <param name="IsDryRun">Whether the leader only validates the change.</param>
/// <param name="RequestId">Identifies the outcome. Ids increase and are never 0.</param>
public sealed record ChangeMembers(MembershipChange Change, bool IsDryRun, ulong RequestId) : Input;
