using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Divides the disk space that this node has or could take between its log and its data.</summary>
internal sealed class DiskBudget(NodeOptions options, KvMachine machine, ReplicaLog log)
{
    /// <summary>Data is on disk in an old, a new and a sent snapshot, and in a log of that size.</summary>
    private const int CopiesMax = 4;

    /// <summary>With an engine on disk: its files, their waste, a merge, a reserve and a peer's snapshot.</summary>
    private const int EngineCopiesMax = 6;

    /// <summary>The log's largest part of the space, and history's smallest part of what is free.</summary>
    private const int ShareDivisor = 8;

    /// <summary>The segment in use, the next one, and the one in which the log starts.</summary>
    private const int ExtraSegments = 3;

    private long _dataBytesMax = long.MaxValue;

    /// <summary>Since when each measurement has allowed less data than the limit, and the most that one did.</summary>
    private (long Since, long Bytes)? _shortage;

    private volatile bool _isMeasuring;
    private long _nextTick;
    private ulong _measuredIndex;

    /// <summary>As last measured: once a second while it can matter, on the snapshot worker's thread.</summary>
    public long DataBytesMax(long now)
    {
        var engine = machine.Engine;
        if (now >= _nextTick && !_isMeasuring && options.FreeDiskBytes is { } freeBytes
            && (engine.Applied.Value != _measuredIndex || engine.HistoryBytes > SharedMemory.HistoryBytesMin))
        {
            (_nextTick, _measuredIndex) = (now + options.TicksOf(TimeSpan.FromSeconds(1)), engine.Applied.Value);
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
    /// The next limit. Another program may need the disk only briefly, while dropped history is gone on all members. So
    /// the limit rises at once, but falls only after a lasting shortage.
    /// </summary>
    private long Follow(long now, long allowed, long free)
    {
        // Nothing is freed before a snapshot of the remaining data fits, or a merge's next file.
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
        var (engine, segment) = (machine.Engine, options.WalSegmentBytes);
        var space = free + fileBytes + (engine.KeepsRecords ? engine.BytesUsed : 0);
        var logBytes = Math.Min(options.SnapshotLogBytes, Math.Max(segment, space / ShareDivisor));
        log.Compactor.LimitLog(logBytes);
        var live = machine.BytesUsed - engine.HistoryBytes;
        var share = (space - logBytes - (ExtraSegments * segment))
            / (engine.KeepsRecords ? EngineCopiesMax : CopiesMax);

        // The snapshot that frees the old files must fit beside them.
        return Math.Max(
            engine.KeepsRecords || share <= free ? share : free / 2,
            HistoryTrimmer.LimitThatKeeps(live + Math.Max(SharedMemory.HistoryBytesMin, free / ShareDivisor)));
    }
}
