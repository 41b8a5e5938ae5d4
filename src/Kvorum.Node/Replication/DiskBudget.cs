using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Divides the disk space available to this node, used or free, between its log and its data.</summary>
internal sealed class DiskBudget(NodeOptions options, KvMachine machine, ReplicaLog log)
{
    /// <summary>
    /// How many times the data size the in-memory engine may need on disk: one each for the old snapshot, the new
    /// snapshot, a snapshot being sent to a peer, and a log as large as the data.
    /// </summary>
    private const int CopiesMax = 4;

    /// <summary>
    /// How many times the data size an on-disk engine may need on disk. This covers the live files, obsolete data, the
    /// output of a file compaction, a safety reserve, and a snapshot for or from a peer.
    /// </summary>
    private const int EngineCopiesMax = 6;

    /// <summary>
    /// The log may use at most the total space divided by this number. History may always use at least the free space
    /// divided by this number.
    /// </summary>
    private const int ShareDivisor = 8;

    /// <summary>
    /// The number of segment files that the log may occupy in addition to its nominal size: the segment being written,
    /// the preallocated next segment, and the oldest segment, which is only partly truncated.
    /// </summary>
    private const int ExtraSegments = 3;

    private long _dataBytesMax = long.MaxValue;

    /// <summary>
    /// Non-null while the data size that the disk has room for stays below the current limit. <c>Since</c> is the tick
    /// at which this shortage began, and <c>Bytes</c> is the largest such size measured since then.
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
            && (engine.Applied.Value != _measuredIndex || engine.HistoryBytes > MemoryShares.HistoryBytesMin))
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
    /// Returns the new limit for the data size. The limit rises as soon as there is more disk space, but falls only
    /// after space has been short for <c>DiskShortageMin</c>. The delay matters because another program may need the
    /// space only briefly, whereas a lower limit permanently discards history on all members.
    /// </summary>
    private long Follow(long now, long allowed, long free)
    {
        // Do not lower the limit if discarding history could not free any disk space. Freeing space first requires
        // writing a file, which must fit on the disk: a snapshot of the remaining data or, with an on-disk engine, the
        // next output file of a file compaction.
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
        log.Space.IsLow = free < (2 * segment) + (engine.KeepsRecords ? 0 : machine.BytesUsed);
        var live = machine.BytesUsed - engine.HistoryBytes;
        var share = (space - logBytes - (ExtraSegments * segment))
            / (engine.KeepsRecords ? EngineCopiesMax : CopiesMax);

        // The in-memory engine deletes old files only after it has written a new snapshot, so the limit must leave
        // enough free space for the new snapshot.
        return Math.Max(
            engine.KeepsRecords || share <= free ? share : free / 2,
            HistoryTrimmer.LimitThatKeeps(live + Math.Max(MemoryShares.HistoryBytesMin, free / ShareDivisor)));
    }
}
