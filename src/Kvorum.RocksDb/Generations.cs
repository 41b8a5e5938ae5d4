namespace Kvorum.RocksDb;

/// <summary>Removes obsolete generations. A generation is a key prefix, and each snapshot load starts one.</summary>
internal static class Generations
{
    /// <summary>
    /// Deletes the keys of all other generations (key prefixes): those that a snapshot replaced, and any left by an
    /// incomplete snapshot load.
    /// </summary>
    public static void DropOthers(Database database, Batch batch, uint generation)
    {
        if (generation > 1)
        {
            batch.DeleteRange(Keys.Generation(1), Keys.Generation(generation));
        }

        // Delete later generations only if they have keys. A needless range tombstone would prevent the next
        // snapshot's files from being ingested into the last level.
        var start = Keys.Generation(generation + 1);
        var end = Keys.Generation(uint.MaxValue);
        using var cursor = database.Iterate(start, end);
        if (cursor.Seek(start))
        {
            batch.DeleteRange(start, end);
        }

        database.Write(batch);
    }
}
