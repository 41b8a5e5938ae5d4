using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>The memory limit and the default quota by which a node sizes its state.</summary>
/// <param name="AllowedBytes">The limit that the host asked for.</param>
internal sealed record MemorySize(long AllowedBytes, long BytesMax, long DefaultQuotaBytes)
{
    public static MemorySize Of(long allowedBytes) => new(allowedBytes, allowedBytes, allowedBytes / 2);
}

/// <summary>
/// Sizes a node's state for the memory that its host allows, but never below what its live data needs. That need is
/// known only when the node has replayed its log and caught up. So the size follows the data until then, and again
/// after each change of the allowance. Queues and caches keep the size that they had at the start.
/// </summary>
/// <param name="ceilingBytes">The most that the node may take, however large its data is.</param>
internal sealed class MemorySizing(long allowedBytes, long ceilingBytes, bool hasDefaultQuota)
{
    private volatile MemorySize _size = MemorySize.Of(allowedBytes);
    private long _allowedBytes = allowedBytes;
    private long _heapBytes = allowedBytes;
    private volatile bool _isSettled;

    /// <summary>The last entry when the node became warm.</summary>
    private LogIndex? _end;

    /// <summary>Called often while state is loaded without a replica, so that the host can enlarge the heap.</summary>
    public Action Loading { get; init; } = static () => { };

    /// <summary>Called with <see cref="HeapBytes"/> when that grows, before more entries are applied.</summary>
    public Action<long> Growing { get; init; } = static _ => { };

    /// <summary>The memory that the host allows. Thread-safe.</summary>
    public long AllowedBytes
    {
        get => Volatile.Read(ref _allowedBytes);
        set => Volatile.Write(ref _allowedBytes, value);
    }

    /// <summary>Thread-safe.</summary>
    public MemorySize Size => _size;

    /// <summary>Whether the node has caught up since its start, so that its size is fixed. Thread-safe.</summary>
    public bool IsSettled => _isSettled;

    /// <summary>
    /// The heap that the node needs now. It exceeds the size while history that does not fit is being dropped.
    /// Thread-safe.
    /// </summary>
    public long HeapBytes => Volatile.Read(ref _heapBytes);

    /// <summary>Returns the size for a state.</summary>
    /// <param name="keptBytes">The data in memory that the node may not drop.</param>
    /// <param name="isFull">
    /// Whether the node has raised NOSPACE. It then gets no room to grow, or each restart would raise its quota.
    /// </param>
    public static MemorySize Fit(long allowedBytes, long ceilingBytes, long keptBytes, long leaseBytes, bool isFull)
    {
        var quota = isFull ? keptBytes : (keptBytes / 8 * 9) + MemoryShares.HistoryBytesMin;

        // The inverses of MemoryShares.DataBytes and, with the same room to grow, of LeaseGrantBytes.
        var bytes = Math.Max((quota + 4) / 5 * 8, leaseBytes * 6);
        return new(
            allowedBytes, Math.Clamp(bytes, allowedBytes, ceilingBytes),
            Math.Clamp(quota, allowedBytes / 2, ceilingBytes / 2));
    }

    /// <summary>Returns the given shares at the current size.</summary>
    public MemoryShares Apply(MemoryShares shares)
    {
        var size = _size;
        return shares with
        {
            BytesMax = size.BytesMax,
            QuotaBytes = hasDefaultQuota ? size.DefaultQuotaBytes : shares.QuotaBytes,
        };
    }

    /// <summary>Updates the size. Call it on the replica's thread, before Raft hands out entries to apply.</summary>
    public void Follow(NodeOptions options, KvMachine machine, RaftNode raft, bool isWarm)
    {
        var engine = machine.Engine;
        var allowed = AllowedBytes;
        if (!_isSettled || allowed != _size.AllowedBytes)
        {
            var droppable = options.TrimsHistory(machine) ? engine.HistoryBytes : 0;
            var isFull = machine.Alarms.Contains(new Alarm(options.Node, AlarmKind.SpaceExceeded));
            var kept = engine.KeepsRecords ? 0 : machine.BytesUsed - droppable;
            _size = Fit(allowed, ceilingBytes, kept, machine.LeaseBytes, isFull);
            _end ??= isWarm ? raft.LastEntry.Index : null;
            _isSettled |= _end is { } end && raft.AppliedIndex >= LogIndex.Min(end, raft.LastEntry.Index);
        }

        var held = (engine.KeepsRecords ? 0 : engine.BytesUsed) + machine.LeaseBytes + machine.SessionBytes;
        var heap = Math.Clamp(held / 3 * 4, _size.BytesMax, ceilingBytes);
        if (Interlocked.Exchange(ref _heapBytes, heap) < heap)
        {
            Growing(heap);
        }
    }
}
