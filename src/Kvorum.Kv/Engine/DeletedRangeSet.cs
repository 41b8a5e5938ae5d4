namespace Kvorum.Kv;

/// <summary>A key range, with an exclusive end, that has had no live key since a given time.</summary>
/// <param name="Since">The time since which the range is empty, in a unit that the engine chooses.</param>
internal sealed record DeletedRange(byte[] Start, byte[] End, long Since)
{
    /// <summary>
    /// How many times the originally cached range was split to produce this range. A range is split when a key is
    /// created inside it.
    /// </summary>
    public int Splits { get; init; }

    public int Bytes => 128 + Start.Length + End.Length;

    public bool IsEmpty => Start.AsSpan().SequenceCompareTo(End) >= 0;

    public bool Contains(ReadOnlySpan<byte> key) => key.SequenceCompareTo(Start) >= 0 && key.SequenceCompareTo(End) < 0;
}

/// <summary>An immutable state of <see cref="DeletedRanges"/>.</summary>
/// <param name="Ranges">Sorted and disjoint.</param>
/// <param name="Latest">An upper bound of <see cref="DeletedRange.Since"/> over all ranges.</param>
internal sealed record DeletedRangeSet(DeletedRange[] Ranges, long Latest)
{
    /// <summary>
    /// The maximum size of the set, in bytes. Beyond it, the ranges with the highest <c>Splits</c> count are evicted.
    /// </summary>
    public const int BytesMax = 256 * 1024;

    /// <summary>
    /// A flag that a scan sets before it adds a range with a compare-and-swap. If the writer thread creates a key
    /// meanwhile, it replaces the set with a copy that has the flag cleared. The scan's compare-and-swap then fails, so
    /// it cannot add a range that contains the new key.
    /// </summary>
    public bool IsAdding { get; init; }

    private long Bytes { get; init; }

    /// <summary>Returns the range that contains the key, if it was already empty at the given time.</summary>
    public DeletedRange? Find(ReadOnlySpan<byte> key, long time) =>
        Search(key) is >= 0 and var index && Ranges[index].Since <= time ? Ranges[index] : null;

    /// <summary>The first range that ends after this key.</summary>
    public DeletedRange? FindNext(ReadOnlySpan<byte> key)
    {
        var index = Search(key);
        return Ranges.ElementAtOrDefault(index >= 0 ? index : ~index);
    }

    /// <summary>The last range that starts before this key.</summary>
    public DeletedRange? FindPrevious(ReadOnlySpan<byte> key)
    {
        var index = Search(key);
        var previous = index < 0 ? ~index - 1 : key.SequenceEqual(Ranges[index].Start) ? index - 1 : index;
        return Ranges.ElementAtOrDefault(previous);
    }

    public bool Covers(DeletedRange run) => run.IsEmpty
        || (Find(run.Start, long.MaxValue) is { } known && run.End.AsSpan().SequenceCompareTo(known.End) <= 0);

    /// <summary>Returns a set without the key, by splitting the range that contains it.</summary>
    public DeletedRangeSet Without(ReadOnlySpan<byte> key)
    {
        if (Search(key) is not (>= 0 and var index))
        {
            return IsAdding ? this with { IsAdding = false } : this;
        }

        var split = Ranges[index] with { Splits = Ranges[index].Splits + 1 };
        DeletedRange[] parts = [split with { End = [.. key] }, split with { Start = [.. key, 0] }];
        return Replace(index, index + 1, Array.FindAll(parts, static part => !part.IsEmpty), Latest);
    }

    /// <summary>Returns a set in which the given range is added and merged with those that it overlaps.</summary>
    public DeletedRangeSet With(DeletedRange run)
    {
        var head = Search(run.Start);
        var tail = Search(run.End);
        var from = head >= 0 ? head : ~head;
        var to = tail >= 0 ? tail + 1 : ~tail;
        var merged = new DeletedRange(
            head >= 0 ? Ranges[head].Start : run.Start,
            tail >= 0 ? Ranges[tail].End : run.End,
            Ranges[from..to].Select(static range => range.Since).Append(run.Since).Max());
        return Replace(from, to, [merged], Math.Max(Latest, run.Since));
    }

    /// <returns>
    /// The index of the range that contains the key. If there is none, the bitwise complement of the next range's
    /// index, as in <c>Array.BinarySearch</c>.
    /// </returns>
    private int Search(ReadOnlySpan<byte> key)
    {
        var low = 0;
        var high = Ranges.Length;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (key.SequenceCompareTo(Ranges[middle].End) < 0)
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low < Ranges.Length && key.SequenceCompareTo(Ranges[low].Start) >= 0 ? low : ~low;
    }

    private DeletedRangeSet Replace(int from, int to, DeletedRange[] added, long latest)
    {
        DeletedRange[] ranges = [.. Ranges.AsSpan(0, from), .. added, .. Ranges.AsSpan(to)];
        var bytes = Bytes + BytesOf(added) - BytesOf(Ranges[from..to]);
        if (bytes > BytesMax)
        {
            // Evict down to half of the limit, to amortize the cost of sorting.
            var sum = 0;
            var kept = ranges.Index()
                .OrderBy(static entry => entry.Item.Splits).ThenByDescending(static entry => entry.Item.Since)
                .TakeWhile(entry =>
                {
                    sum += entry.Item.Bytes;
                    return sum <= BytesMax / 2;
                });
            ranges = [.. kept.OrderBy(static entry => entry.Index).Select(static entry => entry.Item)];
            bytes = BytesOf(ranges);
        }

        return new DeletedRangeSet(ranges, latest) { Bytes = bytes };

        static long BytesOf(DeletedRange[] some) => some.Sum(static range => range.Bytes);
    }
}
