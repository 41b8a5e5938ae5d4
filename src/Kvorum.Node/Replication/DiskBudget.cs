namespace Kvorum.Node;

/// <summary>Divides the disk space that this node has or could take between its log and its data.</summary>
internal sealed class DiskBudget(ReplicaParts parts)
{
    /// <summary>Data is on disk in an old, a new and a sent snapshot, and in a log of that size.</summary>
    private const int CopiesMax = 4;

    /// <summary>With an engine on disk: its files, their waste, a merge, a reserve and a peer's snapshot.</summary>
    private const int EngineCopiesMax = 6;

    /// <summary>The log's largest part of the space, and history's smallest part of what is free.</summary>
    private const int ShareDivisor = 8;

    /// <summary>The segment in use, the next one, and the one in which the log starts.</summary>
    private const int ExtraSegments = 3;

    /// <summary>Dropping less history than this saves no disk.</summary>
    private const long HistoryBytesMin = 4 << 20;

    private long _dataBytesMax = long.MaxValue;
    private volatile bool _isMeasuring;
    private long _nextTick;
    private ulong _measuredIndex;

    /// <summary>As last measured: once a second while it can matter, on the snapshot worker's thread.</summary>
    public long DataBytesMax(long now)
    {
        var engine = parts.Machine.Engine;
        if (now >= _nextTick && !_isMeasuring && parts.Options.FreeDiskBytes is { } freeBytes
            && (engine.Applied.Value != _measuredIndex || engine.HistoryBytes > HistoryBytesMin))
        {
            (_nextTick, _measuredIndex) = (now + parts.Options.TicksOf(TimeSpan.FromSeconds(1)), engine.Applied.Value);
            _isMeasuring = true;
            parts.Snapshots.WithFileBytes(fileBytes =>
            {
                Volatile.Write(ref _dataBytesMax, freeBytes() is { } free ? Divide(free, fileBytes) : long.MaxValue);
                _isMeasuring = false;
            });
            parts.SnapshotsWorker.Wake();
        }

        return Volatile.Read(ref _dataBytesMax);
    }

    private long Divide(long free, long fileBytes)
    {
        var (engine, segment) = (parts.Machine.Engine, parts.Options.WalSegmentBytes);
        var space = free + fileBytes + (engine.KeepsRecords ? engine.BytesUsed : 0);
        var log = Math.Min(parts.Options.SnapshotLogBytes, Math.Max(segment, space / ShareDivisor));
        parts.Compactor.LimitLog(log);
        var live = parts.Machine.BytesUsed - engine.HistoryBytes;
        return Math.Max(
            (space - log - (ExtraSegments * segment)) / (engine.KeepsRecords ? EngineCopiesMax : CopiesMax),
            HistoryTrimmer.LimitThatKeeps(live + Math.Max(HistoryBytesMin, free / ShareDivisor)));
    }
}
