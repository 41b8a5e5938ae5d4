using Kvorum.Raft;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>The measurements that <see cref="ImpairmentDetector"/> evaluates in each tick.</summary>
/// <param name="SyncAge">How long the sync in progress has taken; zero for none.</param>
/// <param name="IsAlone">There is no other member that clients could use.</param>
internal readonly record struct Vitals(
    LogIndex Last, LogIndex Durable, LogIndex Commit, LogIndex Applied, TimeSpan SyncAge, bool IsDiskFull,
    bool HasLeader, bool IsLeader, bool IsAlone);

/// <summary>
/// Decides whether this node is impaired: its disk is full or hung, or it lags far behind the leader. Also decides
/// whether the node should refuse requests, so that clients fail over. Durations are measured in ticks, which do not
/// advance while the process is paused, so a pause alone does not make the node impaired. Only the replica's thread
/// updates the detector; any thread may read its results.
/// </summary>
internal sealed class ImpairmentDetector(NodeOptions options, ILogger logger)
{
    /// <summary>The minimum interval between warnings, as a multiple of <see cref="LimitTicks"/>.</summary>
    private const int WarningPauseLimits = 2;

    private readonly Backlog _unapplied = new();
    private readonly Backlog _unreached = new();
    private volatile Impairment _impairment;
    private volatile bool _isRefusing;
    private volatile bool _isRefusingWrites;
    private volatile bool _isLagging;
    private long _patienceTicks;
    private Impairment _logged;
    private LogIndex _leaderCommit;
    private long _now;
    private long _since;
    private long _largeEntryAt = long.MinValue / 2;
    private long _warnedAt = long.MinValue / 2;

    /// <summary>
    /// The number of ticks during which a leader was known. Lag is measured on this clock, since a node cannot catch up
    /// without a leader.
    /// </summary>
    private long _ledTicks;
    private long _syncTicks;
    private long _lastSyncTicks;
    private long _applyTicks;
    private long _behindTicks;

    /// <summary>
    /// How many ticks work may stay pending before the node counts as impaired. The default is five election timeouts,
    /// but at least 5 s.
    /// </summary>
    public long LimitTicks { get; } = options.ImpairedAfter is { } after
        ? after.Ticks / options.TickInterval.Ticks
        : Math.Max(TimeSpan.FromSeconds(5).Ticks / options.TickInterval.Ticks, 5L * options.ElectionTicks);

    public Impairment Impairment => _impairment;

    /// <summary>Whether a leader has sent more than heartbeats. Only the replica's thread may read it.</summary>
    public bool KnowsLeaderCommit { get; private set; }

    /// <inheritdoc cref="NodeStatus.IsRefusing"/>
    public bool IsRefusing => _isRefusing;

    /// <summary>
    /// Whether this follower is far enough behind that it would respond late to a lease renewal. The threshold for this
    /// is much lower than the threshold for reporting an <c>Impairment</c>.
    /// </summary>
    public bool IsLagging => _isLagging;

    /// <summary>
    /// While the node is refusing requests, a request whose timeout is longer than this many ticks is allowed to wait
    /// instead, because the node may catch up in time. If the disk is full or hung, the value is effectively infinite,
    /// so that no request is exempt.
    /// </summary>
    public long PatienceTicks => Volatile.Read(ref _patienceTicks);

    /// <param name="isWrite">
    /// Whether the request is a write. An up-to-date follower with a full disk can serve reads, but could not apply a
    /// new write.
    /// </param>
    /// <returns>The exception to fail the request with, or null if it may proceed.</returns>
    public NodeImpairedException? Refusal(bool isWrite, long timeoutTicks) =>
        (isWrite ? _isRefusingWrites : _isRefusing) && timeoutTicks <= PatienceTicks
        && _impairment is not Impairment.None and var impairment
            ? new NodeImpairedException(impairment)
            : null;

    /// <summary>
    /// Records the leader's commit index from a received message, and the time at which a large entry arrives.
    /// Heartbeats are ignored, because the leader caps their commit index at the last entry that this node is known to
    /// have.
    /// </summary>
    public void OnReceived(Message message)
    {
        _leaderCommit = LogIndex.Max(_leaderCommit, message switch
        {
            AppendEntries append => append.Commit,
            ReadIndexReply { Accepted: true } reply => reply.Index,
            InstallSnapshot install => install.Snapshot.LastIncluded.Index,
            _ => LogIndex.Zero,
        });
        KnowsLeaderCommit |= message is AppendEntries or ReadIndexReply { Accepted: true } or InstallSnapshot;
        foreach (ref readonly var entry in message is AppendEntries sent ? sent.Entries.Span : default)
        {
            _largeEntryAt = entry.Payload.Length >= LinkWindow.BytesMin ? _now : _largeEntryAt;
        }
    }

