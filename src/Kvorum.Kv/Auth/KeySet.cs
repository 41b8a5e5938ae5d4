namespace Kvorum.Kv;

/// <summary>An immutable set of keys, as sorted intervals that neither overlap nor touch.</summary>
internal sealed class KeySet
{
    private readonly Interval[] _intervals;

    /// <summary>The common prefix of all intervals' start keys.</summary>
    private readonly ReadOnlyMemory<byte> _prefix;

    /// <summary>
    /// For each interval, the eight bytes of its start key that follow <c>_prefix</c>, as an integer. With these, most
    /// searches compare only integers instead of keys.
    /// </summary>
    private readonly ulong[] _heads;

    /// <summary>
    /// For each interval, the eight bytes of its end key that follow <c>_prefix</c>, as an integer; 0 if the end key
    /// does not start with <c>_prefix</c>.
    /// </summary>
    private readonly ulong[] _endHeads;

    private KeySet(IEnumerable<Interval> intervals)
    {
        List<Interval> merged = [];
        foreach (var next in intervals.OrderBy(interval => interval.Start, ByteArrayOrder.Instance))
        {
            if (merged is not [.., var last] || !last.Reaches(next.Start))
            {
                merged.Add(next);
            }
            else if (next.End is null || !last.Reaches(next.End))
            {
                merged[^1] = last with { End = next.End };
            }
        }

        _intervals = [.. merged];
        _prefix = merged is [{ Start: var first }, ..]
            ? first.AsMemory(0, first.AsSpan().CommonPrefixLength(merged[^1].Start))
            : default;
        _heads = Array.ConvertAll(_intervals, interval => HeadOf(interval.Start));
        _endHeads = Array.ConvertAll(
            _intervals, one => one.End.AsSpan().StartsWith(_prefix.Span) ? HeadOf(one.End) : 0);
    }

    private static ReadOnlySpan<byte> LeastKey => [0];

    /// <summary>
    /// Builds the set of keys on which the permissions grant the given access. A permission imported from an etcd
    /// snapshot may have an empty start key, which means no lower bound, or a range that contains no keys.
    /// </summary>
    public static KeySet Of(IEnumerable<KeyPermission> permissions, KeyAccess access) => new(
        permissions.Where(permission => permission.Access.HasFlag(access))
            .Select(permission => new Interval(
                (permission.Key.IsEmpty ? LeastKey : permission.Key.Span).ToArray(),
                permission.End.Span switch
                {
                    [] => [.. permission.Key.Span, 0],
                    [0] => null,
                    var end => end.ToArray(),
                }))
            .Where(interval => interval.EndsAfter(interval.Start)));

    public static KeySet Union(KeySet[] sets) => sets is [var only] ? only : new(sets.SelectMany(s => s._intervals));

    public IEnumerable<KeyPermission> ToPermissions(KeyAccess access) =>
        _intervals.Select(interval => new KeyPermission(access, interval.Start, interval.End ?? [0]));

    /// <summary>
    /// Whether the set has every key of an etcd range. For an empty range, only the start key is checked.
    /// </summary>
    public bool Covers(ReadOnlySpan<byte> key, ReadOnlySpan<byte> end) =>
        Find(key.IsEmpty ? LeastKey : key) is { } interval
        && (end is [0] ? interval.End is null : end.IsEmpty || interval.Reaches(end));

    /// <summary>
    /// Whether the set contains all of the given keys. The check does one lookup per interval rather than one per key.
    /// Otherwise, attaching many keys to a lease would take quadratic time.
    /// </summary>
    public bool Covers(SortedSet<byte[]> keys)
    {
        var key = keys.Min;
        var last = keys.Max;
        while (key is not null && Find(key) is { } interval)
        {
            key = interval.EndsAfter(last) ? null : keys.GetViewBetween(interval.End, last).Min;
        }

        return key is null;
    }

    private Interval? Find(ReadOnlySpan<byte> key)
    {
        var low = 0;
        var high = _intervals.Length;
        var head = ulong.MaxValue;
        if (high > 1 && key.StartsWith(_prefix.Span))
        {
            head = HeadOf(key);
            low = CountHeadsBelow(head);
            high = low == high || _heads[low] != head ? low : head == ulong.MaxValue ? high : CountHeadsBelow(head + 1);
        }

        while (low < high)
        {
            var middle = (low + high) / 2;
            if (key.SequenceCompareTo(_intervals[middle].Start) < 0)
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low > 0 && (head < _endHeads[low - 1] || _intervals[low - 1].EndsAfter(key))
            ? _intervals[low - 1]
            : null;
    }

    private ulong HeadOf(ReadOnlySpan<byte> key)
    {
        var head = 0UL;
        for (var i = _prefix.Length; i < _prefix.Length + sizeof(ulong); i++)
        {
            head = (head << 8) | (i < key.Length ? key[i] : 0UL);
        }

        return head;
    }

    /// <summary>
    /// Counts the values in <c>_heads</c> that are below <paramref name="head"/>. The binary search is branchless,
    /// because random keys defeat branch prediction.
    /// </summary>
    private int CountHeadsBelow(ulong head)
    {
        var low = 0;
        for (var count = _heads.Length; count > 1; count -= count / 2)
        {
            low += count / 2 * (_heads[low + (count / 2)] < head ? 1 : 0);
        }

        return low + (_heads[low] < head ? 1 : 0);
    }

    /// <param name="End">Exclusive; null for no upper bound.</param>
    private readonly record struct Interval(byte[] Start, byte[]? End)
    {
        public bool EndsAfter(ReadOnlySpan<byte> key) => End is null || key.SequenceCompareTo(End) < 0;

        public bool Reaches(ReadOnlySpan<byte> bound) => End is null || bound.SequenceCompareTo(End) <= 0;
    }
}
