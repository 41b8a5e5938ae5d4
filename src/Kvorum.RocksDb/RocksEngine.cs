using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.RocksDb;

/// <summary>
/// A storage engine on RocksDB. Its data may be larger than memory, and survives a restart as of the last flush.
/// </summary>
/// <remarks>
/// Writes become durable only on <see cref="Flush"/> or when a write buffer fills; after a crash, the rest is replayed
/// from the Raft log. A failed write or flush throws <see cref="IOException"/> and must stop the node. DESIGN.md has
/// the rationale.
/// </remarks>
internal sealed partial class RocksEngine : IDeltaEngine
{
    /// <summary>The minimum interval between measurements of the engine's size, in milliseconds.</summary>
    private const long MeasureInterval = 100;

    private readonly string _path;
    private readonly long _buffersBytesMax;
    private readonly Database _database;
    private readonly DiskReserve _disk;
    private readonly Staging _staging;
    private readonly SpaceReclaimer _reclaimer;
    private readonly IDisposable? _trimming;
    private readonly long _reclaimAboveBytes;
    private readonly bool _isCompressed;
    private readonly CompressionRatio _compression;

    /// <summary>
    /// The write batch for writes that do not go through <c>_staging</c>, such as the deletes of a history compaction,
    /// and the <c>Superseded</c> entries that are written when a snapshot is loaded.
    /// </summary>
    private readonly Batch _batch = new();

    /// <summary>
    /// Bulk loaders for the tables that are filled in key order when a snapshot is loaded: <c>Newest</c>,
    /// <c>History</c> and <c>Values</c>.
    /// </summary>
    private readonly TableLoader[] _loaders;

    private PublishedRocksState _newest;
    private ScanCaches _caches;
    private ChangeIndex _index;

    /// <summary>
    /// The generation number that prefixes the RocksDB key of every row written. Each snapshot load starts a new
    /// generation. It differs from the generation that readers see only while a snapshot is being loaded.
    /// </summary>
    private uint _generation;

    private long _keyCount;
    private long _compacted;

    /// <summary>
    /// A lower bound for the keys in the <c>Superseded</c> table, which lists the rows that history compaction has yet
    /// to delete.
    /// </summary>
    private byte[] _workStart;

    /// <summary>
    /// The RocksDB key that was looked up last. Its row is cached in <c>_foundRow</c>, because the next write is nearly
    /// always to the same key.
    /// </summary>
    private byte[]? _foundKey;

    private byte[]? _foundRow;
    private byte[] _row = new byte[1024];
    private byte[] _historyRow = new byte[1024];
    private int _isDisposed;
    private long _bytesUsed;
    private long _bufferedBytes;
    private long _measuredAt = -MeasureInterval;

    private RocksEngine(string path, Database database, RocksOptions options)
    {
        _path = path;
        _buffersBytesMax = options.WriteBuffersMax * options.WriteBufferBytes;
        _database = database;
        _disk = new DiskReserve(path, database);
        _isCompressed = options.IsCompressed;
        _compression = new CompressionRatio(database, options.IsCompressed);
        _staging = new Staging(database);
        _loaders = [.. Enumerable.Range(0, 3).Select(i => new TableLoader(database, Path.Combine(path, $"{i}.load")))];
        _reclaimer = new SpaceReclaimer(database);
        _reclaimAboveBytes = options.ReclaimAboveBytes;
        try
        {
            var stored = database.Get(database.NewestReads, Keys.State);
            var state = stored is null ? EngineState.Empty : EngineState.Decode(stored, path);
            _generation = state.Generation;
            _keyCount = state.KeyCount;
            _compacted = state.Compacted;
            _workStart = WorkAt(state.SupersededFrom);
            if (database.Get(database.NewestReads, Keys.Sizes) is { } sizes)
            {
                _sizes = DataSizes.Decode(sizes, path);
                _isCounted = true;
            }

            Array.ForEach(_loaders, loader => loader.Discard());
            _caches = new ScanCaches(state.Revision);
            _index = new ChangeIndex(database, _generation);
            _index.Open(state.Revision, _batch);
            Generations.DropOthers(_database, _batch, _generation);
            _newest = NewPublishedState(state, number: 1);
            _trimming = NativeHeap.StartTrimming();
        }
        catch
        {
            _staging.Dispose();
            _batch.Dispose();
            throw;
        }
    }

    public LogIndex Applied => Newest.State.Applied;

    public long Revision => Newest.State.Revision;

    public long CompactedRevision => Newest.State.Compacted;

    public long KeyCount => Newest.State.KeyCount;

