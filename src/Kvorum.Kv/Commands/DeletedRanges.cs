namespace Kvorum.Kv;

/// <summary>The keys that deletes cover, as disjoint ranges, so that a lookup takes logarithmic time.</summary>
internal sealed class DeletedRanges
{
    /// <summary>Ranges that overlap compare as equal.</summary>
    private static readonly Comparer<Range> Order =
        Comparer<Range>.Create(static (x, y) => x.EndsBefore(y.Start) ? -1 : y.EndsBefore(x.Start) ? 1 : 0);

    private readonly SortedSet<Range> _ranges = new(Order);

    public bool Contains(ReadOnlyMemory<byte> key) => _ranges.Count > 0 && _ranges.Contains(Range.Of(key, default));

    public void Add(DeleteRange delete) => Add(Range.Of(delete.Key, delete.RangeEnd));

    public void Add(DeletedRanges others)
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
            return; // It is empty.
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

    /// <param name="End">Excluded; empty for none.</param>
    private readonly record struct Range(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
    {
        public static Range Of(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> rangeEnd) =>
            new(key, rangeEnd.Span switch { [] => (byte[])[.. key.Span, 0], [0] => default, _ => rangeEnd });

        public bool EndsBefore(ReadOnlyMemory<byte> key) => !End.IsEmpty && End.Span.SequenceCompareTo(key.Span) <= 0;
    }
}
