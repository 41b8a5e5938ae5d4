using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>The engine's metadata records, background maintenance, and loading of snapshots.</summary>
internal sealed partial class RocksEngine
{
    /// <summary>The maximum number of compacted rows that one step of background maintenance deletes.</summary>
    private const int DroppedRowsMax = 1_024;

    /// <summary>
    /// While a snapshot is being loaded, the write batch is written to the database whenever it reaches this size. The
    /// batch holds the list of rows that history compaction will later delete.
    /// </summary>
    private const long LoadedBytesMax = 1 << 20;

    /// <summary>
    /// The key of the row most recently read while loading a snapshot. That row is buffered until the next row shows
    /// whether the key has a later version, because a key's latest version is stored in a different table from its
    /// older versions.
    /// </summary>
    private byte[] _loadedKey = [];

    private int _loadedKeyLength;
    private byte[] _loadedRow = [];
    private int _loadedRowLength;
    private RowHeader _loadedHeader;
    private bool _hasLoaded;

    public void PutRecord(RecordTable table, ReadOnlySpan<byte> id, ReadOnlySpan<byte> content) =>
        _staging.Put(Keys.Plain(_generation, TableOf(table), id), content);

    public void DeleteRecord(RecordTable table, ReadOnlySpan<byte> id) =>
        _staging.Delete(Keys.Plain(_generation, TableOf(table), id));

    public void ScanRecords(RecordTable table, RecordRead read)
    {
        var (start, end) = Keys.Bounds(_generation, TableOf(table), KeyRange.From([]));
        using var cursor = OpenStaged(start, end);
        for (var isAtKey = cursor.Seek(start); isAtKey; isAtKey = cursor.MoveNext())
        {
            read(cursor.Key[Keys.PrefixBytes..], cursor.Value);
        }
    }

    public bool DoMaintenance()
    {
        if (IsLoading)
        {
            return false;
        }

        _caches.Probe(_newest);
        var hasMore = DropCompacted() | _index.DropSlice(_newest.State.Compacted, _batch);
        var rebuilds = !hasMore && _index.From > 0 && _disk.FreeBytes >= RequiredFreeBytes;
        if (rebuilds)
        {
            _index.RebuildSlice(_newest, _batch);
        }

        if (!_batch.IsEmpty)
        {
            StoreSizes(_batch);
            _database.Write(_batch);
            Enter(_newest.State); // Renew the RocksDB snapshot: the old one would keep the deleted rows.
        }

        var isCounting = CountSlice();
        if (IsReclaimDue(isDropping: hasMore))
        {
            ChooseCompression(); // After a restart with a lower quota, Publish may not have called this yet.
            _reclaimer.Request();
            _droppedBytes = 0;
        }

        return isCounting || hasMore || (rebuilds && _index.From > 0);
    }

    /// <summary>Deletes a limited number of the rows that compaction has made obsolete.</summary>
    /// <returns>Whether more such rows may remain.</returns>
    private bool DropCompacted()
    {
        if (Keys.RevisionOf(_workStart).Main > _newest.State.Compacted)
        {
            return false;
        }

        var dropped = 0;
        var end = WorkAt(_newest.State.Compacted + 1);
        using var cursor = _database.Iterate(_workStart, end);
        var isAtKey = cursor.Seek(_workStart);
        for (; isAtKey && dropped < DroppedRowsMax; isAtKey = cursor.MoveNext())
        {
            var bytes = _isCounted || _count is not null
                ? WorkEntry.Bytes(_database, cursor, _database.NewestReads)
                : 1;
            _sizes = _sizes.Plus(0, -bytes);
            _droppedBytes += bytes;
            dropped += WorkEntry.Drop(_database, cursor, _batch);
        }

        _workStart = isAtKey ? cursor.Key.ToArray() : end;
        _reclaimer.Markers += dropped;
        return isAtKey;
    }

    public void Clear()
    {
        // Load into a new generation (key prefix), so that the old state stays intact until the new one is published.
        _staging.Clear();
        _batch.Clear();
        Array.ForEach(_loaders, loader => loader.Discard());
        _foundKey = null;
        _hasLoaded = false;
        EndCount();
        _stagedSizes = default;
        _generation++;
        // Create new caches instead of clearing the old ones, which open views still use.
        _caches = new ScanCaches(0);
        _index = new ChangeIndex(_database, _generation);
        _keyCount = 0;
        _compacted = 0;
        _workStart = WorkAt(0);
    }

    /// <summary>Does nothing, because the published rows are on disk.</summary>
    public void Discard() { }

    public void Load(in Row row)
    {
        var isNewestBefore = !row.Key.SequenceEqual(_loadedKey.AsSpan(0, _loadedKeyLength));
        WriteLoaded(isNewestBefore, row.Header.Mod);
        if (_loadedKey.Length < row.Key.Length)
        {
            _loadedKey = new byte[row.Key.Length * 2];
        }

        row.Key.CopyTo(_loadedKey);
        _loadedKeyLength = row.Key.Length;
        _loadedHeader = row.Header;
        _loadedRowLength = WriteRow(ref _loadedRow, row.Key, row.Value, row.Header, isLoaded: true).Length;
        _hasLoaded = true;
    }

    public void LoadDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header)
    {
        WriteLoaded(isNewest: false, header.Mod, isExtended: true);
        _loadedHeader = header;
        var chainStart = Rows.ChainStart(_loadedRow.AsSpan(0, _loadedRowLength));
        _loadedRowLength = Rows.WriteDelta(ref _loadedRow, header, chainStart, delta).Length;
    }

    public void LoadCompacted(long revision) => _compacted = revision;

    private static Table TableOf(RecordTable table) => (Table)((int)Table.Records + (int)table);

    private void EndLoading()
    {
        WriteLoaded(isNewest: true, default);
        _hasLoaded = false;
        Array.ForEach(_loaders, loader => loader.Flush());
        if (!_batch.IsEmpty)
        {
            _database.Write(_batch);
        }
    }

    private void WriteLoaded(bool isNewest, Revision since, bool isExtended = false)
    {
        if (!_hasLoaded)
        {
            return;
        }

        var key = _loadedKey.AsSpan(0, _loadedKeyLength);
        if (_loadedHeader.IsTombstone)
        {
            AddTombstone(isLoaded: true, key, _loadedHeader.Mod);
        }
        else if (isNewest)
        {
            PutLoaded(Keys.Plain(_generation, Table.Newest, key), _loadedRow.AsSpan(0, _loadedRowLength));
            _stagedSizes = _stagedSizes.Plus(DataSizes.Of(key.Length, _loadedRow.AsSpan(0, _loadedRowLength)), 0);
            _keyCount++;
        }
        else
        {
            AddHistory(isLoaded: true, key, _loadedRow.AsSpan(0, _loadedRowLength), since, isExtended);
        }

        if (_batch.Length >= LoadedBytesMax)
        {
            _database.Write(_batch);
        }
    }

    private void PutLoaded(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        switch (Keys.TableOf(key))
        {
            case Table.Newest: _loaders[0].Put(key, value); break;
            case Table.History: _loaders[1].Put(key, value); break;
            case Table.Values: _loaders[2].Put(key, value); break;
            default: _batch.Put(key, value); break;
        }
    }
}
