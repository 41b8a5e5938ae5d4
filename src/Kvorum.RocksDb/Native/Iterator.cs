using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>Iterates forward over stored keys. Not thread-safe.</summary>
internal interface IForwardCursor : IDisposable
{
    /// <summary>The current key, valid until the cursor moves.</summary>
    ReadOnlySpan<byte> Key { get; }

    /// <summary>The current value, valid until the cursor moves.</summary>
    ReadOnlySpan<byte> Value { get; }

    /// <summary>Moves to the first key at or after <paramref name="key"/>. Returns false if there is none.</summary>
    bool Seek(ReadOnlySpan<byte> key);

    bool MoveNext();
}

/// <summary>
/// Wraps a RocksDB iterator. The iterator is always given key bounds. Without them, one move could step over every
/// deletion marker up to the next live key, even if that key is far outside the wanted range.
/// </summary>
internal sealed unsafe class Iterator : IForwardCursor
{
    private const int WalkReadAheadBytes = 2 << 20;

    private readonly Database _database;
    private readonly nint _options;

    /// <summary>The bounds, copied to native memory because RocksDB keeps pointers to them.</summary>
    private readonly byte* _bounds;

    private nint _handle;
    private byte* _key;
    private int _keyLength;

    /// <param name="snapshot">The snapshot to read; 0 for the latest data.</param>
    /// <param name="end">The exclusive upper bound.</param>
    /// <param name="skipsMax">
    /// A move stops after skipping this many deletion markers and old versions; null for no limit.
    /// </param>
    /// <param name="isFullScan">
    /// Whether this is a full scan, which reads ahead and does not fill the block cache.
    /// </param>
    public Iterator(
        Database database, nint snapshot, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, int? skipsMax = null,
        bool isFullScan = false)
    {
        _database = database;
        _bounds = (byte*)NativeMemory.Alloc((nuint)(start.Length + end.Length));
        start.CopyTo(new Span<byte>(_bounds, start.Length));
        end.CopyTo(new Span<byte>(_bounds + start.Length, end.Length));
        _options = Native.rocksdb_readoptions_create();
        Native.rocksdb_readoptions_set_iterate_lower_bound(_options, _bounds, (nuint)start.Length);
        Native.rocksdb_readoptions_set_iterate_upper_bound(_options, _bounds + start.Length, (nuint)end.Length);
        Native.rocksdb_readoptions_set_max_skippable_internal_keys(_options, (ulong)(skipsMax ?? 0));
        if (snapshot != 0)
        {
            Native.rocksdb_readoptions_set_snapshot(_options, snapshot);
        }

        if (isFullScan)
        {
            Native.rocksdb_readoptions_set_fill_cache(_options, 0);
            Native.rocksdb_readoptions_set_readahead_size(_options, WalkReadAheadBytes);
        }

        _handle = Native.rocksdb_create_iterator(database.Handle, _options);
    }

    public ReadOnlySpan<byte> Key => new(_key, _keyLength);

    public ReadOnlySpan<byte> Value
    {
        get
        {
            nuint length;
            var bytes = Native.rocksdb_iter_value(_handle, &length);
            return new ReadOnlySpan<byte>(bytes, (int)length);
        }
    }

    /// <summary>Whether the last move returned false because of the skip limit, so there may be more keys.</summary>
    public bool HasReachedSkipLimit { get; private set; }

    public bool Seek(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
        {
            Native.rocksdb_iter_seek(_handle, bytes, (nuint)key.Length);
        }

        return IsAtKey();
    }

    /// <summary>Moves to the last key before <paramref name="key"/>. Returns false if there is none.</summary>
    public bool SeekBefore(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
        {
            Native.rocksdb_iter_seek_for_prev(_handle, bytes, (nuint)key.Length);
        }

        return IsAtKey() && (!Key.SequenceEqual(key) || MovePrevious());
    }

    public bool MoveNext()
    {
        Native.rocksdb_iter_next(_handle);
        return IsAtKey();
    }

    public bool MovePrevious()
    {
        Native.rocksdb_iter_prev(_handle);
        return IsAtKey();
    }

    public void Dispose()
    {
        if (_handle != 0)
        {
            Native.rocksdb_iter_destroy(_handle);
            Native.rocksdb_readoptions_destroy(_options);
            NativeMemory.Free(_bounds);
            _handle = 0;
        }
    }

    /// <summary>
    /// Whether the iterator is valid. A read error throws, so that it is not mistaken for the end of the data.
    /// </summary>
    private bool IsAtKey()
    {
        if (Native.rocksdb_iter_valid(_handle) != 0)
        {
            nuint length;
            _key = Native.rocksdb_iter_key(_handle, &length);
            _keyLength = (int)length;
            HasReachedSkipLimit = false;
            return true;
        }

        byte* error = null;
        Native.rocksdb_iter_get_error(_handle, &error);
        _keyLength = 0;
        HasReachedSkipLimit =
            MemoryMarshal.CreateReadOnlySpanFromNullTerminated(error).IndexOf("internal keys skipped"u8) >= 0;
        if (HasReachedSkipLimit)
        {
            Native.rocksdb_free(error);
        }
        else
        {
            _database.Check(error);
        }

        return false;
    }
}
