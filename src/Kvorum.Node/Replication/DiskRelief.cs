using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Frees the node's own files when its disk fills up: it drops the trailing log, takes a snapshot that replaces the
/// rest, and lets the engine reclaim deleted data. Writes normally trigger all this, but a full node accepts none. Used
/// on the replica's thread.
/// </summary>
internal sealed class DiskRelief(
    NodeOptions options, RaftNode raft, ReplicaLog log, ReplicaState state, Action<Input> step, Action requestSnapshot)
{
    private readonly IEngine _engine = state.Machine.Engine;
    private readonly EngineSpace _room = log.Space.Engine;
    private readonly long _period = options.TicksOf(TimeSpan.FromMilliseconds(100));
    private readonly long _second = options.TicksOf(TimeSpan.FromSeconds(1));
    private (SnapshotDescriptor? Descriptor, long Tick) _snapshot = (log.Snapshots.Newest, 0);

    /// <summary>The log's last entry at an earlier tick, and the bytes that had been appended until then.</summary>
    private (LogIndex Index, long Bytes) _appended = (raft.LastEntry.Index, 0);

    private long _measuredBytes;
    private (bool LacksSegment, bool IsEngineLow, bool IsEngineFull) _shortage;

    /// <summary>The entry that the next snapshot must cover, because the shortage grew when it was the last.</summary>
    private LogIndex? _wanted;

    /// <summary>The most data since the disk became full, or since the last snapshot was requested.</summary>
    private long _dataBytesMax;

    private long _nextSnapshot;
    private long _wasteSeconds;

    /// <summary>Records a snapshot that was taken or installed.</summary>
    public void OnSnapshot(long now, SnapshotDescriptor snapshot)
    {
        if (!(snapshot.LastIncluded.Index < _snapshot.Descriptor?.LastIncluded.Index))
        {
            _snapshot = (snapshot, now);
        }
    }

    public void OnTick(long now)
    {
        if (HasApplied(_appended.Index))
        {
            _room.AppliedBytes = _appended.Bytes;
            _appended = (raft.LastEntry.Index, _room.AppendedBytes);
        }

        if (now % _period == 0)
        {
            MeasureEngine();
            DropTrailingEntries(now);
            ReplaceLog(now);
        }

        if (now % _second == 0 && _engine.KeepsRecords)
        {
            ReclaimWaste();
        }
    }

    private bool HasApplied(LogIndex index) => raft.AppliedIndex >= LogIndex.Min(index, raft.LastEntry.Index);

    private void MeasureEngine()
    {
        if (_engine.KeepsRecords && (_measuredBytes != _room.AppendedBytes || _room.IsFull))
        {
            _measuredBytes = _room.AppliedBytes;
            log.Snapshots.MeasureEngine();
            log.SnapshotsWorker.Wake();
        }
    }

    /// <summary>
    /// Truncates the log at the newest snapshot. An archive may still read those entries, so with one they stay until
    /// the disk is full, and for at least <see cref="NodeOptions.LogCutDelay"/>.
    /// </summary>
    private void DropTrailingEntries(long now)
    {
        var isDue = options.LogCutDelay == TimeSpan.Zero
            ? log.Space.IsFull || log.Space.IsLow || _room.IsLow
            : log.Space.IsFull && now - _snapshot.Tick >= options.TicksOf(options.LogCutDelay);
        var start = raft.LogStart;
        if (isDue && _snapshot.Descriptor is { } snapshot && snapshot.LastIncluded.Index > start.Index)
        {
            step(new SnapshotTaken(snapshot) { DropsTrailingEntries = true });
            if (raft.LogStart != start)
            {
                log.Truncate(raft.LogStart, isUrgent: true);
            }
        }
    }

    /// <summary>Takes a snapshot each time the shortage grows, and each time the data shrinks by an eighth.</summary>
    private void ReplaceLog(long now)
    {
        var before = _shortage;
        _shortage = (log.Space.LacksSegment, _room.IsLow, _room.IsFull);
        if (_shortage == default)
        {
            _wanted = null;
            _dataBytesMax = 0;
            return;
        }

        if ((_shortage.LacksSegment && !before.LacksSegment) || (_shortage.IsEngineLow && !before.IsEngineLow)
            || (_shortage.IsEngineFull && !before.IsEngineFull))
        {
            _wanted = raft.LastEntry.Index;
        }

        var dataBytes = state.Machine.BytesUsed;
        _dataBytesMax = Math.Max(_dataBytesMax, dataBytes);
        var isSmaller = log.Space.IsFull && dataBytes < _dataBytesMax / 8 * 7;
        var isDue = isSmaller || (_wanted is { } wanted && HasApplied(wanted));

        // A snapshot flushes the engine, which may then start a merge.
        if (isDue && now >= _nextSnapshot && !_room.IsExhausted
            && raft.AppliedIndex > (_snapshot.Descriptor?.LastIncluded.Index ?? LogIndex.Zero)
            && log.Compactor.TryBegin(isSmaller))
        {
            _wanted = null;
            _dataBytesMax = dataBytes;
            _nextSnapshot = now + _second;
            requestSnapshot();
        }
    }

    private void ReclaimWaste()
    {
        // The engine reclaims dropped history itself, but not what a reader has kept, or a snapshot has replaced. A
        // reader may still keep it, so try only in the 1st, 2nd, 4th, 8th... second.
        _wasteSeconds = log.Space.IsFull && _engine.DataBytes < _engine.BytesUsed / 2 ? _wasteSeconds + 1 : 0;
        if (long.IsPow2(_wasteSeconds))
        {
            _engine.RequestShrink();
        }

        if (log.Space.IsFull)
        {
            state.Worker.Wake();
        }
    }
}
