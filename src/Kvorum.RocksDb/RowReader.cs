using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Decodes stored rows, either for one reader's view or for the engine's writer.</summary>
/// <param name="openCursor">Opens a cursor over [start, end) in the state that the rows come from.</param>
/// <param name="copy">Copies a stored value from the state that the rows come from.</param>
internal sealed class RowReader(
    uint generation, Func<byte[], byte[], IForwardCursor> openCursor, RowReader.TryCopy copy)
{
    /// <summary>
    /// Copies a stored key's value. Returns false if it is missing, or its length differs from the destination's.
    /// </summary>
    public delegate bool TryCopy(byte[] stored, Span<byte> destination);

    public uint Generation => generation;

    /// <summary>
    /// Returns a reader that fetches large values through the given cursor instead of by point lookups. Use it when
    /// rows are read in the order in which they are stored.
    /// </summary>
    public RowReader InOrder(ValueCursor values) =>
        new(generation, openCursor, (stored, destination) => values.MoveTo(stored) is { } cursor
            ? cursor.Value.Length == destination.Length && cursor.Value.TryCopyTo(destination)
            : copy(stored, destination));

    public Row Read(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, bool isTombstone = false)
    {
        var header = Rows.Header(stored, isTombstone);
        if (Rows.IsSeparate(stored))
        {
            return new Row(key, header, new SeparateValue(this, Rows.ValueLength(stored)));
        }

        if (!Rows.IsDelta(stored))
        {
            return new Row(key, stored[Rows.HeaderBytes..], header);
        }

        var chain = new Chain(this, Keys.History(generation, key, Rows.ChainStart(stored)), openCursor);
        return new Row(key, Rows.Delta(stored).Encoded, header, chain);
    }

    private void CopyValue(byte[] stored, Span<byte> destination)
    {
        if (!copy(stored, destination))
        {
            throw new EngineCorruptException("The engine's files are corrupt: a value is missing.");
        }
    }

    private sealed class SeparateValue(RowReader reader, int length) : LazyValue(length)
    {
        public override void CopyTo(ReadOnlySpan<byte> key, Revision revision, Span<byte> destination) =>
            reader.CopyValue(Keys.Value(reader.Generation, key, revision), destination);
    }

    /// <summary>
    /// Rebuilds a list value from the rows that precede a delta row. Those rows are adjacent in the history table, so
    /// one seek finds them all.
    /// </summary>
    private sealed class Chain(RowReader reader, byte[] start, Func<byte[], byte[], IForwardCursor> openCursor)
        : DeltaChain
    {
        public override void CopyTo(Span<byte> prefix)
        {
            using var cursor = openCursor(start, [.. start.AsSpan()[..^Keys.RevisionBytes], 0xFF]);
            Check(cursor.Seek(start) && cursor.Key.SequenceEqual(start));
            var first = WholeValue(cursor.Value[Rows.HistoryPrefixBytes..])[..^1];
            Check(first.TryCopyTo(prefix));
            for (var filled = first.Length; filled < prefix.Length;)
            {
                Check(cursor.MoveNext());
                var stored = cursor.Value[Rows.HistoryPrefixBytes..];
                Check(stored.Length > Rows.HeaderBytes && Rows.IsDelta(stored));
                var delta = Rows.Delta(stored);
                Check(delta.Offset == filled && delta.Suffix[..^1].TryCopyTo(prefix[filled..]));
                filled += delta.Suffix.Length - 1;
            }
        }

        private ReadOnlySpan<byte> WholeValue(ReadOnlySpan<byte> row)
        {
            if (!Rows.IsSeparate(row))
            {
                return row[Rows.HeaderBytes..];
            }

            var value = LargeArray.Allocate(Rows.ValueLength(row));
            reader.CopyValue(Keys.ValueOf(start), value);
            return value;
        }

        private static void Check(bool condition)
        {
            if (!condition)
            {
                throw new EngineCorruptException("The engine's files are corrupt: part of a list is missing.");
            }
        }
    }
}
