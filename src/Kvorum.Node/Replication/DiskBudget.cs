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
    /// The log may use at most the total space divided by this number. History may always use at least the free space
    /// divided by this number.
    /// </summary>
    private const int ShareDivisor = 8;

    /// <summary>
    /// The segments beyond the log's nominal size: the current one, the preallocated one, and the partly truncated
    /// oldest one.
    /// </summary>
    private const int ExtraSegments = 3;

    private long _dataBytesMax = long.MaxValue;

    /// <summary>
    /// Set while the measured allowance stays below the current limit. It holds the tick at which that began and the
    /// highest allowance measured since.
    /// </summary>
    private (long Since, long Bytes)? _shortage;

    private volatile bool _isMeasuring;
    private long _nextTick;
    private ulong _measuredIndex;

    /// <summary>
    /// Returns the last computed limit for the data size. The snapshot worker recomputes it once a second, as long as
    /// entries are being applied or there is history that could be dropped.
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
        // Do not lower the limit if trimming could free no space. It frees space only if the disk can hold a snapshot
        // of the remaining data or, for an on-disk engine, the next file of a merge.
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

        // With the memory engine, old files are deleted only after a new snapshot is written, so that snapshot must fit
        // in the free space.
        return Math.Max(
            engine.KeepsRecords || share <= free ? share : free / 2,
            HistoryTrimmer.LimitThatKeeps(live + Math.Max(MemoryArbiter.HistoryBytesMin, free / ShareDivisor)));
    }
}
