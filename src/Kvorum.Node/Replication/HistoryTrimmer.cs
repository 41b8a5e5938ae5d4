using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Compacts the oldest history when this node's quota, memory or disk would otherwise run out, or when its clients need
/// the memory, and beyond a <see cref="HistoryLimit"/>. Every member proposes compactions for its own limits, so the
/// member with the tightest limit determines how much history is kept. Used on the replica's thread.
/// </summary>
/// <remarks>
/// When the data exceeds 30/32 of the limit, it is trimmed to 29/32. Watchers and paginated reads may need recent
/// history, so recent history is dropped only when the data exceeds 31/32 of the limit, or when a write is waiting for
/// space (<see cref="TrimRequest"/>).
/// </remarks>
internal sealed class HistoryTrimmer(
    NodeOptions options, ReplicaLog log, ReplicaState state, ReplicaRequests requests, ReplicaDiagnostics diagnostics)
{
    private const int StepsPerLimit = 32;

    private static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(10);

    private readonly IEngine _engine = state.Machine.Engine;
    private readonly long _second = options.TicksOf(TimeSpan.FromSeconds(1));
    private readonly RevisionTimes _times = new(options.TicksOf(TimeSpan.FromSeconds(1)));
    private readonly DiskBudget _disk = new(options, state.Machine, log);
    private readonly HistoryLimit _limit = new(options, state);

    /// <summary>The pending query for the revision to compact at.</summary>
    private Task<long>? _found;

    /// <summary>
    /// <c>Revision</c> is the revision of the last proposed compaction; that proposal may have been lost. <c>Tick</c>
    /// is when the trimmer last proposed a compaction or asked the applier which revision to compact at.
    /// </summary>
    private (long Revision, long Tick) _last = (0, long.MinValue / 2);

    /// <summary>The size to which the data must shrink for a waiting write to fit.</summary>
    private long _wantedBytes = long.MaxValue;

    /// <summary>
    /// The tick until which the engine minimizes its unused memory, to make space for a waiting write.
    /// </summary>
    private long _packsUntil;

    /// <summary>The size of the data, and the revision, when live data last took half of the share.</summary>
    private (long Bytes, long Revision) _crowded = (0, -1);

    private long _nextShortageLog;
    private long _nextLimitLog;

    private long LiveBytes => state.Machine.BytesUsed - _engine.HistoryBytes;

    private long Share => options.TrimsHistory(state.Machine) ? options.MachineShareBytes : long.MaxValue;

    /// <summary>Returns the size limit for which trimming would reduce the data to the given number of bytes.</summary>
    public static long LimitThatKeeps(long bytes) => bytes / (StepsPerLimit - 3) * StepsPerLimit;

    /// <summary>
    /// Returns the revision to compact at in order to free the given bytes, or 0 if no compaction is needed. Runs on
    /// the applier's thread. Since the data was measured, the applier may have dropped rows for an earlier compaction.
    /// Those bytes are subtracted from the amount to free, so that no more history is dropped than necessary.
    /// </summary>
    /// <param name="measuredBytes">The size of the data from which <paramref name="bytesToFree"/> was computed.</param>
    public static long FindCompaction(KvMachine machine, long bytesToFree, long measuredBytes)
    {
        var freedBytes = Math.Max(0, measuredBytes - machine.BytesUsed);
        return freedBytes < bytesToFree ? machine.Engine.FindCompaction(bytesToFree - freedBytes) : 0;
    }

    public void OnTick(long now, RaftNode raft)
    {
        _wantedBytes = _found is null ? requests.Trim.Take() : _wantedBytes;
        _packsUntil = _wantedBytes < long.MaxValue ? now + _second : _packsUntil;
        var engineBytesMax = state.Memory.ForEngine(raft);
        if (state.Applier.IsShortOfMemory || now < _packsUntil || _engine.BytesUsed > engineBytesMax)
        {
            // Writers are waiting for memory, so wake the applier to retry the engine's maintenance. This polling is
            // needed because the engine is not notified when a reader releases a view and its memory can be freed.
            state.Worker.Wake();
        }

        RecordAge(now, raft);
        ApplyHistoryLimit(now, raft);
        var (limit, resource) = Limit(now, engineBytesMax);
        var step = limit / StepsPerLimit;
        var bytesUsed = state.Machine.BytesUsed;
        var shortfall = bytesUsed - _wantedBytes;
        var excess = Math.Max(bytesUsed - limit, Math.Max(0, shortfall) - (2 * step));
        if (excess <= -2 * step || raft.Leader is null || !options.TrimsHistory(state.Machine)
            || state.Machine.IsCorrupt)
        {
            _found = null;
            return;
        }

        var isUrgent = excess > -step || shortfall > 0;
        if (_found is { IsCompleted: true })
        {
            var found = _found.IsCompletedSuccessfully ? _found.Result : 0;
            _found = null;
            var revision = isUrgent ? found : Math.Min(found, OldEnough(now));
            if (Trim(now, revision) && IsLogDue(now, ref _nextShortageLog))
            {
                Log.TrimsHistory(diagnostics.Logger, revision, resource, limit);
            }
        }
        else if (_found is null && _engine.HistoryBytes > (excess > 0 || shortfall > 0 ? 0 : step / 4)
            && now - _last.Tick >= (isUrgent && _engine.CompactedRevision >= _last.Revision ? 1 : _second))
        {
            _last = (0, now);
            var query = new ApplierQuery<long>(machine => FindCompaction(machine, excess + (3 * step), bytesUsed));
            _found = query.Task;
            state.Applier.Ask(query);
            state.Worker.Wake();
        }
    }

    /// <summary>Applies the configured limit on history, and what the live data leaves of this node's share.</summary>
    private void ApplyHistoryLimit(long now, RaftNode raft)
    {
        var machine = state.Machine;
        var configured = options.LimitsHistory(machine) ? options.HistoryBytesMax : long.MaxValue;
        var shared = Share < long.MaxValue ? Math.Max(MemoryShares.HistoryBytesMin, Share - LiveBytes) : long.MaxValue;
        var bytesMax = raft.Leader is null || machine.IsCorrupt ? long.MaxValue : Math.Min(configured, shared);
        var revision = _limit.OnTick(now, bytesMax, bytesMax < long.MaxValue ? OldEnough(now) : 0);
        if (Trim(now, revision) && IsLogDue(now, ref _nextLimitLog))
        {
            var cause = bytesMax == configured ? "limit on history" : "share of the machine's memory";
            Log.LimitsHistory(diagnostics.Logger, revision, cause, bytesMax);
        }
    }

    private long OldEnough(long now) => _times.RevisionAt(now - options.TicksOf(options.RecentHistory));

    /// <summary>Proposes a compaction, unless the revision is compacted already.</summary>
    private bool Trim(long now, long revision)
    {
        if (revision <= _engine.CompactedRevision)
        {
            return false;
        }

        _last = (revision, now);
        var sender = StateMaintenance.SenderOf(state.Machine);
        requests.Proposals.Add(new Compact(revision) { IsTrim = true, Identity = sender });
        return true;
    }

    private bool IsLogDue(long now, ref long next)
    {
        var isDue = now >= next;
        next = isDue ? now + options.TicksOf(LogInterval) : next;
        return isDue;
    }

    /// <summary>
    /// Returns the limit on the data size, and the resource that imposes it (quota, memory or disk). Also updates the
    /// limit on how much unused space the engine may keep.
    /// </summary>
    /// <param name="engineBytesMax">
    /// The memory that is left for an in-memory engine after subtracting the clients' share.
    /// </param>
    private (long Bytes, string Resource) Limit(long now, long engineBytesMax)
    {
        var quota = options.QuotaOf(state.Machine);
        var disk = _disk.DataBytesMax(now);
        var shares = options.Memory;
        var memory = long.MaxValue;
        if (!_engine.KeepsRecords)
        {
            var besideClients = MemoryArbiter.WithoutWaste(engineBytesMax) + state.Machine.LeaseBytes;
            var alone = quota < long.MaxValue ? quota : shares.DataBytes;
            memory = Math.Min(Math.Min(alone, besideClients), LimitOfShare());
            memory = Math.Max(memory, LimitThatKeeps(state.Memory.KeptBytes));
        }

        var least = Math.Min(quota, Math.Min(memory, disk));
        var packedBytes = now < _packsUntil
            ? 0
            : Math.Clamp(engineBytesMax, 0, Math.Min(shares.PackedStateBytes, Share));
        _engine.LimitWaste(!_engine.KeepsRecords ? packedBytes : log.Space.IsFull ? 0 : least);
        return (least, least == quota ? "quota" : least == memory ? "memory" : "disk");
    }

    /// <summary>
    /// Returns the size from which this node's share of the machine is a shortage, which can drop even recent history.
    /// Where live data takes half of the share, that would fail scans and watches, so only
    /// <see cref="ApplyHistoryLimit"/> applies. Deleting that data is no shortage either, or it could not be undone.
    /// </summary>
    private long LimitOfShare()
    {
        if (LiveBytes >= Share / 2)
        {
            _crowded = (state.Machine.BytesUsed, _engine.Revision);
            return long.MaxValue;
        }

        return _engine.CompactedRevision <= _crowded.Revision ? Math.Max(Share, LimitThatKeeps(_crowded.Bytes)) : Share;
    }

    private void RecordAge(long now, RaftNode raft)
    {
        // Do not record the times of revisions while the log is replayed at startup, because those revisions were
        // originally written earlier.
        var oldest = Math.Max(1, _engine.CompactedRevision);
        if (_times.Samples > 0 || (raft.Leader is not null && _engine.Applied >= raft.LastEntry.Index)
            || now >= options.TicksOf(options.RecentHistory))
        {
            _times.Add(now, _engine.Revision, oldest);
        }

        diagnostics.Status.OldestRevisionAge = _times.TickOf(oldest, now) is { } tick
            ? TimeSpan.FromTicks((now - tick) * options.TickInterval.Ticks)
            : null;
    }
}
