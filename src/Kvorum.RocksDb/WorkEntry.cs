using System.Buffers.Binary;

namespace Kvorum.RocksDb;

/// <summary>
/// Handles the entries of compaction's work list, each of which identifies obsolete history rows. The methods compute
/// the size of those rows or delete them. Each method receives the entry as an iterator that is positioned on it.
/// </summary>
internal static class WorkEntry
{
    /// <summary>
    /// Returns the size, as counted in <c>DataSizes</c>, of the rows that compaction will delete for this work list
    /// entry.
    /// </summary>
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

    /// <summary>Deletes an entry of compaction's work list, and the obsolete history rows that it identifies.</summary>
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

        // This entry names a range of history rows. Delete them one by one instead of with a range delete, because many
        // range tombstones would slow down every read.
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
