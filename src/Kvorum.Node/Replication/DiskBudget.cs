using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Divides the disk space available to this node, used or free, between its log and its data.</summary>
internal sealed class DiskBudget(NodeOptions options, KvMachine machine, ReplicaLog log)
{
    /// <summary>
    /// The copies of the data on disk with the memory engine: an old snapshot, a new one, one being sent, and a log of
    /// equal size.
    /// </summary>
    private const int CopiesMax = 4;

    /// <summary>
    /// The multiple of the data size that an on-disk engine needs, for its files, obsolete data, a merge, a reserve and
    /// a peer's snapshot.
    /// </summary>
    private const int EngineCopiesMax = 6;

    /// <summary>
    /// The divisor for the log's maximum share of the total space, and for history's minimum share of the free space.
    /// </summary>
    private const int ShareDivisor = 8;

    /// <summary>
    /// The segments beyond the log's nominal size: the current one, the preallocated one, and the partly truncated
    /// oldest one.
    /// </summary>
    private const int ExtraSegments = 3;

    private long _dataBytesMax = long.MaxValue;

    /// <summary>
    /// While measurements stay below the limit: the tick at which that began, and the highest of them.
    /// </summary>
    private (long Since, long Bytes)? _shortage;

    private volatile bool _isMeasuring;
    private long _nextTick;
    private ulong _measuredIndex;

    /// <summary>
    /// Returns the last computed limit for the data size. While it can matter, the snapshot worker recomputes it once a
    /// second.
    /// </summary>
    public long DataBytesMax(long now)
    {
        var engine = machine.Engine;
        if (now >= _nextTick && !_isMeasuring && options.FreeDiskBytes is { } freeBytes
            && (engine.Applied.Value != _measuredIndex || engine.HistoryBytes > MemoryArbiter.HistoryBytesMin))
        {
            _nextTick = now + options.TicksOf(TimeSpan.FromSeconds(1));
            _measuredIndex = engine.Applied.Value;
            _isMeasuring = true;
            log.Snapshots.WithFileBytes(fileBytes =>
            {
                var limit = freeBytes() is { } free ? Follow(now, Divide(free, fileBytes), free) : long.MaxValue;
                Volatile.Write(ref _dataBytesMax, limit);
                _isMeasuring = false;
            });
            log.SnapshotsWorker.Wake();
        }

        return Volatile.Read(ref _dataBytesMax);
    }

    /// <summary>
    /// Returns the next limit, which rises immediately but falls only after a lasting shortage. Another program may
    /// need the disk only briefly, whereas dropped history is lost on all members.
    /// </summary>
    private long Follow(long now, long allowed, long free)
    {
        // Trimming frees no space unless a snapshot of the remaining data, or a merge's next file, fits on the disk.
        var needed = machine.Engine.KeepsRecords ? options.WalSegmentBytes : allowed;
        if (allowed >= _dataBytesMax || needed > free)
        {
            _shortage = allowed >= _dataBytesMax ? null : _shortage;
            return Math.Max(allowed, _dataBytesMax);
        }

        if (_dataBytesMax == long.MaxValue)
        {
            return Math.Max(allowed, HistoryTrimmer.LimitThatKeeps(machine.BytesUsed));
        }

        var (since, most) = _shortage ?? (now, allowed);
        most = Math.Max(most, allowed);
        var hasLasted = now - since >= options.TicksOf(options.DiskShortageMin);
        _shortage = hasLasted ? null : (since, most);
        return hasLasted ? most : _dataBytesMax;
    }

    private long Divide(long free, long fileBytes)
    {
        var engine = machine.Engine;
        var segment = options.WalSegmentBytes;
        var space = free + fileBytes + (engine.KeepsRecords ? engine.BytesUsed : 0);
        var logBytes = Math.Min(options.SnapshotLogBytes, Math.Max(segment, space / ShareDivisor));
        log.Compactor.LimitLog(logBytes);
        var live = machine.BytesUsed - engine.HistoryBytes;
        var share = (space - logBytes - (ExtraSegments * segment))
            / (engine.KeepsRecords ? EngineCopiesMax : CopiesMax);

        // The snapshot that frees the old files must fit beside them.
        return Math.Max(
            engine.KeepsRecords || share <= free ? share : free / 2,
            HistoryTrimmer.LimitThatKeeps(live + Math.Max(MemoryArbiter.HistoryBytesMin, free / ShareDivisor)));
    }
}
