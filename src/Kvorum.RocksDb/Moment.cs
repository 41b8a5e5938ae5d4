using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// What one publish made visible: a snapshot of RocksDB, held by the engine while it is the newest and by the views
/// that were opened on it.
/// </summary>
internal sealed class Moment
{
    private readonly nint _snapshot;
    private int _holders = 1;

    public Moment(Database database, in EngineState state, KeyCounter counter)
    {
        Database = database;
        Counter = counter;
        State = state;
        database.Hold();
        _snapshot = Native.rocksdb_create_snapshot(database.Handle);
        Reads = Native.rocksdb_readoptions_create();
        Native.rocksdb_readoptions_set_snapshot(Reads, _snapshot);
    }

    public Database Database { get; }

    public EngineState State { get; }

    public KeyCounter Counter { get; }

    /// <summary>Read options that see this moment.</summary>
    public nint Reads { get; }

    public RowReader Reader => field ??= new RowReader(
        State.Generation, () => Database.OpenCursor(HeldReads),
        (stored, destination) => Database.TryCopy(HeldReads, stored, destination));

    /// <summary>Throws if a row has outlived its view.</summary>
    private nint HeldReads =>
        Volatile.Read(ref _holders) > 0 ? Reads : throw new ObjectDisposedException(nameof(Moment));

    /// <summary>Read options for a walk over everything: it leaves the cache to others.</summary>
    public nint CreateWalkReads()
    {
        const int readAheadBytes = 2 << 20;
        var reads = Native.rocksdb_readoptions_create();
        Native.rocksdb_readoptions_set_snapshot(reads, _snapshot);
        Native.rocksdb_readoptions_set_fill_cache(reads, 0);
        Native.rocksdb_readoptions_set_readahead_size(reads, readAheadBytes);
        return reads;
    }

    /// <summary>False when the moment is over; there is a newer one then, or the engine is closed.</summary>
    public bool TryHold()
    {
        var seen = Volatile.Read(ref _holders);
        while (seen > 0)
        {
            var now = Interlocked.CompareExchange(ref _holders, seen + 1, seen);
            if (now == seen)
            {
                return true;
            }

            seen = now;
        }

        return false;
    }

    public void LetGo()
    {
        if (Interlocked.Decrement(ref _holders) == 0)
        {
            Native.rocksdb_readoptions_destroy(Reads);
            Native.rocksdb_release_snapshot(Database.Handle, _snapshot);
            Database.LetGo();
        }
    }
}
