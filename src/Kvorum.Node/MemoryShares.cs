namespace Kvorum.Node;

/// <summary>
/// The byte limits of a node's queues and caches, as shares of its memory limit. Each has a ceiling above which more
/// memory gains nothing, and each queue takes one item of any size while it is empty.
/// </summary>
internal readonly record struct MemoryShares(long BytesMax)
{
    private const long MiB = 1024 * 1024;

    /// <summary>Commands that are not in a log yet.</summary>
    public long ProposalBytes => Math.Max(BytesMax / 16, 2 * Kv.KvLimits.CommandBytesMax);

    /// <summary>Commands proposed as one batch, and commands sent to the leader that it has not answered.</summary>
    public long BatchBytes => Math.Max(InflightBytes / 2, MiB);

    /// <summary>Messages from peers that the replica has not read yet.</summary>
    public long MessageBytes => Math.Max(Share(16, 128 * MiB), 2 * PeerGate.FrameBytesMax);

    /// <summary>Log entries that are not yet both durable and applied.</summary>
    public long UnappliedBytes => Share(12, 64 * MiB);

    /// <summary>Applied log entries, cached for peers that lag a little.</summary>
    public long LogCacheBytes => Share(128, 8 * MiB);

    /// <summary>Entries sent to one peer and not acknowledged yet.</summary>
    public int InflightBytes => (int)Share(96, 16 * MiB);

    /// <summary>The log on disk before the newest snapshot; every start reads it.</summary>
    public long TrailingLogBytes => Share(4, 256 * MiB);

    /// <summary>Entries held while a damaged log is repaired.</summary>
    public long RepairBytes => Math.Max(BytesMax / 16, 4 * MiB);

    /// <summary>A state up to this size stays readable while a snapshot is loaded beside it.</summary>
    public long ReplacedStateBytes => BytesMax / 8;

    /// <summary>Above this, an engine in memory gives back what it can before more entries are applied.</summary>
    public long StateBytes => BytesMax / 16 * 9;

    private long Share(int divisor, long ceiling) => Math.Min(BytesMax / divisor, ceiling);
}