    /// <summary>
    /// The size of the files and memtables. It is cached briefly, because measuring takes a lock that RocksDB's writers
    /// need.
    /// </summary>
    public long BytesUsed
    {
        get
        {
            var now = Environment.TickCount64;
            var newest = Newest;
            if (now - Volatile.Read(ref _measuredAt) >= MeasureInterval && newest.TryAddReference())
            {
                var fileBytes = _database.Property("rocksdb.live-sst-files-size");
                _bufferedBytes = _database.Property("rocksdb.cur-size-all-mem-tables");
                _bytesUsed = fileBytes + _bufferedBytes;
                _compression.Measure(fileBytes);

                // Check for background errors here, because even an idle node polls this property.
                _database.ReportBackgroundError();
                newest.Release();
                Volatile.Write(ref _measuredAt, now);
            }

            return _bytesUsed;
        }
    }

    public bool KeepsRecords => true;

    public int ListBytesPerDelta => IDeltaEngine.ListBytesPerDeltaDefault;

    private bool IsLoading => _generation != _newest.State.Generation;

    private RowReader StagedReader => field?.Generation == _generation
        ? field
        : field = new RowReader(_generation, OpenStaged, _staging.TryCopy);

    internal PublishedRocksState Newest => Volatile.Read(ref _newest);

    /// <summary>Opens the engine in a directory, which is created if it is missing.</summary>
    /// <exception cref="RocksMissingException">RocksDB is not installed; the message names the package.</exception>
    /// <exception cref="EngineCorruptException">The stored data is corrupt. The message names the file.</exception>
    /// <param name="identity">
    /// The owner, which is recorded in a new directory and verified in an existing one; null to skip both.
    /// </param>
    /// <exception cref="IOException">The directory is in use, belongs to another node, or cannot be read.</exception>
    public static IEngine Open(string path, RocksOptions options, EngineIdentity? identity = null)
    {
        options.Validate();
        RocksLibrary.EnsureLoaded();
        RocksDirectory.Prepare(path);
        var database = new Database(path, options);
        RocksEngine? engine = null;
        try
        {
            engine = new RocksEngine(path, database, options);
            if (identity is { } owner)
            {
                DatabaseOwner.Ensure(database, engine._batch, owner, path);
            }

            return engine;
        }
        catch when (engine is null)
        {
            database.Release();
            throw;
        }
        catch
        {
            engine!.Dispose();
            throw;
        }
    }

    public void TellOfDamage(Action<EngineCorruptException> tell) => _database.Damaged = tell;

    /// <summary>
    /// Ensures free disk space for the write buffers and a compaction, because RocksDB stops once the disk is full.
    /// </summary>
    public void DemandRoom() => EnsureFreeSpace(RequiredFreeBytes);

    public void DemandRoomToFlush() => EnsureFreeSpace(Volatile.Read(ref _bufferedBytes) + DiskReserve.MetadataBytes);

    public bool TryGetNewest(ReadOnlySpan<byte> key, out Row row)
    {
        var stored = Find(key);
        row = stored is null ? default : StagedReader.Read(_foundKey.AsSpan(Keys.PrefixBytes), stored);
        return stored is not null;
    }

    public void ScanNewest<TVisitor>(in KeyRange range, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        var (start, end) = Keys.Bounds(_generation, Table.Newest, range);

        // Clear the cache of the last lookup. _staging keeps the rows of this scan for later lookups, but returns them
        // only if they are looked up in order. So the lookup of the first row must reach _staging, and not be answered
        // from _foundRow.
        _foundKey = null;
        using var cursor = _staging.Merge(new Cursor(_newest, start, end), end, keepsRows: true);
        RocksView.ScanNewest(cursor, cursor.Seek(start), StagedReader, ref visitor);
    }