    /// <returns>Whether the impairment or the decision to refuse requests changed.</returns>
    public bool Tick(long now, in Vitals vitals)
    {
        var before = (_impairment, _isRefusing, _isRefusingWrites);
        Measure(now, vitals);
        _since = _impairment is Impairment.None ? now : _since;
        _impairment = Diagnose(vitals);

        // Refuse requests only if another member could serve them better. If this node is the leader and its disk is
        // full or hung, no other member can. If this node is a follower with such a disk, other members can do better
        // only once entries are committed that this node has not been able to store.
        _isRefusing = !vitals.IsAlone && _impairment switch
        {
            Impairment.None => false,
            Impairment.ApplyStalled => true,
            _ when vitals.IsLeader => false,
            Impairment.DiskFull => _isRefusing || _leaderCommit > vitals.Last,
            Impairment.DiskHung => _isRefusing || _leaderCommit > vitals.Durable,
            _ => true,
        };
        _isRefusingWrites = _isRefusing || (_impairment is Impairment.DiskFull && !vitals.IsLeader && !vitals.IsAlone);
        var lagTicks = Math.Max(_applyTicks, _behindTicks);

        // Also treat the node as lagging for one election timeout after it has received a large entry. More large
        // entries may be on their way, and a lease renewal would have to wait behind all of them.
        _isLagging = !vitals.IsLeader && (_isRefusingWrites || lagTicks >= options.ElectionTicks / 2
            || now - _largeEntryAt < options.ElectionTicks);
        var isDisk = _impairment is Impairment.DiskFull or Impairment.DiskHung;
        Volatile.Write(ref _patienceTicks, isDisk ? long.MaxValue / 4 : 2 * Math.Max(LimitTicks, lagTicks));
        Report();
        return before != (_impairment, _isRefusing, _isRefusingWrites);
    }

    public NodeStatus Describe(NodeStatus status) => status with
    {
        Impairment = _impairment,
        ImpairmentAge = _impairment is Impairment.None ? TimeSpan.Zero : TimeOf(_now - _since),
        IsRefusing = _isRefusing,
        SyncAge = TimeOf(_syncTicks),
        ApplyAge = TimeOf(_applyTicks),
        BehindAge = TimeOf(_behindTicks),
    };

    private TimeSpan TimeOf(long ticks) => TimeSpan.FromTicks(ticks * options.TickInterval.Ticks);

    private void Measure(long now, in Vitals vitals)
    {
        _now = now;
        _ledTicks += vitals.HasLeader ? 1 : 0;
        var syncTicks = Math.Min(_syncTicks + 1, vitals.SyncAge.Ticks / options.TickInterval.Ticks);
        _lastSyncTicks = vitals.SyncAge == TimeSpan.Zero ? 0 : syncTicks < _syncTicks ? _syncTicks : _lastSyncTicks;
        _syncTicks = syncTicks;
        _applyTicks = _unapplied.Age(now, vitals.Commit, vitals.Applied);
        _behindTicks = _unreached.Age(_ledTicks, _leaderCommit, vitals.Applied);
    }

    /// <summary>
    /// Determines the current impairment. The threshold for ending an impairment is lower than the threshold for
    /// starting it (hysteresis), so that the state does not flap.
    /// </summary>
    private Impairment Diagnose(in Vitals vitals)
    {
        var isHung = _impairment is Impairment.DiskHung
            ? Math.Max(_syncTicks, _lastSyncTicks) >= LimitTicks / 2
            : _syncTicks >= LimitTicks;
        var lagTicksMax = _impairment is Impairment.None ? LimitTicks : LimitTicks / 4;
        var applyTicksMax = _impairment is Impairment.ApplyStalled ? lagTicksMax : LimitTicks;
        return vitals.IsDiskFull ? Impairment.DiskFull
            : isHung ? Impairment.DiskHung
            : _applyTicks >= applyTicksMax ? Impairment.ApplyStalled
            : _behindTicks >= lagTicksMax ? Impairment.FarBehind
            : Impairment.None;
    }

    private void Report()
    {
        if (_impairment == _logged)
        {
            return;
        }

        if (_impairment is Impairment.None)
        {
            Log.ImpairmentEnded(logger, (long)TimeOf(_now - _since).TotalSeconds);
            _logged = Impairment.None;
        }
        else if (_now - _warnedAt >= WarningPauseLimits * LimitTicks)
        {
            Log.Impaired(logger, NodeImpairedException.CauseOf(_impairment), AdviceFor(_impairment));
            _logged = _impairment;
            _warnedAt = _now;
        }
    }

    private static string AdviceFor(Impairment impairment) => impairment switch
    {
        Impairment.DiskFull => "Free space on its volume, or delete keys and compact; no restart is needed.",
        Impairment.DiskHung => "Check the device and the kernel log, or replace the member.",
        Impairment.FarBehind => "If it does not catch up, check its link to the leader and its disk.",
        _ => "If it does not catch up, check its CPU, memory and disk.",
    };
}
