namespace Kvorum.Raft;

/// <summary>
/// The actions that the host must perform after a step, in the order of the properties. The object is valid until the
/// next step of the same replica.
/// </summary>
/// <remarks>
/// In the Debug build, each step invalidates the previous object, so that use of a stale reference fails at once.
/// </remarks>
public sealed class Effects
{
    private readonly List<Message> _send = [];
    private readonly List<Message> _sendAfterSync = [];
    private readonly List<LogEntry> _append = [];
    private readonly List<LogEntry> _apply = [];
    private readonly List<ForwardOutcome> _forwarded = [];
    private readonly List<ReadOutcome> _reads = [];
    private readonly List<AdminOutcome> _admin = [];
    private readonly List<FetchEntries> _fetches = [];
    private readonly List<ReadChunk> _chunkReads = [];
    private readonly List<WriteChunk> _chunkWrites = [];
    private readonly List<RaftEvent> _events = [];

    /// <summary>
    /// Messages to send immediately, even while <see cref="Append"/> is still being written (thesis §10.2.1).
    /// </summary>
    public IReadOnlyList<Message> Send => Current(_send);

    /// <summary>
    /// The id of this step's disk write, or <see cref="WriteId.None"/> if there is nothing to write. The host writes
    /// <see cref="HardState"/>, <see cref="LogStart"/> and <see cref="Append"/> in that order, and then reports
    /// <see cref="Persisted"/>.
    /// </summary>
    public WriteId Write { get; internal set; }

    /// <summary>Term and vote to be written; null when unchanged.</summary>
    public HardState? HardState { get; internal set; }

    /// <summary>
    /// If not null, an installed snapshot has replaced the log, which now starts right after this entry. The host
    /// writes this before <see cref="Append"/>.
    /// </summary>
    public EntryId? LogStart { get; internal set; }

    /// <summary>
    /// The entries to write. If the log on disk already has the first entry's index, they replace its tail from there.
    /// </summary>
    public IReadOnlyList<LogEntry> Append => Current(_append);

    /// <summary>
    /// Vote messages and acknowledgements, which the host sends only when this step's write <em>and all earlier
    /// ones</em> are durable (thesis §3.8).
    /// </summary>
    public IReadOnlyList<Message> SendAfterSync => Current(_sendAfterSync);

    /// <summary>Committed entries to apply, in log order. Each entry is returned only once.</summary>
    public IReadOnlyList<LogEntry> Apply => Current(_apply);

    /// <summary>The outcome of a <see cref="Propose"/> input; null after every other input.</summary>
    public ProposeOutcome? Proposed { get; internal set; }

    /// <summary>The outcomes of batches that were forwarded to the leader.</summary>
    public IReadOnlyList<ForwardOutcome> Forwarded => Current(_forwarded);

    /// <summary>The outcomes of <see cref="ReadBarrier"/> inputs.</summary>
    public IReadOnlyList<ReadOutcome> Reads => Current(_reads);

    /// <summary>The outcomes of <see cref="ChangeMembers"/> and <see cref="TransferLeadership"/> inputs.</summary>
    public IReadOnlyList<AdminOutcome> Admin => Current(_admin);

    /// <summary>
    /// Requests to read entries from disk, for a peer or for this node. The host responds with <see cref="Fetched"/>.
    /// </summary>
    public IReadOnlyList<FetchEntries> Fetches => Current(_fetches);

    /// <summary>Snapshot chunks to read for a lagging peer. The host responds with <see cref="ChunkRead"/>.</summary>
    public IReadOnlyList<ReadChunk> ChunkReads => Current(_chunkReads);

    /// <summary>
    /// Snapshot chunks to store. The host responds with <see cref="ChunkWritten"/>, or with
    /// <see cref="SnapshotInstalled"/> once the snapshot is complete.
    /// </summary>
    public IReadOnlyList<WriteChunk> ChunkWrites => Current(_chunkWrites);

    /// <summary>Events for logging and metrics.</summary>
    public IReadOnlyList<RaftEvent> Events => Current(_events);

    internal void AddSend(Message message) => _send.Add(message);

    internal void AddSendAfterSync(Message message) => _sendAfterSync.Add(message);

    internal void AddAppend(in LogEntry entry) => _append.Add(entry);

    internal void AddApply(in LogEntry entry) => _apply.Add(entry);

    internal void AddForwarded(ForwardOutcome outcome) => _forwarded.Add(outcome);

    internal void AddRead(ReadOutcome outcome) => _reads.Add(outcome);

    internal void AddAdmin(AdminOutcome outcome) => _admin.Add(outcome);

    internal void AddFetch(FetchEntries fetch) => _fetches.Add(fetch);

    internal void AddChunkRead(ReadChunk read) => _chunkReads.Add(read);

    internal void AddChunkWrite(WriteChunk write) => _chunkWrites.Add(write);

    internal void AddEvent(RaftEvent raftEvent) => _events.Add(raftEvent);

