using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Tracks when leases expire. Every node times a lease from the moment it applies a grant or renewal, so that a new
/// leader knows the remaining time. Only the leader proposes expiries, which take effect through the log.
/// </summary>
/// <remarks>
/// <para>
/// A lease lasts its TTL plus one election timeout. The margin is needed because the client starts counting the TTL
/// when it receives the response, which may come from a node that applied the renewal later than this node.
/// </para>
/// <para>
/// Two rules postpone an expiry. First, a new leader waits one election timeout, so that clients can find it. Second,
/// after an outage that prevented renewals, a lease is extended by the outage's duration, up to its TTL. Both delays
/// are limited, so that a dead client's lease eventually expires. An entry that takes long to apply counts as an
/// outage, because a client may be waiting for the response to another request before it renews.
/// </para>
/// </remarks>
/// <param name="clock">Returns the current time in ticks (<see cref="TickClock.Elapsed"/>).</param>
internal sealed class LeaseExpiryTracker(long ticksPerSecond, long electionTicks, Func<long> clock)
{
    /// <summary>The most lease expiries proposed in one tick.</summary>
    internal const int ExpiredPerTickMax = 256;

    /// <summary>The most times that outages can extend a lease between renewals.</summary>
    internal const int ExtensionsMax = 2;

    /// <summary>
    /// A new leader normally waits one election timeout before it expires leases. It does not wait for a lease whose
    /// deadline passed at least this many election timeouts ago.
    /// </summary>
    private const int OverdueElections = 3;

    private readonly Lock _lock = new();
    private readonly Dictionary<long, Timing> _leases = [];
    private readonly PriorityQueue<(long Id, ulong RenewedAt), (long Deadline, long Id)> _queue = new();
    private ulong _term;
    private long _notBefore;

    /// <summary>
    /// The last tick at which clients could renew their leases. Its initial value is in the future, so that the
    /// election after startup does not count as an outage.
    /// </summary>
    private long _renewableAt = clock() + (2 * electionTicks);
    private (long End, long Ticks) _outage = (long.MinValue / 2, 0);

    /// <summary>The number of items in the queue, including stale ones.</summary>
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

    /// <summary>
    /// Updates a lease's deadline after a grant, renewal or checkpoint, or drops a removed lease. Runs on the applier's
    /// thread.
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
                _leases.Remove(change.Id);
            }
            else
            {
                // If RenewedAt is unchanged, this change is a checkpoint, which may only shorten the lease. So use the
                // earlier of the checkpoint's deadline and the current deadline, including any extension for an outage.
                var deadline = clock() + (change.TtlSeconds * ticksPerSecond) + electionTicks;
                var isKnown = _leases.TryGetValue(change.Id, out var lease) && lease.RenewedAt == change.RenewedAt;
                var seconds = (int)Math.Min(change.TtlSeconds, int.MaxValue);
                Schedule(change.Id, isKnown
                    ? EndingAt(lease, Math.Min(deadline, EndOf(lease))) with { Seconds = seconds }
                    : new Timing(deadline, change.RenewedAt, seconds, ExtensionsMax));
            }
        }
    }

    /// <summary>
    /// Records that clients can renew leases in this tick. A gap of an election timeout between two calls is treated as
    /// an outage.
    /// </summary>
    public void RecordRenewable()
    {
        lock (_lock)
        {
            var now = clock();
            if (now - _renewableAt >= electionTicks)
            {
                // Extend leases by the outage's length plus one election timeout, because the outage began that long
                // before it was detected. If the unused part of an earlier outage's extension (owed) is longer, use
                // that instead.
                var owed = _outage.End + _outage.Ticks - _renewableAt;
                _outage = (now, Math.Max(now - _renewableAt + electionTicks, owed));
            }

            _renewableAt = now;
        }
    }

    /// <summary>Collects the leases that have expired. Runs on the replica's thread.</summary>
    /// <param name="term">
    /// The term in which this node is leader; 0 if it is not the leader or cannot accept renewals.
    /// </param>
    /// <param name="expired">Receives the expiry commands to propose.</param>
    /// <param name="isStalled">
    /// True if the node has not applied entries for so long that it will extend the leases when it resumes. In that
    /// case only leases that have no extensions left are expired.
    /// </param>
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

                var end = EndOf(lease);
                if (end > now)
                {
                    Schedule(next.Id, EndingAt(lease, end));
                    continue;
                }

                if (!isStalled || lease.Extensions == 0)
                {
                    expired.Add(new LeaseExpire(next.Id, next.RenewedAt, term));
                }

                // Check the lease again later: the proposed expiry may be lost, or, if none was proposed because
                // applying is stalled, the stall may have ended.
                Schedule(next.Id, lease with { Deadline = now + electionTicks });
            }
        }
    }

    /// <summary>Returns a lease's remaining time in whole seconds, or 0 if it has expired. Thread-safe.</summary>
    /// <remarks>
    /// A follower does not add the extension for an outage, because the outage may have affected only that follower.
    /// </remarks>
    public long SecondsLeft(long id)
    {
        lock (_lock)
        {
            return _leases.TryGetValue(id, out var lease)
                ? Math.Max(0, (_term == 0 ? lease.Deadline : EndOf(lease)) - electionTicks - clock()) / ticksPerSecond
                : 0;
        }
    }

    /// <summary>
    /// Returns the remaining seconds to record in a checkpoint, rounded up so that the lease never expires early.
    /// </summary>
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

    /// <summary>Rebuilds the queue without the stale items that renewals leave behind.</summary>
    private void DropStale()
    {
        var valid = _queue.UnorderedItems
            .Where(item => IsCurrent(item.Element, item.Priority.Deadline, out _)).ToList();
        _queue.Clear();
        _queue.EnqueueRange(valid.Select(item => (item.Element, item.Priority)));
    }

    /// <param name="Seconds">The remaining time according to the last grant, renewal or checkpoint.</param>
    /// <param name="Extensions">The number of outage extensions that the lease may still get.</param>
    private readonly record struct Timing(long Deadline, ulong RenewedAt, int Seconds, int Extensions);
}