    public long? FindNewestCount(in KeyRange range) => IsLoading ? null : _caches.Counter.FindNewest(range);

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header)
    {
        var (storedKey, before) = Supersede(key, header.Mod);
        if (before is null)
        {
            _keyCount++;
            _caches.OnCreated(storedKey, header.Mod.Main);
        }

        PutNewest(storedKey, WriteRow(ref _row, key, value, header, isLoaded: false), isNew: before is null);
    }

    public void PutDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header)
    {
        var (storedKey, before) = Supersede(key, header.Mod, isExtended: true);
        Invariant.Holds(before is not null, "A delta follows a value.");
        PutNewest(storedKey, Rows.WriteDelta(ref _row, header, Rows.ChainStart(before), delta), isNew: false);
    }

    public void Delete(ReadOnlySpan<byte> key, Revision revision)
    {
        var (storedKey, before) = Supersede(key, revision, isDelete: true);
        Invariant.Holds(before is not null, "Only a key that exists is deleted.");
        _staging.Delete(storedKey);
        _keyCount--;
        _reclaimer.Markers++;
        _caches.OnDeleted(storedKey, revision.Main);
        AddTombstone(isLoaded: false, key, revision);
    }

    public void Compact(long revision) => _compacted = Math.Max(_compacted, revision);

    public void Publish(LogIndex applied, long revision)
    {
        Invariant.Holds(IsLoading || revision >= _newest.State.Revision, "The published revision does not fall.");
        Invariant.Holds(_compacted <= revision, "The compacted revision is at most the published one.");
        var isLoaded = IsLoading;
        if (isLoaded)
        {
            EndLoading();
            _caches = new ScanCaches(revision);
            _index.Open(revision, _staging.Batch);
        }

        if (isLoaded || revision > _newest.State.Revision)
        {
            _index.Publish(_staging.Batch, revision);
        }

        var state = new EngineState(
            _generation, applied, revision, _compacted, _keyCount, Keys.RevisionOf(_workStart).Main);
        _staging.Batch.Put(Keys.State, state.Encode());
        PublishSizes(isLoaded);
        _foundKey = null;
        _staging.Write();
        Enter(state);
        if (isLoaded)
        {
            Generations.DropOthers(_database, _batch, _generation);
        }

        ChooseCompression();
    }

    /// <summary>
    /// Flushes the write buffers to disk, and returns the log index that was published before the flush began.
    /// Concurrent writes may or may not be included.
    /// </summary>
    public LogIndex Flush()
    {
        var newest = Newest;
        if (!newest.TryAddReference())
        {
            // The state was just released, either by a newer publish or by Dispose. Retry in the first case.
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
            return Flush();
        }

        try
        {
            _database.Flush();
            return newest.State.Applied;
        }
        finally
        {
            newest.Release();
        }
    }

    public IEngineView OpenView()
    {
        while (true)
        {
            var newest = Newest;
            if (newest.TryAddReference())
            {
                return new RocksView(newest);
            }

            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
        }
    }

    /// <summary>Releases the database. It is flushed and closed as soon as the last view is closed.</summary>
    public void Dispose()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        _trimming?.Dispose();
        _reclaimer.Dispose();
        EndCount();
        Array.ForEach(_loaders, loader => loader.Dispose());
        _staging.Dispose();
        _batch.Dispose();
        _newest.Release();
        _database.Release();
    }

    private void Enter(in EngineState state)
    {
        var before = _newest;
        Volatile.Write(ref _newest, NewPublishedState(state, before.Number + 1));
        before.Release();
    }

    private PublishedRocksState NewPublishedState(in EngineState state, long number) =>
        new(_database, state, _caches) { Number = number, IndexedFrom = _index.From };

    private IForwardCursor OpenStaged(byte[] start, byte[] end) => _staging.Merge(_database.Iterate(start, end), end);

    private byte[] WorkAt(long revision) => Keys.Superseded(_generation, new Revision(revision, 0), Obsolete.Row);

    /// <summary>
    /// Encodes a row. From cluster version 5 on, a large value is stored separately in the values table.
    /// </summary>
    private ReadOnlySpan<byte> WriteRow(
        ref byte[] buffer, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in RowHeader header, bool isLoaded)
    {
        if (!_mayStoreSizes || value.Length <= Rows.InlineBytesMax)
        {
            return Rows.Write(ref buffer, header, value);
        }

        Store(isLoaded, Keys.Value(_generation, key, header.Mod), value, isRead: true);
        return Rows.WriteSeparate(ref buffer, header, value.Length);
    }

    private void PutNewest(byte[] storedKey, ReadOnlySpan<byte> row, bool isNew)
    {
        _stagedSizes = _stagedSizes.Plus(DataSizes.Of(storedKey.Length - Keys.PrefixBytes, row), 0);
        _staging.Put(storedKey, row, isNew);
    }

    /// <summary>
    /// Looks up the latest version of a key. The result is cached, because the state machine reads a key just before
    /// writing it.
    /// </summary>
    [MemberNotNull(nameof(_foundKey))]
    private byte[]? Find(ReadOnlySpan<byte> key)
    {
        if (_foundKey is null || !_foundKey.AsSpan(Keys.PrefixBytes).SequenceEqual(key))
        {
            var storedKey = Keys.Plain(_generation, Table.Newest, key);
            _foundRow = _staging.Get(storedKey);
            _foundKey = storedKey;
        }

        return _foundRow;
    }

    /// <summary>
    /// Prepares to overwrite or delete a key: records the change in the index of changes, and copies the key's latest
    /// version, if any, to the history table.
    /// </summary>
    private (byte[] Place, byte[]? Row) Supersede(
        ReadOnlySpan<byte> key, Revision revision, bool isExtended = false, bool isDelete = false)
    {
        Invariant.Holds(
            IsLoading || revision.Main > _newest.State.Revision, "A staged revision is above the published one.");
        var before = Find(key);
        var storedKey = _foundKey;
        _foundKey = null;
        _index.Add(_staging.Batch, key, revision, isDelete);
        if (before is not null)
        {
            _stagedSizes = _stagedSizes.Plus(-DataSizes.Of(key.Length, before), 0);
            AddHistory(isLoaded: false, key, before, revision, isExtended);
        }

        return (storedKey, before);
    }

    /// <summary>
    /// Adds to the history table a version of a key that was overwritten or deleted at revision
    /// <paramref name="since"/>.
    /// </summary>
    /// <param name="isExtended">
    /// Whether the key's next version is stored as a delta that appends to this row. This row must then be kept until
    /// the key gets a complete value or a tombstone.
    /// </param>
    private void AddHistory(
        bool isLoaded, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, Revision since, bool isExtended)
    {
        var storedKey = Keys.History(_generation, key, Rows.Header(stored).Mod);
        Store(isLoaded, storedKey, Rows.WriteHistory(ref _historyRow, since.Main, stored), isRead: isExtended);
        _caches.MarkersOf(Table.History).OnCreated(storedKey, since.Main);
        if (!isExtended)
        {
            var isChain = Rows.IsDelta(stored);
            byte[] storedKeys = isChain
                ? [.. Keys.History(_generation, key, Rows.ChainStart(stored)), .. storedKey]
                : storedKey;
            AddWork(
                isLoaded, since, isChain ? Obsolete.Chain : Obsolete.Row, storedKeys, DataSizes.Of(key.Length, stored));
        }
    }

    /// <summary>
    /// Adds a tombstone to the history table. A compaction to any later revision may delete it, whether or not the key
    /// is written again.
    /// </summary>
    private void AddTombstone(bool isLoaded, ReadOnlySpan<byte> key, Revision revision)
    {
        var storedKey = Keys.History(_generation, key, revision);
        var row = Rows.Write(ref _row, new RowHeader(revision, 0, 0, 0, IsTombstone: true), default);
        Store(isLoaded, storedKey, Rows.WriteHistory(ref _historyRow, Rows.Tombstone, row));
        _caches.MarkersOf(Table.History).OnCreated(storedKey, revision.Main);
        var since = new Revision(revision.Main + 1, revision.Sub);
        AddWork(isLoaded, since, Obsolete.Tombstone, storedKey, DataSizes.Of(key.Length, row));
    }

    /// <summary>
    /// Adds an entry to the <c>Superseded</c> table, which lists the rows that history compaction must delete. From
    /// cluster version 5 on the entry includes the row's size, so that compaction can update the size totals without
    /// reading the row.
    /// </summary>
    private void AddWork(bool isLoaded, Revision since, Obsolete kind, byte[] storedKeys, long bytes)
    {
        _stagedSizes = _stagedSizes.Plus(0, bytes);
        if (_mayStoreSizes)
        {
            storedKeys = [.. storedKeys, 0, 0, 0, 0];
            kind |= Obsolete.Sized;
            BinaryPrimitives.WriteUInt32LittleEndian(storedKeys.AsSpan(^sizeof(uint)), (uint)bytes);
        }

        var entry = Keys.Superseded(_generation, since, kind);
        if (!isLoaded && (kind & Obsolete.Tombstone) != 0)
        {
            // Add the entry for a tombstone to the write batch later. Its RocksDB key is not adjacent to the key of the
            // entry for the deleted row, and RocksDB inserts faster when consecutive writes have adjacent keys.
            _staging.PutLater(entry, storedKeys);
        }
        else
        {
            Store(isLoaded, entry, storedKeys);
        }
    }

    /// <param name="isRead">
    /// Whether the applying thread may need to read the value back before the pending writes are published.
    /// </param>
    private void Store(bool isLoaded, byte[] key, ReadOnlySpan<byte> value, bool isRead = false)
    {
        if (isLoaded)
        {
            PutLoaded(key, value);
        }
        else if (isRead)
        {
            _staging.Put(key, value);
        }
        else
        {
            _staging.Batch.Put(key, value);
        }
    }
}
