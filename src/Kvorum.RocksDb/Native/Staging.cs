namespace Kvorum.RocksDb;

/// <summary>Changes that only the writer sees until they are written together: a batch with an index over it.</summary>
internal sealed unsafe class Staging(Database database) : IDisposable
{
    /// <summary>What the last <see cref="Find"/> returned; RocksDB's memory, ours to free.</summary>
    private byte* _found;

    private int _foundLength;

    public nint Handle { get; private set; } = Native.rocksdb_writebatch_wi_create(0, 1);

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        fixed (byte* keyBytes = key, valueBytes = value)
        {
            Native.rocksdb_writebatch_wi_put(Handle, keyBytes, (nuint)key.Length, valueBytes, (nuint)value.Length);
        }
    }

    public void Delete(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
        {
            Native.rocksdb_writebatch_wi_delete(Handle, bytes, (nuint)key.Length);
        }
    }

    /// <summary>What stands under a key, staged or written.</summary>
    /// <param name="value">Valid until the next find.</param>
    public bool Find(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        FreeFound();
        _found = Get(key, out _foundLength);
        return FoundLast(out value);
    }

    /// <summary>False unless the key has exactly as many bytes as the destination. Keeps the last find.</summary>
    public bool TryCopy(ReadOnlySpan<byte> key, Span<byte> destination)
    {
        var value = Get(key, out var length);
        var isCopied = value != null && length == destination.Length
            && new ReadOnlySpan<byte>(value, length).TryCopyTo(destination);
        Native.rocksdb_free(value);
        return isCopied;
    }

    /// <summary>What the last find returned, again.</summary>
    public bool FoundLast(out ReadOnlySpan<byte> value)
    {
        value = _found == null ? default : new ReadOnlySpan<byte>(_found, _foundLength);
        return _found != null;
    }

    /// <summary>Walks over what is staged and what is written; nothing may be staged meanwhile.</summary>
    public Cursor OpenCursor() => new(database, Native.rocksdb_writebatch_wi_create_iterator_with_base(
        Handle, Native.rocksdb_create_iterator(database.Handle, database.NewestReads)));

    public void Clear() => Native.rocksdb_writebatch_wi_clear(Handle);

    public void Dispose()
    {
        FreeFound();
        if (Handle != 0)
        {
            Native.rocksdb_writebatch_wi_destroy(Handle);
            Handle = 0;
        }
    }

    private byte* Get(ReadOnlySpan<byte> key, out int length)
    {
        byte* error = null;
        byte* value;
        nuint found;
        fixed (byte* bytes = key)
        {
            value = Native.rocksdb_writebatch_wi_get_from_batch_and_db(
                Handle, database.Handle, database.NewestReads, bytes, (nuint)key.Length, &found, &error);
        }

        database.Check(error);
        length = (int)found;
        return value;
    }

    private void FreeFound()
    {
        if (_found != null)
        {
            Native.rocksdb_free(_found);
            _found = null;
        }
    }
}
