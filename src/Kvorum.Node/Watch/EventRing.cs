using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>The newest events, in order, as many as the limits allow. Not thread-safe.</summary>
internal sealed class EventRing(int eventsMax, long bytesMax)
{
    /// <summary>Null before <see cref="_first"/>, and only there.</summary>
    private readonly List<KeyEvent?> _events = [];
    private int _first;
    private long _bytes;

    /// <summary>Bytes of all events that had to go so far.</summary>
    public long BytesDropped { get; private set; }

    /// <summary>Every event from this revision on is here.</summary>
    public long FirstRevision { get; private set; } = 1;

    private int Count => _events.Count - _first;

    private KeyEvent this[int index] => _events[_first + index]!; // See _events.

    /// <summary>The events from a revision on, found by binary search.</summary>
    public IEnumerable<KeyEvent> From(long revision)
    {
        var (low, high) = (0, Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = this[middle].Revision < revision ? (middle + 1, high) : (low, middle);
        }

        return Enumerable.Range(low, Count - low).Select(index => this[index]);
    }

    public void Add(KeyEvent happened)
    {
        _events.Add(happened);
        _bytes += happened.Bytes;
        while (Count > eventsMax || (_bytes > bytesMax && Count > 1))
        {
            var oldest = this[0];
            _events[_first++] = null;
            _bytes -= oldest.Bytes;
            BytesDropped += oldest.Bytes;
            FirstRevision = oldest.Revision + 1; // The rest of its revision is of no use any more.
        }

        if (_first > Count)
        {
            _events.RemoveRange(0, _first);
            _first = 0;
        }
    }

    /// <summary>Forgets everything; the next event is of <paramref name="revision"/> or later.</summary>
    public void Reset(long revision)
    {
        _events.Clear();
        _first = 0;
        _bytes = 0;
        FirstRevision = revision;
    }
}
