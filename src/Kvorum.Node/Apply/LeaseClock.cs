using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Watches the time of leases: every node from the moment it applies a grant or a renewal, so that a new leader knows
/// what is left; only the leader proposes that one ends, and the log decides.
/// </summary>
/// <remarks>
/// A lease ends an election timeout later than its time to live after the renewal was applied here, because the
/// client counts from the answer, which may come from a slower node. A new leader waits an election timeout for
/// clients to find it. After an outage, in which nobody could renew, a lease lasts as long again as the outage, up to
/// its time to live. Both delays are limited, so that elections and outages cannot keep a dead client's lease for ever.
/// A long apply is an outage too: a client may be waiting for another response before it renews.
/// </remarks>
/// <param name="clock"><see cref="TickClock.Elapsed"/>.</param>
internal sealed class LeaseClock(long ticksPerSecond, long electionTicks, Func<long> clock)
{
    /// <summary>How many ends of leases are proposed in one tick.</summary>
    internal const int ExpiredPerTickMax = 256;

    /// <summary>How often outages extend a lease that is not renewed.</summary>
    internal const int ExtensionsMax = 2;

    /// <summary>A new leader does not wait for a lease that has been over for this many election timeouts.</summary>
    private const int OverdueElections = 3;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Timing> _leases = [];
    private readonly PriorityQueue<(long Id, ulong RenewedAt), (long Deadline, long Id)> _queue = new();
    private ulong _term;
    private long _notBefore;

    /// <summary>The election that follows every start is no outage.</summary>
    private long _renewableAt = clock() + (2 * electionTicks);
    private (long End, long Ticks) _outage = (long.MinValue / 2, 0);

    /// <summary>Places in the queue, stale ones too.</summary>
    internal int Queued
    {
        get
        {
            lock (_lock)
            {
                return _queue.Count;
            }
        }
    }

    /// <summary>A lease was granted, renewed, or is gone. Applier thread.</summary>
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
                _leases.Remove(change.Id);
            }
            else
            {
                // A checkpoint of the same renewal makes no lease longer, and keeps what an outage has added.
                var deadline = clock() + (change.TtlSeconds * ticksPerSecond) + electionTicks;
                var isKnown = _leases.TryGetValue(change.Id, out var lease) && lease.RenewedAt == change.RenewedAt;
                var seconds = (int)Math.Min(change.TtlSeconds, int.MaxValue);
                Schedule(change.Id, isKnown
                    ? EndingAt(lease, Math.Min(deadline, EndOf(lease))) with { Seconds = seconds }
                    : new Timing(deadline, change.RenewedAt, seconds, ExtensionsMax));
            }
        }
    }

    /// <summary>Called in every tick in which clients can renew; a gap between two calls is an outage.</summary>
    public void NoteRenewable()
    {
        lock (_lock)
        {
            var now = clock();
            if (now - _renewableAt >= electionTicks)
            {
                // It began an election timeout before it was noticed. The rest of an earlier one is still owed.
                var owed = _outage.End + _outage.Ticks - _renewableAt;
                _outage = (now, Math.Max(now - _renewableAt + electionTicks, owed));
            }

            _renewableAt = now;
        }
    }

    /// <summary>Tells which leases are over. Replica thread.</summary>
    /// <param name="term">The term this node leads; 0 when it does not, or cannot take renewals.</param>
    /// <param name="expired">Receives what to propose.</param>
    /// <param name="isStalled">Applying has stalled for so long that it will count as an outage once it ends.</param>
    public void Tick(ulong term, List<LeaseExpire> expired, bool isStalled = false)
    {
        lock (_lock)
        {
            var now = clock();
            if (term != _term)
            {
                _term = term;
                _notBefore = now + electionTicks;
            }

            var until = now < _notBefore ? now - (OverdueElections * electionTicks) : now;
            while (term != 0 && expired.Count < ExpiredPerTickMax
                && _queue.TryPeek(out var next, out var due) && due.Deadline <= until)
            {
                _queue.Dequeue();
                if (!IsCurrent(next, due.Deadline, out var lease))
                {
                    continue;
                }

                if (EndOf(lease) is var end && end > now)
                {
                    Schedule(next.Id, EndingAt(lease, end));
                    continue;
                }

                if (!isStalled || lease.Extensions == 0)
                {
                    expired.Add(new LeaseExpire(next.Id, next.RenewedAt, term));
                }

                // It is looked at again, should the stall end or the proposal come to nothing.
                Schedule(next.Id, lease with { Deadline = now + electionTicks });
            }
        }
    }

    /// <summary>What is left of a lease's time, in whole seconds; 0 when it is over. Any thread.</summary>
    /// <remarks>A follower promises no extension: its outage may have been its own.</remarks>
    public long SecondsLeft(long id)
    {
        lock (_lock)
        {
            return _leases.TryGetValue(id, out var lease)
                ? Math.Max(0, (_term == 0 ? lease.Deadline : EndOf(lease)) - electionTicks - clock()) / ticksPerSecond
                : 0;
        }
    }

    /// <summary>What a checkpoint says is left. Rounded up: a lease may live longer, never shorter.</summary>
    public long SecondsToKeep(long id)
    {
        lock (_lock)
        {
            var ticks = _leases.TryGetValue(id, out var lease) ? EndOf(lease) - electionTicks - clock() : 0;
            return (Math.Max(0, ticks) + ticksPerSecond - 1) / ticksPerSecond;
        }
    }

    private static Timing EndingAt(Timing lease, long end) =>
        lease with { Deadline = end, Extensions = lease.Extensions - (end > lease.Deadline ? 1 : 0) };

    private long EndOf(Timing lease) => lease.Extensions == 0 ? lease.Deadline : Math.Max(
        lease.Deadline, _outage.End + Math.Min(lease.Seconds * ticksPerSecond, _outage.Ticks) + electionTicks);

    private bool IsCurrent((long Id, ulong RenewedAt) place, long deadline, out Timing lease) =>
        _leases.TryGetValue(place.Id, out lease) && (lease.Deadline, lease.RenewedAt) == (deadline, place.RenewedAt);

    private void Schedule(long id, Timing lease)
    {
        _leases[id] = lease;
        _queue.Enqueue((id, lease.RenewedAt), (lease.Deadline, id));
        if (_queue.Count > (2 * _leases.Count) + 1_024)
        {
            DropStale();
        }
    }

    /// <summary>
    /// Renewals leave their lease's former place in the queue: those are thrown out when they are the most.
    /// </summary>
    private void DropStale()
    {
        var valid = _queue.UnorderedItems
            .Where(item => IsCurrent(item.Element, item.Priority.Deadline, out _)).ToList();
        _queue.Clear();
        _queue.EnqueueRange(valid.Select(item => (item.Element, item.Priority)));
    }

    /// <param name="Seconds">What the log last said is left of it.</param>
    /// <param name="Extensions">How many it may still get.</param>
    private readonly record struct Timing(long Deadline, ulong RenewedAt, int Seconds, int Extensions);
}
