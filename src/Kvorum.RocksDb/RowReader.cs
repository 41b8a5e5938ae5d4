using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Decodes the stored rows of one view, or of the writer.</summary>
/// <param name="openCursor">Reads the same state that the rows come from.</param>
internal sealed class RowReader(uint generation, Func<Cursor> openCursor)
{
    public uint Generation => generation;

    public Row Read(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, bool isTombstone = false)
    {
        var header = Rows.Header(stored, isTombstone);
        if (!Rows.IsDelta(stored))
        {
            return new Row(key, stored[Rows.HeaderBytes..], header);
        }

        var chain = new Chain(Keys.History(generation, key, Rows.ChainStart(stored)), openCursor);
        return new Row(key, Rows.Delta(stored).Encoded, header, chain);
    }

    /// <summary>The rows before a delta are adjacent in the history table, so one seek finds them all.</summary>
    private sealed class Chain(byte[] start, Func<Cursor> openCursor) : DeltaChain
    {
        public override void CopyTo(Span<byte> prefix)
        {
            using var cursor = openCursor();
            Check(cursor.Seek(start) && cursor.Key.SequenceEqual(start));
            var first = cursor.Value[Rows.HistoryHeaderBytes..^1];
            Check(first.TryCopyTo(prefix));
            for (var filled = first.Length; filled < prefix.Length;)
            {
                Check(cursor.MoveNext());
                var stored = cursor.Value[8..];
                Check(stored.Length > Rows.HeaderBytes && Rows.IsDelta(stored));
                var delta = Rows.Delta(stored);
                Check(delta.Offset == filled && delta.Suffix[..^1].TryCopyTo(prefix[filled..]));
                filled += delta.Suffix.Length - 1;
            }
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
