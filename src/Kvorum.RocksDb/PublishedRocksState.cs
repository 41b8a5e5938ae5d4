using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// One version of the engine's state that is visible to readers, held as a reference-counted RocksDB snapshot. Each
/// open view holds a reference, and so does the engine until it publishes a newer version.
/// </summary>
internal sealed class PublishedRocksState
{
    private readonly nint _snapshot;
    private readonly (DeletedRangeSet Newest, DeletedRangeSet History) _markers;
    private int _holders = 1;

    public PublishedRocksState(Database database, in EngineState state, ScanCaches caches)
    {
        Database = database;
        Caches = caches;
        State = state;
        _markers = (caches.MarkersOf(Table.Newest).Known, caches.MarkersOf(Table.History).Known);
        database.AddReference();
        _snapshot = Native.rocksdb_create_snapshot(database.Handle);
        Reads = Native.rocksdb_readoptions_create();
        Native.rocksdb_readoptions_set_snapshot(Reads, _snapshot);
    }

    public Database Database { get; }

    public EngineState State { get; }

    public ScanCaches Caches { get; }

    /// <summary>
    /// A sequence number that increases with each new RocksDB snapshot. It increases even if the revision is unchanged,
    /// as when background maintenance takes a snapshot.
    /// </summary>
    public required long Number { get; init; }

    /// <inheritdoc cref="ChangeIndex.From"/>
    public required long IndexedFrom { get; init; }

    /// <summary>
    /// Read options for this snapshot. Throws if it was released, as when a row is used after its view was closed.
    /// </summary>
    public nint Reads =>
        Volatile.Read(ref _holders) > 0 ? field : throw new ObjectDisposedException(nameof(PublishedRocksState));

    /// <summary>
    /// Whether any reader still holds this state or an older one. It is meaningful only on the newest state.
    /// </summary>
    public bool IsDatabaseShared => Volatile.Read(ref _holders) > 1 || Database.Holders > 2;

    public RowReader Reader => field ??= new RowReader(
        State.Generation, (start, end) => Iterate(start, end),
        (stored, destination) => Database.TryCopy(Reads, stored, destination));

    /// <inheritdoc cref="Iterator(Database, nint, ReadOnlySpan{byte}, ReadOnlySpan{byte}, int?, bool)"/>
    public Iterator Iterate(
        ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, int? skipsMax = null, bool isFullScan = false)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _holders) <= 0, this);
        return new Iterator(Database, _snapshot, start, end, skipsMax, isFullScan);
    }

    /// <summary>
    /// Opens a cursor over a key range, either in the table of each key's latest version or in the history table.
    /// </summary>
    public Cursor OpenCursor(Table table, in KeyRange range, bool isFullScan = false)
    {
        var (start, end) = Keys.Bounds(State.Generation, table, range);
        return new Cursor(this, start, end, isFullScan);
    }

    /// <summary>
    /// Returns the cached key ranges that contain only RocksDB deletion markers, as valid for this snapshot. Normally
    /// that is the current cache. If a reader of a later snapshot has added a range to it, this returns the cache as it
    /// was when this snapshot was taken.
    /// </summary>
    public DeletedRangeSet KnownMarkers(Table table)
    {
        var known = Caches.MarkersOf(table).Known;
        return known.Latest <= Number ? known : table is Table.Newest ? _markers.Newest : _markers.History;
    }

    /// <summary>
    /// Adds a reference. Returns false if this state was released, because a newer one exists or the engine is closed.
    /// </summary>
    public bool TryAddReference()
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

    public void Release()
    {
        var reads = Reads;
        if (Interlocked.Decrement(ref _holders) == 0)
        {
            Native.rocksdb_readoptions_destroy(reads);
            Native.rocksdb_release_snapshot(Database.Handle, _snapshot);
            Database.Release();
        }
    }
}
