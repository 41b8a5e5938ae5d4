using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Mirror;

/// <summary>Tracks the mirrored keys that have a lease, and their expiry times in Redis.</summary>
/// <remarks>
/// While the node runs, only the cluster decides when a lease expires. Each key's TTL in Redis is a few seconds longer
/// than its lease's, and is extended while the key exists. If the node dies, Redis expires the keys itself.
/// </remarks>
internal sealed class LeasedKeys(IServerKvorum kvorum, TimeProvider time)
{
    private readonly SortedDictionary<byte[], long> _leases = new(ByteArrayOrder.Instance);
    private readonly Dictionary<long, Lease> _keys = [];

    /// <summary>The keys whose TTL must be extended, each with the lease it had when it was queued.</summary>
    private readonly Queue<(byte[] Key, long Lease)> _due = new();

    /// <summary>Whether all leased keys in the mirror are tracked.</summary>
    public bool IsComplete { get; set; }

    public bool IsEmpty => _leases.Count == 0;

    public bool HasDue => _due.Count > 0;

    /// <summary>
    /// The TTL to set in Redis for a key with this lease: the lease's remaining time plus a grace period.
    /// </summary>
    public long MillisecondsLeft(long lease) =>
        (kvorum.LeaseSecondsLeft(lease) * 1_000) + (long)MirrorLimits.LeaseGrace.TotalMilliseconds;

    /// <summary>Records a key's lease. Pass 0 if the key has no lease or was deleted.</summary>
    public void Record(byte[] key, long lease)
    {
        if (_leases.TryGetValue(key, out var former))
        {
            if (former == lease)
            {
                return;
            }

            _leases.Remove(key);
            _keys[former].Keys.Remove(key);
            if (_keys[former].Keys.Count == 0)
            {
                _keys.Remove(former);
            }
        }

        if (lease != 0)
        {
            _leases.Add(key, lease);
            if (!_keys.TryGetValue(lease, out var found))
            {
                _keys.Add(lease, found = new Lease { EndsAt = Now + MillisecondsLeft(lease) });
            }

            found.Keys.Add(key);
        }
    }

    /// <summary>
    /// Returns the next batch of keys whose TTL in Redis must be extended, each with its new TTL. No key is returned a
    /// second time until all the other keys that were due have been returned.
    /// </summary>
    public IReadOnlyList<(byte[] Key, long Milliseconds)> TakeDue()
    {
        if (_due.Count == 0)
        {
            FindDue();
        }

        var taken = new List<(byte[] Key, long Milliseconds)>();
        while (taken.Count < MirrorLimits.RenewedKeysMax && _due.TryDequeue(out var next))
        {
            if (_leases.TryGetValue(next.Key, out var lease) && lease == next.Lease)
            {
                taken.Add((next.Key, MillisecondsLeft(lease)));
            }
        }

        return taken;
    }

    /// <summary>
    /// Marks the TTL of every key as due for extension. Used when the current TTLs in Redis are unknown.
    /// </summary>
    public void MarkAllDue()
    {
        _due.Clear();
        foreach (var lease in _keys.Values)
        {
            lease.EndsAt = long.MinValue;
        }
    }

    /// <summary>Forgets all keys, before a full resynchronisation.</summary>
    public void Clear()
    {
        _due.Clear();
        _leases.Clear();
        _keys.Clear();
        IsComplete = false;
    }

    private long Now => (long)time.GetElapsedTime(0).TotalMilliseconds;

    /// <summary>
    /// Queues the keys whose TTL in Redis must be extended: those that would expire in Redis less than half of
    /// <c>LeaseGrace</c> after their lease expires.
    /// </summary>
    private void FindDue()
    {
        var graceMin = (long)MirrorLimits.LeaseGrace.TotalMilliseconds / 2;
        foreach (var (id, lease) in _keys)
        {
            var endsAt = Now + MillisecondsLeft(id);
            if (lease.EndsAt >= endsAt - graceMin)
            {
                continue;
            }

            lease.EndsAt = endsAt;
            foreach (var key in lease.Keys)
            {
                _due.Enqueue((key, id));
            }
        }
    }

    private sealed class Lease
    {
        /// <summary>When the lease's first key expires in Redis, in milliseconds of the monotonic clock.</summary>
        public long EndsAt { get; set; }

        public SortedSet<byte[]> Keys { get; } = new(ByteArrayOrder.Instance);
    }
}