    /// <summary>
    /// Returns an empty <c>Effects</c> for the next Raft step. A Release build clears and reuses this instance; a Debug
    /// build creates a new one.
    /// </summary>
    internal Effects ForNextStep()
    {
#if DEBUG
        _isPast = true;
        return new Effects();
#else
        Clear();
        return this;
#endif
    }

#if DEBUG
    private bool _isPast;

    private List<T> Current<T>(List<T> list)
    {
        Invariant.Holds(!_isPast, "Effects are valid until the next step of the same replica.");
        return list;
    }
#else
    private static List<T> Current<T>(List<T> list) => list;

    private void Clear()
    {
        _send.Clear();
        _sendAfterSync.Clear();
        _append.Clear();
        _apply.Clear();
        _forwarded.Clear();
        _reads.Clear();
        _admin.Clear();
        _fetches.Clear();
        _chunkReads.Clear();
        _chunkWrites.Clear();
        _events.Clear();
        Write = WriteId.None;
        HardState = null;
        LogStart = null;
        Proposed = null;
    }
#endif
}

/// <summary>The immediate result of proposing a batch of commands.</summary>
public enum ProposeResult : byte
{
    /// <summary>
    /// This replica is the leader and appended the commands, starting at <see cref="ProposeOutcome.First"/>.
    /// </summary>
    Appended = 1,

    /// <summary>This replica is a follower and forwarded the batch to the leader.</summary>
    Forwarded = 2,

    /// <summary>No leader is known or connected. Nothing was proposed or queued, so it is safe to retry.</summary>
    NoLeader = 3,

    /// <summary>
    /// A leadership transfer is in progress, or the batch would exceed a limit. Nothing was proposed, so it is safe to
    /// retry.
    /// </summary>
    Refused = 4,
}

/// <summary>The outcome of a <see cref="Propose"/> input.</summary>
/// <param name="First">If the batch was appended, the id of its first entry. The others follow consecutively.</param>
/// <param name="Leader">If the batch was forwarded, the leader that it was sent to.</param>
public readonly record struct ProposeOutcome(ProposeResult Result, EntryId First, NodeId? Leader);

/// <summary>The outcome of a batch that was forwarded to the leader.</summary>
/// <param name="Accepted">
/// True if the commands were appended from <paramref name="First"/> on; they may not be committed yet. False if nothing
/// was proposed, so a retry is safe. If the leader is lost, no outcome is reported, and the host has to end the wait.
/// </param>
/// <param name="Offset">
/// The position in the batch of this part's first command. A large batch is forwarded in parts, each with its own
/// outcome.
/// </param>
/// <param name="Count">How many commands this part has.</param>
public readonly record struct ForwardOutcome(ulong RequestId, bool Accepted, EntryId First, int Offset, int Count)
{
    /// <summary>
    /// Whether the batch was rejected because a leadership transfer is under way. The batch can then be sent again to
    /// the next leader.
    /// </summary>
    public bool IsHandingOver => !Accepted && First != EntryId.Start;
}

/// <summary>The outcome of a <see cref="ReadBarrier"/>.</summary>
/// <param name="Accepted">
/// True if the read may run once <paramref name="Index"/> is applied. False if no leader confirmed it, so the host must
/// retry.
/// </param>
public readonly record struct ReadOutcome(ulong RequestId, bool Accepted, LogIndex Index);

/// <summary>
/// The result of a membership change or leadership transfer request. The values are part of the wire format.
/// </summary>
public enum AdminResult : byte
{
    /// <summary>The leader accepted the request.</summary>
    Accepted = 1,

    /// <summary>The request is not allowed and had no effect.</summary>
    Refused = 2,

    /// <summary>The request cannot run now and had no effect. A later retry may succeed.</summary>
    Busy = 3,

    /// <summary>No leader is known, or the receiver is no longer the leader. The request had no effect.</summary>
    NoLeader = 4,
}

/// <summary>The outcome of a membership change or leadership transfer request.</summary>
/// <param name="Entry">The first entry of an accepted membership change, which may not be committed yet.</param>
/// <param name="Reason">A human-readable reason, if the result is refused or busy.</param>
public readonly record struct AdminOutcome(ulong RequestId, AdminResult Result, EntryId Entry, string Reason);

/// <summary>
/// Asks the host to read log entries from disk, starting at <paramref name="From"/>. The host reads up to
/// <paramref name="BytesMax"/> bytes, but always at least one entry.
/// </summary>
/// <param name="Before">
/// If a peer needs the entries to repair its corrupt log, the intact entry that the peer named in its
/// <see cref="MendRequest"/>; the peer wants the entries before that one. Otherwise (0, 0).
/// </param>
public readonly record struct FetchEntries(NodeId Peer, LogIndex From, int BytesMax, EntryId Before = default);

/// <summary>Read up to <paramref name="BytesMax"/> bytes of the snapshot from <paramref name="Offset"/> on.</summary>
public sealed record ReadChunk(NodeId Peer, SnapshotDescriptor Snapshot, ulong Offset, int BytesMax);

/// <summary>Asks the host to store a snapshot chunk that the leader <paramref name="From"/> has sent.</summary>
public sealed record WriteChunk(NodeId From, SnapshotDescriptor Snapshot, ulong Offset, ReadOnlyMemory<byte> Data);
