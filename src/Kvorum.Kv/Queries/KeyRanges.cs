namespace Kvorum.Kv;

/// <summary>A set of keys as disjoint ranges, so that a lookup takes logarithmic time.</summary>
internal sealed class KeyRanges
{
    /// <summary>Ranges that overlap compare as equal.</summary>
    private static readonly Comparer<Range> Order =
        Comparer<Range>.Create(static (x, y) => x.EndsBefore(y.Start) ? -1 : y.EndsBefore(x.Start) ? 1 : 0);

    private readonly SortedSet<Range> _ranges = new(Order);

    /// <summary>The ranges in key order. Each end is exclusive, or empty for no upper bound.</summary>
    public IEnumerable<(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)> All =>
        _ranges.Select(static range => (range.Start, range.End));

    public bool Overlaps(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd) =>
        _ranges.Count > 0 && _ranges.Contains(Range.Of(key, rangeEnd));

    public void Add(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd) => Add(Range.Of(key, rangeEnd));

    public void Add(KeyRanges others)
    {
        foreach (var range in others._ranges)
        {
            Add(range);
        }
    }

    private void Add(Range range)
    {
        if (range.EndsBefore(range.Start))
        {
            return; // The range is empty.
        }

        while (_ranges.TryGetValue(range, out var other))
        {
            _ranges.Remove(other);
            range = new Range(
                range.Start.Span.SequenceCompareTo(other.Start.Span) < 0 ? range.Start : other.Start,
                other.End.IsEmpty || range.EndsBefore(other.End) ? other.End : range.End);
        }

        _ranges.Add(range);
    }

    /// <param name="End">Exclusive; empty for no upper bound.</param>
    private readonly record struct Range(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
    {
        public static Range Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd) =>
            new(key, rangeEnd.Span switch { [] => (byte[])[.. key.Span, 0], [0] => default, _ => rangeEnd });

        public bool EndsBefore(ReadOnlyMemory<byte> key) => !End.IsEmpty && End.Span.SequenceCompareTo(key.Span) <= 0;
    }
}
