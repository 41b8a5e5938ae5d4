using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Records, compaction, and loading a snapshot.</summary>
public sealed partial class RocksEngine
{
    /// <summary>Rows that one piece of background work drops.</summary>
    private const int DroppedRowsMax = 1_024;

    /// <summary>The work list of a snapshot is written in batches of this size.</summary>
    private const long LoadedBytesMax = 1 << 20;

    /// <summary>The row loaded last: whether it is a key's newest is known when the next one comes.</summary>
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
        ArgumentNullException.ThrowIfNull(read);
        using var cursor = _staging.OpenCursor();
        var isAtKey = cursor.Seek(Keys.Plain(_generation, TableOf(table), default));
        while (isAtKey && Keys.IsIn(cursor.Key, _generation, TableOf(table)))
        {
            read(cursor.Key[Keys.PrefixBytes..], cursor.Value);
            isAtKey = cursor.MoveNext();
        }
    }

    public bool DoMaintenance()
    {
        if (IsLoading)
        {
            return false;
        }

        var hasMore = _supersededFrom <= _newest.State.Compacted && DropCompacted();
        if ((!hasMore || _isCounted) && IsReclaimDue())
        {
            Enter(_newest.State); // The published view predates the drops, and would keep their rows.
            _reclaimer.Request();
            _droppedBytes = 0;
        }

        return CountSlice() || hasMore;
    }

    /// <returns>Whether more rows may be left to drop.</returns>
    private bool DropCompacted()
    {
        var dropped = 0;
        using var cursor = _database.OpenCursor(_database.NewestReads);
        var isAtKey = cursor.Seek(Keys.Superseded(_generation, new Revision(_supersededFrom, 0), Obsolete.Row));
        while (isAtKey && Keys.IsIn(cursor.Key, _generation, Table.Superseded))
        {
            _supersededFrom = Keys.SupersededMain(cursor.Key);
            if (_supersededFrom > _newest.State.Compacted || dropped >= DroppedRowsMax)
            {
                break;
            }

            var bytes = _isCounted || _count is not null ? ObsoleteBytes(cursor, _database.NewestReads) : 1;
            (_sizes, _droppedBytes) = (_sizes.Plus(0, -bytes), _droppedBytes + bytes);
            dropped += Drop((Obsolete)cursor.Key[^1], cursor.Value);
            _batch.Delete(cursor.Key);
            isAtKey = cursor.MoveNext();
        }

        if (!_batch.IsEmpty)
        {
            StoreSizes(_batch.Put);
            _database.Write(_batch);
        }

        return dropped >= DroppedRowsMax;
    }

    public void Clear()
    {
        // What is loaded from now on is under a new generation, so that the state before stays until it is published.
        _staging.Clear();
        _batch.Clear();
        Array.ForEach(_loaders, loader => loader.Discard());
        _foundKey = null;
        _hasLoaded = false;
        EndCount();
        _stagedSizes = default;
        _generation++;
        _counter = new KeyCounter(0); // The views of the old generation keep theirs.
        (_keyCount, _compacted, _supersededFrom) = (0, 0, 0);
    }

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

    /// <returns>The number of history rows deleted.</returns>
    private int Drop(Obsolete kind, ReadOnlySpan<byte> entry)
    {
        var isSized = (kind & Obsolete.Sized) != 0;
        var mayBeSeparate = !isSized
            || BinaryPrimitives.ReadUInt32LittleEndian(entry[^sizeof(uint)..]) > Rows.InlineBytesMax;
        entry = isSized ? entry[..^sizeof(uint)] : entry;
        if (mayBeSeparate)
        {
            _batch.Delete(Keys.ValueOf((kind & Obsolete.Chain) == 0 ? entry : entry[..(entry.Length / 2)]));
        }

        if ((kind & Obsolete.Chain) == 0)
        {
            _batch.Delete(entry);
            return 1;
        }

        // Point deletes, because many range tombstones slow down every read.
        var last = entry[(entry.Length / 2)..];
        var count = 1;
        using var cursor = _database.OpenCursor(_database.NewestReads);
        for (var isAtKey = cursor.Seek(entry[..last.Length]);
            isAtKey && cursor.Key.SequenceCompareTo(last) < 0; isAtKey = cursor.MoveNext())
        {
            _batch.Delete(cursor.Key);
            count++;
        }

        _batch.Delete(last);
        return count;
    }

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
            AddTombstone(PutLoaded, key, _loadedHeader.Mod);
        }
        else if (isNewest)
        {
            PutLoaded(Keys.Plain(_generation, Table.Newest, key), _loadedRow.AsSpan(0, _loadedRowLength));
            _stagedSizes = _stagedSizes.Plus(DataSizes.Of(key.Length, _loadedRow.AsSpan(0, _loadedRowLength)), 0);
            _keyCount++;
        }
        else
        {
            AddHistory(PutLoaded, key, _loadedRow.AsSpan(0, _loadedRowLength), since, isExtended);
        }

        if (_batch.Bytes >= LoadedBytesMax)
        {
            _database.Write(_batch);
        }
    }

    private void PutLoaded(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        switch ((Table)key[Keys.PrefixBytes - 1])
        {
            case Table.Newest: _loaders[0].Put(key, value); break;
            case Table.History: _loaders[1].Put(key, value); break;
            case Table.Values: _loaders[2].Put(key, value); break;
            default: _batch.Put(key, value); break;
        }
    }

    /// <summary>Removes what a snapshot replaced, or what is left of one that was not loaded to its end.</summary>
    private void DropOtherGenerations()
    {
        if (_generation > 1)
        {
            _batch.DeleteRange(Keys.Generation(1), Keys.Generation(_generation));
        }

        // A needless range tombstone would keep the next snapshot's files out of the last level.
        using var cursor = _database.OpenCursor(_database.NewestReads);
        if (cursor.Seek(Keys.Generation(_generation + 1)))
        {
            _batch.DeleteRange(Keys.Generation(_generation + 1), Keys.Generation(uint.MaxValue));
        }

        _database.Write(_batch);
    }
}
