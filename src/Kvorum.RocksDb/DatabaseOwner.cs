namespace Kvorum.RocksDb;

/// <summary>Keeps a node from opening a database that belongs to another node or cluster.</summary>
internal static class DatabaseOwner
{
    /// <summary>Records the owner in a new database, and verifies it in an existing one.</summary>
    public static void Ensure(Database database, Batch batch, EngineIdentity owner, string path)
    {
        if (database.Get(database.NewestReads, Keys.Identity) is { Length: > 0 } stored)
        {
            owner.EnsureMatches(stored, path);
        }
        else
        {
            batch.Put(Keys.Identity, owner.Encode());
            database.Write(batch);
        }
    }
}
