using Bytes = Kvorum.Client.Bytes;
using ItemChange = Kvorum.Client.ItemChange;

namespace Kvorum.Server.Etcd;

/// <summary>
/// Decides which of a queue's idle consumers to wake: for each item that becomes free, the one that has waited longest.
/// A consumer that is woken leaves the line. Not thread-safe.
/// </summary>
/// <param name="fromRevision">The first revision whose changes it is given.</param>
internal sealed class ConsumerLine<T>(long fromRevision, Action<T> wake)
{
    /// <summary>Consumers are in the order of the revisions from which they wait.</summary>
    private readonly SortedDictionary<(long From, long Serial), T> _waiting = [];

    /// <summary>By marker. An item stays only while a consumer waits that has not seen it.</summary>
    private readonly Dictionary<Bytes, (long Revision, int Woken)> _free = [];

    /// <summary>An item that became free before this revision may be missing.</summary>
    private long _knownFrom = fromRevision;

    private long _serial;

    public bool HasFreeItems => _free.Count > 0;

    public IReadOnlyCollection<T> Waiting => _waiting.Values;

    /// <param name="from">The consumer found nothing that it could take before this revision.</param>
    /// <returns>Its place, for <see cref="Leave"/>.</returns>
    public (long From, long Serial) Join(T consumer, long from)
    {
        var place = (from, _serial++);
        if (from < _knownFrom)
        {
            wake(consumer);
        }
        else
        {
            _waiting.Add(place, consumer);
        }

        return place;
    }

    public void Leave((long From, long Serial) place) => _waiting.Remove(place);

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

    /// <summary>Doubles the consumers for each item that is still free, because the woken ones may be gone.</summary>
    public void WakeMore() => Wake(static woken => woken);

    /// <param name="countAfter">How many to wake for an item, given those that were woken for it.</param>
    private void Wake(Func<int, int> countAfter)
    {
        foreach (var (marker, (revision, woken)) in _free.OrderBy(item => item.Value.Revision).ToList())
        {
            var next = _waiting.TakeWhile(one => one.Key.From <= revision).Take(countAfter(woken)).ToList();
            foreach (var (place, consumer) in next)
            {
                _waiting.Remove(place);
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
