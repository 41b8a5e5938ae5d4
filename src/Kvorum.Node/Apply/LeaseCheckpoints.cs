using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Decides when to write a lease's remaining time to the log (a checkpoint), so that a restart does not reset its TTL.
/// A checkpoint is due one interval after the lease's last renewal or checkpoint. Every node tracks the leases, but
/// only the leader proposes checkpoints.
/// </summary>
/// <remarks>
/// A lease that is shorter than the interval, or renewed within it, needs no checkpoint. For a lease that was not
/// renewed since this node started, the interval starts short and then doubles. Otherwise a node that restarts more
/// often than the interval would keep the lease alive forever.
/// </remarks>
internal sealed class LeaseCheckpoints(long ticksPerSecond, long intervalTicks, LeaseExpiryTracker clock)
{
    private const int RecoveredIntervalSecondsMin = 2;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, TrackedLease> _leases = [];

    /// <summary>The leases, ordered by the tick at which each is checked next.</summary>
    private readonly SortedSet<(long At, long Id)> _queue = [];

    private long _now;
    private long _startedAt;
    private ulong _recoveredIndex;

    /// <summary>The number of entries in <c>_leases</c> and in <c>_queue</c>.</summary>
    internal (int Leases, int Queued) Counts => (_leases.Count, _queue.Count);

    /// <summary>
    /// Sets the clock's initial value, in ticks. It is above 0 if the log had to be repaired before the replica could
    /// start. Call this method before any entry is applied.
    /// </summary>
    /// <param name="recoveredIndex">The log's last index at startup.</param>
    public void Begin(long now, ulong recoveredIndex = 0)
    {
        lock (_lock)
        {
            _now = now;
            _startedAt = now;
            _recoveredIndex = recoveredIndex;
        }
    }

    /// <summary>
    /// Records that a lease was granted, renewed, checkpointed or removed. Runs on the applier's thread.
    /// </summary>
    public void OnChanged(LeaseChange change)
    {
        lock (_lock)
        {
            if (change.Id == 0)
            {
                _leases.Clear();
                _queue.Clear();
            }
            else if (change.TtlSeconds == 0)
            {
                if (_leases.Remove(change.Id, out var gone))
                {
                    _queue.Remove((gone.QueuedAt, change.Id));
                }
            }
            else
            {
                Record(change);
            }
        }
    }

    /// <summary>Advances time and collects the leases that are due. Runs on the replica's thread.</summary>
    /// <param name="term">
    /// The term in which this node is leader; 0 if it is not the leader or cannot accept renewals.
    /// </param>
    /// <returns>The checkpoint to propose, or null if none is due.</returns>
    public LeaseCheckpoint? Tick(long now, ulong term)
    {
        lock (_lock)
        {
            _now = now;
            List<LeaseLeft>? left = null;
            while ((left?.Count ?? 0) < LeaseCheckpoint.LeasesMax
                && _queue.Count > 0 && _queue.Min.At <= now)
            {
                var (at, id) = _queue.Min;
                _queue.Remove((at, id));
                var lease = _leases[id];
                var due = lease.RecordedAt + Interval(lease.RenewedAt, lease.RecordedAt);
                if (due > now)
                {
                    Queue(id, lease, due);
                    continue;
                }

                Queue(id, lease, now + Interval(lease.RenewedAt, now));
                if (term != 0 && clock.SecondsToKeep(id) is > 0 and var seconds)
                {
                    (left ??= []).Add(new LeaseLeft(id, lease.RenewedAt, seconds));
                }
            }

            return left is null ? null : new LeaseCheckpoint(left, term);
        }
    }

    private long Interval(ulong renewedAt, long from) => renewedAt > _recoveredIndex
        ? intervalTicks
        : Math.Min(intervalTicks, Math.Max(from - _startedAt, RecoveredIntervalSecondsMin * ticksPerSecond));

    private void Record(LeaseChange change)
    {
        if (_leases.TryGetValue(change.Id, out var lease))
        {
            _leases[change.Id] = lease with { RenewedAt = change.RenewedAt, RecordedAt = _now };
        }
        else if (change.TtlSeconds * ticksPerSecond > Interval(change.RenewedAt, _now))
        {
            Queue(change.Id, new TrackedLease(change.RenewedAt, _now, 0), _now + Interval(change.RenewedAt, _now));
        }
    }

    private void Queue(long id, TrackedLease lease, long at)
    {
        _leases[id] = lease with { QueuedAt = at };
        _queue.Add((at, id));
    }

    /// <param name="RecordedAt">The tick at which the lease's last grant, renewal or checkpoint was applied.</param>
    /// <param name="QueuedAt">The tick by which the lease's entry in <c>_queue</c> is sorted.</param>
    private readonly record struct TrackedLease(ulong RenewedAt, long RecordedAt, long QueuedAt);
}
