namespace Kvorum.RocksDb;

/// <summary>Removes obsolete generations. A generation is a key prefix, and each snapshot load starts one.</summary>
internal static class Generations
{
    /// <summary>
    /// Deletes all keys outside the current generation. A generation is a key prefix that holds one complete copy of
    /// the state. The other generations hold state that a snapshot replaced, or data left by an incomplete snapshot
    /// load.
    /// </summary>
    public static void DropOthers(Database database, Batch batch, uint generation)
    {
        if (generation > 1)
        {
            batch.DeleteRange(Keys.Generation(1), Keys.Generation(generation));
        }

        // Delete the generations after the current one only if they contain keys. An unnecessary range tombstone there
        // would stop RocksDB from ingesting the next snapshot's files into the last LSM level.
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
