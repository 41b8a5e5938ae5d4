using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>A bounded buffer of the newest watch events, in revision order. Not thread-safe.</summary>
/// <remarks>
/// The events are grouped into fixed-size blocks. A full block is indexed by key when a watcher first scans it, so a
/// watcher that is catching up needs only one binary search per block. The watcher has to test every event against its
/// key range only in the partial blocks at the start and end.
/// </remarks>
internal sealed class EventRing(int eventsMax, long bytesMax)
{
    private readonly int _blockEvents = 2 * (int)Math.Sqrt(eventsMax);

    /// <summary>
    /// The buffered events. The slots before <see cref="_first"/> are null because their events were evicted; no other
    /// slot is null. Each block starts at an index that is a multiple of <c>_blockEvents</c>.
    /// </summary>
    private readonly List<KeyEvent?> _events = [];

    /// <summary>
    /// A key index for each full block of <c>_blockEvents</c> events: the offsets of the block's events, sorted by key.
    /// An index is null until its block is first searched.
    /// </summary>
    private readonly List<int[]?> _keyOrders = [];

    private int _first;
    private long _bytes;

    /// <summary>The total size of all evicted events.</summary>
    public long BytesDropped { get; private set; }

    /// <summary>The revision from which the buffer has every event.</summary>
    public long FirstRevision { get; private set; } = 1;

    /// <summary>The number of event accesses, which tests use to check the cost of a search.</summary>
    internal long Lookups { get; private set; }

    private int Count => _events.Count - _first;

    /// <summary>
    /// Passes the events in a key range, from the given revision on and in order, to <paramref name="accept"/> until it
    /// returns false.
    /// </summary>
    /// <returns>The declined event; null if all were accepted.</returns>
    public KeyEvent? Offer(
        long revision, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd, Func<KeyEvent, bool> accept)
    {
        var index = _first;
        var high = _events.Count;
        while (index < high)
        {
            var middle = (index + high) / 2;
            if (At(middle).Revision < revision)
            {
                index = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        while (index < _events.Count)
        {
            if (index % _blockEvents == 0 && index + _blockEvents <= _events.Count)
            {
                foreach (var offset in Search(index, key, rangeEnd))
                {
                    var found = At(index + offset);
                    if (!accept(found))
                    {
                        return found;
                    }
                }

                index += _blockEvents;
            }
            else
            {
                var next = At(index);
                index++;
                if (RangeQuery.Contains(key, rangeEnd, next.Row.Key) && !accept(next))
                {
                    return next;
                }
            }
        }

        return null;
    }

    public void Add(KeyEvent change)
    {
        _events.Add(change);
        _bytes += change.Bytes;
        if (_events.Count % _blockEvents == 0)
        {
            _keyOrders.Add(null);
        }

        while (Count > eventsMax || (_bytes > bytesMax && Count > 1))
        {
            var oldest = At(_first);
            _events[_first++] = null;
            _bytes -= oldest.Bytes;
            BytesDropped += oldest.Bytes;
            FirstRevision = oldest.Revision + 1; // The buffer now lacks at least one event of the evicted revision.
        }

        if (_first > Count && _first >= _blockEvents)
        {
            var removed = _first - (_first % _blockEvents);
            _events.RemoveRange(0, removed);
            _keyOrders.RemoveRange(0, removed / _blockEvents);
            _first -= removed;
        }
    }

    /// <summary>Clears the buffer. The next event must have <paramref name="revision"/> or a later one.</summary>
    public void Reset(long revision)
    {
        _events.Clear();
        _keyOrders.Clear();
        _first = 0;
        _bytes = 0;
        FirstRevision = revision;
    }

    private KeyEvent At(int index)
    {
        Lookups++;
        return _events[index]!; // Slots from _first on are never null.
    }

    private int[] Sort(int block)
    {
        int[] order = [.. Enumerable.Range(0, _blockEvents)];
        var keys = Array.ConvertAll(order, offset => At(block + offset).Row.Key);
        keys.AsSpan().Sort(order.AsSpan(), static (left, right) => left.AsSpan().SequenceCompareTo(right));
        return order;
    }

    /// <summary>
    /// Finds the events whose keys are in a range, within one full block of the buffer. Returns their offsets in the
    /// block, in ascending order.
    /// </summary>
    private int[] Search(int block, ReadOnlySpan<byte> key, ReadOnlySpan<byte> rangeEnd)
    {
        var order = _keyOrders[block / _blockEvents] ??= Sort(block);
        var start = 0;
        var end = order.Length;
        while (start < end)
        {
            var middle = (start + end) / 2;
            var isBefore = key.SequenceCompareTo(At(block + order[middle]).Row.Key) > 0;
            if (isBefore)
            {
                start = middle + 1;
            }
            else
            {
                end = middle;
            }
        }

        while (end < order.Length && RangeQuery.Contains(key, rangeEnd, At(block + order[end]).Row.Key))
        {
            end++;
        }

        var offsets = order[start..end];
        Array.Sort(offsets);
        return offsets;
    }
}
