namespace Kvorum.Client;

/// <summary>
/// Finds the queue items in state <see cref="ItemState.Held"/> whose consumer's lease has expired. The key of such an
/// item contains the lease id, but is not attached to the lease. The expiry therefore produces no watch event, and this
/// class polls the lease instead. Thread-safe.
/// </summary>
internal sealed class HeldItems(KvorumClient client)
{
    private static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BusyInterval = TimeSpan.FromSeconds(10);

    /// <summary>
    /// For each lease seen in the previous call: when it was first seen or last polled, or null if it no longer exists.
    /// </summary>
    private Dictionary<long, long?> _leases = [];

    /// <param name="hasOthers">Whether other items are available, in which case leases are polled less often.</param>
    /// <returns>The abandoned items, and the delay until the next check.</returns>
    public async Task<(List<KeyValue> Items, TimeSpan? Wait)> FindAbandonedAsync(
        KeyValue[] held, bool hasOthers, CancellationToken cancellationToken)
    {
        var known = Volatile.Read(ref _leases);
        var leases = new Dictionary<long, long?>();
        var abandoned = new List<KeyValue>();
        var interval = hasOthers ? BusyInterval : IdleInterval;
        foreach (var item in held)
        {
            var lease = QueueId.Of(item.Key.Span).Order;
            var now = client.Time.GetTimestamp();
            var seen = known.GetValueOrDefault(lease, now);
            if (seen is { } at && (known.ContainsKey(lease) ? client.Time.GetElapsedTime(at) >= interval : !hasOthers))
            {
                var state = await client.FindLeaseAsync(lease, options: null, cancellationToken).ConfigureAwait(false);
                seen = state is null ? null : now;
            }

            leases[lease] = seen;
            abandoned.AddRange(seen is null ? [item] : []);
        }

        Volatile.Write(ref _leases, leases);
        return (abandoned, held.Length == 0 ? null : IdleInterval);
    }
}
