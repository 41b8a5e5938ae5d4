using System.Buffers.Binary;

namespace Kvorum.RocksDb;

/// <summary>
/// Measures and executes the entries of compaction's work list. Each entry names obsolete history rows, and is passed
/// as an iterator positioned on it.
/// </summary>
internal static class WorkEntry
{
    /// <summary>The accounted size of the rows that the entry drops.</summary>
    public static long Bytes(Database database, Iterator entry, nint reads)
    {
        var kind = (Obsolete)entry.Key[^1];
        if ((kind & Obsolete.Sized) != 0)
        {
            return BinaryPrimitives.ReadUInt32LittleEndian(entry.Value[^sizeof(uint)..]);
        }

        var storedKey = kind == Obsolete.Chain ? entry.Value[(entry.Value.Length / 2)..] : entry.Value;
        return database.Get(reads, storedKey) is { } stored
            ? DataSizes.Of(Keys.HistoryKeyLength(storedKey), stored.AsSpan(Rows.HistoryHeaderBytes - Rows.HeaderBytes))
            : 0;
    }

    /// <summary>Deletes the entry and its rows.</summary>
    /// <returns>The number of history rows deleted.</returns>
    public static int Drop(Database database, Iterator work, Batch batch)
    {
        batch.Delete(work.Key);
        var kind = (Obsolete)work.Key[^1];
        var entry = work.Value;
        var isSized = (kind & Obsolete.Sized) != 0;
        var mayBeSeparate = !isSized
            || BinaryPrimitives.ReadUInt32LittleEndian(entry[^sizeof(uint)..]) > Rows.InlineBytesMax;
        entry = isSized ? entry[..^sizeof(uint)] : entry;
        if (mayBeSeparate)
        {
            batch.Delete(Keys.ValueOf((kind & Obsolete.Chain) == 0 ? entry : entry[..(entry.Length / 2)]));
        }

        if ((kind & Obsolete.Chain) == 0)
        {
            batch.Delete(entry);
            return 1;
        }

        // Delete the chain's rows one by one, because many range tombstones would slow down every read.
        var last = entry[(entry.Length / 2)..];
        var count = 1;
        using var cursor = database.Iterate(entry[..last.Length], last);
        for (var isAtKey = cursor.Seek(entry[..last.Length]); isAtKey; isAtKey = cursor.MoveNext())
        {
            batch.Delete(cursor.Key);
            count++;
        }

        batch.Delete(last);
        return count;
    }
}
