namespace Kvorum.Kv;

/// <summary>
/// Keeps the number of keys in each of a transaction's ranges up to date while the transaction writes. The bounds of
/// the ranges split the key space into disjoint parts, and each part is counted once. Counting all the ranges therefore
/// takes at most one pass over the store.
/// </summary>
internal sealed class RangeCounts
{
    /// <summary>
    /// The most keys that are counted by scanning one part of the key space. A larger part is counted with an engine
    /// view's <see cref="KeyCounter"/>, which can usually avoid a scan.
    /// </summary>
    private const int ScannedKeysMax = 512;

    /// <summary>
    /// The start keys, in order, of the disjoint parts into which the ranges split the key space. Each part ends where
    /// the next begins, and the last has no end.
    /// </summary>
    private readonly byte[][] _starts;

    /// <summary>
    /// The number of keys in each interval of <c>_starts</c>. The count is meaningless for an interval that is outside
    /// all of the transaction's ranges.
    /// </summary>
    private readonly long[] _counts;

    /// <param name="kv">The state before the transaction's first write.</param>
    public RangeCounts(IEnumerable<RangeQuery> ranges, KvState kv)
    {
        var covered = new KeyRanges();
        var bounds = new SortedSet<byte[]>(ByteArrayOrder.Instance);
        foreach (var (key, end) in ranges)
        {
            covered.Add(key, end);
            bounds.Add(key.ToArray());
            bounds.Add((end.Span is [0] ? key : end).ToArray());
        }

        _starts = [.. bounds];
        _counts = new long[bounds.Count];
        for (var i = 0; i < _starts.Length; i++)
        {
            var part = i + 1 < _starts.Length
                ? KeyRange.Between(_starts[i], _starts[i + 1])
                : KeyRange.From(_starts[i]);
            _counts[i] = covered.Overlaps(_starts[i], default) ? kv.FindCount(part) ?? Count(kv, part) : 0;
        }
    }

    /// <summary>Records that a key was created (1) or deleted (-1).</summary>
    public void Change(ReadOnlySpan<byte> key, int growth)
    {
        if (PartOf(key) is >= 0 and var part)
        {
            _counts[part] += growth;
        }
    }

    /// <param name="range">One of the ranges that were passed to the constructor.</param>
    public long Of(RangeQuery range)
    {
        var end = range.RangeEnd.Span is [0] ? _counts.Length : PartOf(range.RangeEnd.Span);
        var count = 0L;
        for (var part = PartOf(range.Key.Span); part < end; part++)
        {
            count += _counts[part];
        }

        return count;
    }

    private static long Count(KvState kv, in KeyRange part)
    {
        var counter = default(Counter);
        kv.Scan(part, ref counter);
        return counter.Count <= ScannedKeysMax ? counter.Count : kv.OpenHistory().Count(part, kv.Revision);
    }

    /// <returns>
    /// The index in <c>_starts</c> of the interval that contains the key; -1 if the key is before the first interval.
    /// </returns>
    private int PartOf(ReadOnlySpan<byte> key)
    {
        var low = 0;
        var high = _starts.Length;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (key.SequenceCompareTo(_starts[middle]) >= 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low - 1;
    }

    private struct Counter : IRowVisitor
    {
        public long Count;

        public bool Visit(in Row row)
        {
            Count += row.Header.IsTombstone ? 0 : 1;
            return Count <= ScannedKeysMax;
        }
    }
}
