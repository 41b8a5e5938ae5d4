namespace Kvorum.Kv;

/// <summary>
/// Lets scans skip long runs of deleted keys, such as those that a lock or a queue leaves until the next compaction.
/// The writer records the runs that its own scans pass, and any thread uses them.
/// </summary>
internal sealed class DeletedRanges(KeyTree tree, Arena rows)
{
    /// <summary>Beyond this, all ranges are forgotten.</summary>
    public const int BytesMax = 256 * 1024;

    /// <summary>A run is recorded if passing it took so many steps.</summary>
    private const int StepsMin = 128;

    private const int StepsPerLookup = 16;

    /// <summary>Sorted and disjoint. A change replaces the array before its revision is published.</summary>
    private volatile Range[] _ranges = [];

    public int Bytes { get; private set; }

    /// <summary>Moves past the cursor's key, which a scan does not return, and the deleted keys after it.</summary>
    /// <param name="revision">A published revision. A key that changed later ends the run.</param>
    /// <param name="steps">Grows by the number of keys that were examined.</param>
    /// <returns>False at the end of the tree.</returns>
    public bool Skip(ref KeyTree.Cursor cursor, scoped in KeyRange scan, long revision, bool isWriter, ref long steps)
    {
        var (first, last, since, count, hasKey) = (cursor.Row, cursor.Row, 0L, 0, true);
        while (hasKey && rows.Head(cursor.Row) is { Kind: RowKind.Tombstone, Main: var deletedAt }
            && deletedAt <= revision && !scan.EndsBefore(rows.Key(cursor.Row)))
        {
            (last, since) = (cursor.Row, Math.Max(since, deletedAt));
            if (++count % StepsPerLookup == 0 && Find(rows.Key(last), revision) is { } known)
            {
                cursor = new KeyTree.Cursor(tree, known.End);
            }

            hasKey = cursor.MoveNext();
        }

        if (isWriter && count >= StepsMin)
        {
            Add(rows.Key(first), rows.Key(last), since);
        }

        steps += Math.Max(count, 1);
        return count > 0 ? hasKey : cursor.MoveNext();
    }

    /// <summary>The key before which a backward scan goes on after this one.</summary>
    public ReadOnlySpan<byte> SkipBackward(ReadOnlySpan<byte> key, long revision) =>
        Find(key, revision) is { } known ? known.Start : key;

    /// <summary>Splits the range that a new key falls into. Writer only.</summary>
    public void OnCreated(ReadOnlySpan<byte> key)
    {
        if (Search(_ranges, key) is >= 0 and var index)
        {
            Range[] parts = [_ranges[index] with { End = [.. key] }, _ranges[index] with { Start = [.. key, 0] }];
            Replace(index, index + 1, Array.FindAll(parts, HasKeys));
        }
    }

    /// <returns>The index of the range with the key, or else the complement of the next range's index.</returns>
    private static int Search(Range[] ranges, ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, ranges.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = key.SequenceCompareTo(ranges[middle].End) < 0 ? (low, middle) : (middle + 1, high);
        }

        return low < ranges.Length && key.SequenceCompareTo(ranges[low].Start) >= 0 ? low : ~low;
    }

    private Range? Find(ReadOnlySpan<byte> key, long revision) =>
        _ranges is var ranges && Search(ranges, key) is >= 0 and var index && ranges[index].Since <= revision
            ? ranges[index]
            : null;

    /// <summary>Merges a run with the ranges that it overlaps, which include those that were skipped.</summary>
    private void Add(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last, long since)
    {
        var (head, tail) = (Search(_ranges, first), Search(_ranges, last));
        var (from, to) = (head >= 0 ? head : ~head, tail >= 0 ? tail + 1 : ~tail);
        var merged = new Range(
            head >= 0 ? _ranges[head].Start : [.. first],
            tail >= 0 ? _ranges[tail].End : [.. last, 0],
            _ranges[from..to].Select(static range => range.Since).Append(since).Max());
        Replace(from, to, [merged]);
    }

    private bool HasKeys(Range range)
    {
        var cursor = new KeyTree.Cursor(tree, range.Start);
        return cursor.MoveNext() && rows.Key(cursor.Row).SequenceCompareTo(range.End) < 0;
    }

    private void Replace(int from, int to, Range[] added)
    {
        var bytes = Bytes + added.Sum(static range => range.Bytes) - _ranges[from..to].Sum(static range => range.Bytes);
        _ranges = bytes > BytesMax ? [] : [.. _ranges.AsSpan(0, from), .. added, .. _ranges.AsSpan(to)];
        Bytes = bytes > BytesMax ? 0 : bytes;
    }

    /// <summary>No key from the start up to the excluded end exists at this revision or a later one.</summary>
    private sealed record Range(byte[] Start, byte[] End, long Since)
    {
        public int Bytes => 128 + Start.Length + End.Length;
    }
}
