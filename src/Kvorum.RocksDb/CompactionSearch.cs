namespace Kvorum.RocksDb;

/// <summary>
/// Finds the revision to compact at, by adding up the sizes in compaction's work list (<see cref="WorkEntry"/>). All
/// sizes are uncompressed. Each call does a limited amount of work.
/// </summary>
internal sealed class CompactionSearch
{
    /// <summary>The cost of reading a row to find its size. Scanning an entry that stores the size costs 1.</summary>
    private const int EntriesPerRead = 8;

    private const int FreeingCostMax = 4_096 * EntriesPerRead;
    private const int ResumedCostMax = 4_096;

    /// <summary>
    /// The progress of <see cref="FreeingAtMost"/>: the entries before <c>Next</c> stand for <c>Bytes</c> of history.
    /// That holds while the list starts at <c>From</c>.
    /// </summary>
    private (byte[]? From, byte[] Next, long Bytes) _progress;

    /// <summary>Returns the first revision that frees the bytes, or an earlier one if it is far away.</summary>
    /// <param name="start">The key at which the work list starts.</param>
    public static long Freeing(Database database, uint generation, byte[] start, long bytes)
    {
        var revision = 0L;
        using var cursor = database.Iterate(start, Keys.Plain(generation, Table.Superseded + 1, []));
        var isAtKey = cursor.Seek(start);
        for (var cost = 0; isAtKey && cost < FreeingCostMax && bytes > 0;)
        {
            cost += CostOf(cursor);
            bytes -= WorkEntry.Bytes(database, cursor, database.NewestReads);
            revision = Keys.RevisionOf(cursor.Key).Main;
            isAtKey = cursor.MoveNext();
        }

        return revision;
    }

    /// <summary>Returns a revision that frees at most the bytes; null if the next call must continue.</summary>
    /// <param name="start">The key at which the work list starts.</param>
    public long? FreeingAtMost(Database database, uint generation, byte[] start, long bytes, long revisionMax)
    {
        var (next, freed) = _progress.From == start && _progress.Bytes <= bytes
            ? (_progress.Next, _progress.Bytes)
            : (start, 0);
        using var cursor = database.Iterate(next, Keys.Plain(generation, Table.Superseded + 1, []));
        var isAtKey = cursor.Seek(next);
        for (var cost = 0; isAtKey; isAtKey = cursor.MoveNext())
        {
            var revision = Keys.RevisionOf(cursor.Key).Main;
            var entryBytes = WorkEntry.Bytes(database, cursor, database.NewestReads);
            var isFound = revision > revisionMax + 1 || freed + entryBytes > bytes;
            if (isFound || cost >= ResumedCostMax)
            {
                _progress = (start, cursor.Key.ToArray(), freed);

                // A tombstone is listed under the revision after its delete, among the rows of that revision. Stop two
                // revisions earlier, so that a delete stays whole while any of its tombstones do.
                return isFound ? Math.Clamp(revision - 2, 0, revisionMax) : null;
            }

            cost += CostOf(cursor);
            freed += entryBytes;
        }

        return revisionMax;
    }

    private static int CostOf(Iterator entry) => ((Obsolete)entry.Key[^1] & Obsolete.Sized) != 0 ? 1 : EntriesPerRead;
}
