namespace Kvorum.RocksDb;

/// <summary>Walks over stored keys in their order. One thread.</summary>
internal sealed unsafe class Cursor(Database database, nint handle) : IDisposable
{
    private nint _handle = handle;

    /// <summary>Valid until the cursor moves.</summary>
    public ReadOnlySpan<byte> Key
    {
        get
        {
            nuint length;
            var bytes = Native.rocksdb_iter_key(_handle, &length);
            return new ReadOnlySpan<byte>(bytes, (int)length);
        }
    }

    /// <summary>Valid until the cursor moves.</summary>
    public ReadOnlySpan<byte> Value
    {
        get
        {
            nuint length;
            var bytes = Native.rocksdb_iter_value(_handle, &length);
            return new ReadOnlySpan<byte>(bytes, (int)length);
        }
    }

    /// <summary>Goes to the first key at or after <paramref name="key"/>. False: there is none.</summary>
    public bool Seek(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
        {
            Native.rocksdb_iter_seek(_handle, bytes, (nuint)key.Length);
        }

        return IsAtKey();
    }

    /// <summary>Goes to the last key at or before <paramref name="key"/>. False: there is none.</summary>
    public bool SeekBack(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
        {
            Native.rocksdb_iter_seek_for_prev(_handle, bytes, (nuint)key.Length);
        }

        return IsAtKey();
    }

    /// <summary>Goes to the last key before <paramref name="key"/>. False: there is none.</summary>
    public bool SeekBefore(ReadOnlySpan<byte> key) => SeekBack(key) && (!Key.SequenceEqual(key) || MovePrevious());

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
            _handle = 0;
        }
    }

    /// <summary>A walk also ends when a block cannot be read: that must not look like the end of the data.</summary>
    private bool IsAtKey()
    {
        if (Native.rocksdb_iter_valid(_handle) != 0)
        {
            return true;
        }

        byte* error = null;
        Native.rocksdb_iter_get_error(_handle, &error);
        database.Check(error);
        return false;
    }
}
