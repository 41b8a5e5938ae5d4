namespace Kvorum.Node;

/// <summary>
/// The byte limits of a node's queues and caches, computed as fractions of its memory limit. Many have a ceiling, above
/// which more memory would bring no benefit. An empty queue accepts one item of any size.
/// </summary>
internal readonly record struct MemoryShares(long BytesMax, long QuotaBytes, bool ReducesQuota = false)
{
    /// <summary>
    /// The amount of history that is not worth dropping, since it would save too little disk or memory.
    /// </summary>
    public const long HistoryBytesMin = 4 << 20;

    private const long MiB = 1024 * 1024;

    /// <summary>The limit for commands that are not in a log yet.</summary>
    public long ProposalBytes => Math.Max(BytesMax / 16, 2 * Kv.KvLimits.CommandBytesMax);

    /// <summary>The most bytes of large commands that may be in flight on the link to or from the leader.</summary>
    public long BatchBytes => Math.Max(InflightBytes / 2, MiB);

    /// <summary>The limit for peer messages that the replica has not read yet.</summary>
    public long MessageBytes => Math.Max(Share(32, 128 * MiB), 2 * PeerGate.FrameBytesMax);

    /// <summary>The limit for log entries that are not yet both durable and applied.</summary>
    public long UnappliedBytes => Share(24, 64 * MiB);

    /// <summary>The limit for applied log entries that are cached for slightly lagging peers.</summary>
    public long LogCacheBytes => Share(128, 24 * MiB);

    /// <summary>The limit for unacknowledged entries sent to one peer.</summary>
    public int InflightBytes => (int)Share(96, 16 * MiB);

    /// <summary>
    /// The limit for the log entries that are kept on disk although the newest snapshot covers them. They are read at
    /// every startup.
    /// </summary>
    public long TrailingLogBytes => Share(4, 256 * MiB);

    /// <summary>The limit for entries held in memory while a corrupt log is repaired.</summary>
    public long RepairBytes => Math.Max(BytesMax / 16, 4 * MiB);

    /// <summary>
    /// The size up to which an in-memory store is kept, and can still be read, while a snapshot is loaded to replace
    /// it. A larger store is discarded before the load.
    /// </summary>
    public long ReplacedStateBytes => BytesMax / 8;

    /// <summary>
    /// The most data that an in-memory engine can hold, leaving space for its fragmentation and all other uses.
    /// </summary>
    public long DataBytes => BytesMax / 8 * 5;

    /// <summary>The size above which an in-memory engine keeps its unused space to a minimum.</summary>
    public long PackedStateBytes => Math.Clamp(QuotaBytes, BytesMax / 2, DataBytes);

    /// <summary>The size above which an in-memory engine must reclaim memory before more entries are applied.</summary>
    public long StateBytes =>
        (QuotaBytes < long.MaxValue ? Math.Clamp(QuotaBytes, BytesMax / 2, BytesMax) : BytesMax) + (BytesMax / 16);

    /// <summary>The size that an in-memory store may reach while a large delete is adding tombstones to it.</summary>
    public long DeletingStateBytes => BytesMax / 16 * 11;

    /// <summary>
    /// The memory that an in-memory engine uses, including fragmentation, when its data has reached the default storage
    /// quota.
    /// </summary>
    public long DefaultStateBytes => BytesMax / 16 * 9;

    /// <summary>The limit of one peer's send queue. Raft retransmits messages that do not fit.</summary>
    public int PeerBufferBytes => (int)Math.Max(Share(48, 32 * MiB), PeerGate.FrameBytesMax + (64 * 1024));

    /// <summary>The allowance for the program's own objects and buffer pools.</summary>
    public long ProgramBytes => Share(48, 128 * MiB);

    /// <summary>The limit for the recorded events that the dashboard shows.</summary>
    public int RecordingBytes => (int)Share(96, 16 * MiB);

    /// <summary>
    /// The limit for the rows of one response, and also for the responses of all commands in flight together.
    /// </summary>
    public long ResponseBytes => Math.Max(Share(12, 256 * MiB), Kv.KvMachine.ResultBytesMin);

    /// <summary>
    /// The limit for the result of applying one entry. It is larger than <see cref="ResponseBytes"/>, because the rows
    /// that a command returns may grow between the time the node accepts the command and the time it is applied.
    /// </summary>
    public long ResultBytes => ResponseBytes / 2 * 3;

    /// <summary>The limit for leases and their key lists, which are in memory with any engine.</summary>
    public long LeaseBytes => Math.Max(BytesMax / 4, MiB);

    /// <summary>
    /// The lease memory above which new leases are refused. It is below <c>LeaseBytes</c>, so that keys can still be
    /// attached to existing leases.
    /// </summary>
    public long LeaseGrantBytes => LeaseBytes / 4 * 3;

    /// <summary>
    /// The limit for client sessions and their cached results. The minimum fits 100,000 sessions with one small result
    /// each.
    /// </summary>
    public long SessionBytes => Math.Max(BytesMax / 8, 22 * MiB);

    /// <summary>
    /// The session memory above which idle sessions expire early and retryable commands with large results are refused.
    /// </summary>
    public long SessionPressureBytes => SessionBytes / 4 * 3;

    /// <summary>
    /// The limit for each of three uses: the buffer of recent watch events, the events not yet routed to watchers, and
    /// the total of all watchers' queues.
    /// </summary>
    public long WatchBytes => Share(128, WatchLimits.RecentBytesMax);

    /// <summary>
    /// Returns the memory that remains after subtracting the fixed-size queues and caches. Data, history, leases,
    /// sessions and clients share it. Commands that are not in a log yet, and their results, are counted in the
    /// clients' part.
    /// </summary>
    public long SharedBytes(int peers)
    {
        var replication = MessageBytes + UnappliedBytes + LogCacheBytes + ((long)Math.Max(0, peers) * PeerBufferBytes);
        var events = (4 * WatchBytes) + (WatchBytes / 4) + RecordingBytes;
        return BytesMax - ProgramBytes - replication - events;
    }

    /// <summary>
    /// Returns a copy of these limits with the storage quota that applies at the given cluster version.
    /// </summary>
    public MemoryShares At(int clusterVersion) =>
        ReducesQuota && QuotaBytes < long.MaxValue && clusterVersion >= Kv.ClusterVersion.Unattended
            ? this with { QuotaBytes = Math.Min(QuotaBytes, DataBytes) }
            : this;

    private long Share(int divisor, long ceiling) => Math.Min(BytesMax / divisor, ceiling);
}
