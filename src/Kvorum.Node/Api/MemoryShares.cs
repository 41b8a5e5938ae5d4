namespace Kvorum.Node;

/// <summary>
/// The byte limits of a node's queues and caches, as shares of its memory limit. Each has a ceiling above which more
/// memory gains nothing, and each queue takes one item of any size while it is empty.
/// </summary>
internal readonly record struct MemoryShares(long BytesMax, long QuotaBytes, bool ReducesQuota = false)
{
    private const long MiB = 1024 * 1024;

    /// <summary>Commands that are not in a log yet.</summary>
    public long ProposalBytes => Math.Max(BytesMax / 16, 2 * Kv.KvLimits.CommandBytesMax);

    /// <summary>Commands proposed as one batch, and commands sent to the leader that it has not answered.</summary>
    public long BatchBytes => Math.Max(InflightBytes / 2, MiB);

    /// <summary>Messages from peers that the replica has not read yet.</summary>
    public long MessageBytes => Math.Max(Share(32, 128 * MiB), 2 * PeerGate.FrameBytesMax);

    /// <summary>Log entries that are not yet both durable and applied.</summary>
    public long UnappliedBytes => Share(24, 64 * MiB);

    /// <summary>Applied log entries, cached for peers that lag a little.</summary>
    public long LogCacheBytes => Share(128, 24 * MiB);

    /// <summary>Entries sent to one peer and not acknowledged yet.</summary>
    public int InflightBytes => (int)Share(96, 16 * MiB);

    /// <summary>The log on disk before the newest snapshot; every start reads it.</summary>
    public long TrailingLogBytes => Share(4, 256 * MiB);

    /// <summary>Entries held while a damaged log is repaired.</summary>
    public long RepairBytes => Math.Max(BytesMax / 16, 4 * MiB);

    /// <summary>A state up to this size stays readable while a snapshot is loaded beside it.</summary>
    public long ReplacedStateBytes => BytesMax / 8;

    /// <summary>The most data that an engine in memory can hold beside its waste and everything else.</summary>
    public long DataBytes => BytesMax / 8 * 5;

    /// <summary>Above this, an engine in memory keeps its waste small.</summary>
    public long PackedStateBytes => Math.Clamp(QuotaBytes, BytesMax / 2, DataBytes);

    /// <summary>Above this, an engine in memory gives back what it can before more entries are applied.</summary>
    public long StateBytes =>
        (QuotaBytes < long.MaxValue ? Math.Clamp(QuotaBytes, BytesMax / 2, BytesMax) : BytesMax) + (BytesMax / 16);

    /// <summary>What a state in memory may grow to by the tombstones of a large delete.</summary>
    public long DeletingStateBytes => BytesMax / 16 * 11;

    /// <summary>A state in memory at the default quota, with its waste.</summary>
    public long DefaultStateBytes => BytesMax / 16 * 9;

    /// <summary>Frames that wait for one peer. Raft sends again what does not fit.</summary>
    public int PeerBufferBytes => (int)Math.Max(Share(48, 32 * MiB), PeerGate.FrameBytesMax + (64 * 1024));

    /// <summary>The program's own objects and its pools of buffers.</summary>
    public long ProgramBytes => Share(48, 128 * MiB);

    /// <summary>The events that the dashboard shows.</summary>
    public int RecordingBytes => (int)Share(96, 16 * MiB);

    /// <summary>The rows of one response, and of the responses to all commands in flight.</summary>
    public long ResponseBytes => Math.Max(Share(12, 256 * MiB), Kv.KvMachine.ResultBytesMin);

    /// <summary>The result of an entry: its rows may have grown since the command was admitted.</summary>
    public long ResultBytes => ResponseBytes / 2 * 3;

    /// <summary>Leases and their lists of keys, which are in memory with any engine.</summary>
    public long LeaseBytes => Math.Max(BytesMax / 4, MiB);

    /// <summary>Grants end first, so that the leases granted can still get keys.</summary>
    public long LeaseGrantBytes => LeaseBytes / 4 * 3;

    /// <summary>Client sessions with their results. The floor holds 100,000 with one small result each.</summary>
    public long SessionBytes => Math.Max(BytesMax / 8, 22 * MiB);

    /// <summary>Above this, idle sessions expire early and large results are not taken.</summary>
    public long SessionPressureBytes => SessionBytes / 4 * 3;

    /// <summary>Recent watch events; likewise those not matched yet, and the queues of all watchers.</summary>
    public long WatchBytes => Share(128, WatchLimits.RecentBytesMax);

    /// <summary>
    /// What the fixed queues and caches leave to data, leases, sessions, clients and history. Commands that are not in
    /// a log yet, and their results, count as requests of clients.
    /// </summary>
    public long SharedBytes(int peers)
    {
        var replication = MessageBytes + UnappliedBytes + LogCacheBytes + ((long)Math.Max(0, peers) * PeerBufferBytes);
        var events = (4 * WatchBytes) + (WatchBytes / 4) + RecordingBytes;
        return BytesMax - ProgramBytes - replication - events;
    }

    /// <summary>With the quota that is in force at a cluster version.</summary>
    public MemoryShares At(int clusterVersion) =>
        ReducesQuota && QuotaBytes < long.MaxValue && clusterVersion >= Kv.ClusterVersion.Unattended
            ? this with { QuotaBytes = Math.Min(QuotaBytes, DataBytes) }
            : this;

    private long Share(int divisor, long ceiling) => Math.Min(BytesMax / divisor, ceiling);
}
