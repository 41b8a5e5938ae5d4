using Bytes = Kvorum.Client.Bytes;
using ItemChange = Kvorum.Client.ItemChange;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Decides which idle consumers of a work queue to wake. For each item that becomes available, it wakes the consumer
/// that has waited longest, and removes that consumer from the waiting list. Not thread-safe.
/// </summary>
/// <param name="fromRevision">The first revision whose changes are passed to <see cref="Apply"/>.</param>
internal sealed class ConsumerWaitQueue<T>(long fromRevision, Action<T> wake)
{
    /// <summary>The waiting consumers, ordered by the revision at which they began to wait.</summary>
    private readonly SortedDictionary<(long From, long Serial), T> _waiting = [];

    /// <summary>
    /// The items that are available to consumers, indexed by the marker key that a consumer would write to reserve each
    /// one. An item stays here only while at least one waiting consumer has not seen it.
    /// </summary>
    private readonly Dictionary<Bytes, (long Revision, int Woken)> _free = [];

    /// <summary>Items that became available before this revision may be missing from <see cref="_free"/>.</summary>
    private long _knownFrom = fromRevision;

    private long _serial;

    public bool HasFreeItems => _free.Count > 0;

    public IReadOnlyCollection<T> Waiting => _waiting.Values;

    /// <summary>Adds a waiting consumer, or wakes it at once if it may have missed an available item.</summary>
    /// <param name="from">
    /// The first revision that the consumer has not seen. At the preceding revision, the consumer found no available
    /// item.
    /// </param>
    /// <returns>The consumer's position, to pass to <see cref="Leave"/>.</returns>
    public (long From, long Serial) Join(T consumer, long from)
    {
        var position = (from, _serial++);
        if (from < _knownFrom)
        {
            wake(consumer);
        }
        else
        {
            _waiting.Add(position, consumer);
        }

        return position;
    }

    public void Leave((long From, long Serial) position) => _waiting.Remove(position);

    public void Apply(IEnumerable<ItemChange> changes)
    {
        foreach (var change in changes)
        {
            if (change.IsFree)
            {
                _free[change.Marker] = (change.Revision, 0);
            }
            else
            {
                _free.Remove(change.Marker);
            }
        }

        Wake(static woken => woken == 0 ? 1 : 0);
    }

    /// <summary>
    /// For each item that is still available, wakes as many more consumers as have been woken for it so far. The
    /// consumers that were woken earlier may have disconnected without taking the item.
    /// </summary>
    public void WakeMore() => Wake(static woken => woken);

    /// <param name="countAfter">
    /// Returns how many consumers to wake for an item, given the number already woken for it.
    /// </param>
    private void Wake(Func<int, int> countAfter)
    {
        foreach (var (marker, (revision, woken)) in _free.OrderBy(item => item.Value.Revision).ToList())
        {
            var next = _waiting.TakeWhile(one => one.Key.From <= revision).Take(countAfter(woken)).ToList();
            foreach (var (position, consumer) in next)
            {
                _waiting.Remove(position);
                wake(consumer);
            }

            _free[marker] = (revision, woken + next.Count);
            if (_waiting.Count == 0 || _waiting.Keys.First().From > revision)
            {
                _free.Remove(marker);
                _knownFrom = Math.Max(_knownFrom, revision + 1);
            }
        }
    }
}
