using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Says which leases have lived so long since their last renewal or checkpoint that what is left of them is worth a
/// log entry: else it would be forgotten when a node starts again. Every node keeps this list, the leader proposes.
/// </summary>
/// <remarks>
/// A lease shorter than the interval, or renewed within it, costs no entry. The exception is one that was not renewed
/// since this node started: its interval begins short and doubles, or frequent restarts would keep it alive for ever.
/// </remarks>
internal sealed class LeaseCheckpoints(long ticksPerSecond, long intervalTicks, LeaseClock clock)
{
    private const int RecoveredIntervalSecondsMin = 2;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Place> _leases = [];

    /// <summary>When each of them is looked at next.</summary>
    private readonly SortedSet<(long At, long Id)> _queue = [];

    private long _now;
    private long _startedAt;
    private ulong _recoveredIndex;

    /// <summary>Leases that are remembered, in both ways.</summary>
    internal (int Leases, int Queued) Counts => (_leases.Count, _queue.Count);

    /// <summary>
    /// The replica begins at this tick, which is not 0 when its log had to be mended first. Said before it applies
    /// anything.
    /// </summary>
    /// <param name="recoveredIndex">The last entry of the log at the start.</param>
    public void Begin(long now, ulong recoveredIndex = 0)
    {
        lock (_lock)
        {
            (_now, _startedAt, _recoveredIndex) = (now, now, recoveredIndex);
        }
    }

    /// <summary>A lease was granted, renewed, noted, or is gone. Applier thread.</summary>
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
                Note(change);
            }
        }
    }

    /// <summary>Takes note of the time. Replica thread.</summary>
    /// <param name="term">The term this node leads; 0 when it does not, or cannot take renewals.</param>
    /// <returns>What to propose; null for nearly always.</returns>
    public LeaseCheckpoint? Tick(long now, ulong term)
    {
        lock (_lock)
        {
            _now = now;
            List<LeaseLeft>? left = null;
            while ((left?.Count ?? 0) < LeaseCheckpoint.LeasesMax
                && _queue.Count > 0 && _queue.Min is var (at, id) && at <= now)
            {
                _queue.Remove((at, id));
                var lease = _leases[id];
                var due = lease.NotedAt + Interval(lease.RenewedAt, lease.NotedAt);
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

    private void Note(LeaseChange change)
    {
        if (_leases.TryGetValue(change.Id, out var lease))
        {
            _leases[change.Id] = lease with { RenewedAt = change.RenewedAt, NotedAt = _now };
        }
        else if (change.TtlSeconds * ticksPerSecond > Interval(change.RenewedAt, _now))
        {
            Queue(change.Id, new Place(change.RenewedAt, _now, 0), _now + Interval(change.RenewedAt, _now));
        }
    }

    private void Queue(long id, Place lease, long at)
    {
        _leases[id] = lease with { QueuedAt = at };
        _queue.Add((at, id));
    }

    /// <param name="NotedAt">When the log last said how long it lives.</param>
    /// <param name="QueuedAt">Its place in the queue.</param>
    private readonly record struct Place(ulong RenewedAt, long NotedAt, long QueuedAt);
}
