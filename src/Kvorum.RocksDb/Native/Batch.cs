namespace Kvorum.RocksDb;

/// <summary>
/// A RocksDB write batch. Its changes are applied atomically when the batch is written, and cannot be read before then.
/// </summary>
internal sealed unsafe class Batch : IDisposable
{
    /// <summary>
    /// A batch larger than this is recreated when it is cleared, because clearing does not free its memory.
    /// </summary>
    private const long KeptBytesMax = 16 << 20;

    public nint Handle { get; private set; } = Native.rocksdb_writebatch_create();

    /// <summary>The length of the encoded batch. Right after a put, the encoding ends with that put's value.</summary>
    public long Length
    {
        get
        {
            nuint length;
            Native.rocksdb_writebatch_data(Handle, &length);
            return (long)length;
        }
    }

    public bool IsEmpty { get; private set; } = true;

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        fixed (byte* keyBytes = key, valueBytes = value)
        {
            Native.rocksdb_writebatch_put(Handle, keyBytes, (nuint)key.Length, valueBytes, (nuint)value.Length);
        }

        IsEmpty = false;
    }

    public void Delete(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
        {
            Native.rocksdb_writebatch_delete(Handle, bytes, (nuint)key.Length);
        }

        IsEmpty = false;
    }

    public void DeleteRange(ReadOnlySpan<byte> start, ReadOnlySpan<byte> end)
    {
        fixed (byte* startBytes = start, endBytes = end)
        {
            Native.rocksdb_writebatch_delete_range(
                Handle, startBytes, (nuint)start.Length, endBytes, (nuint)end.Length);
        }

        IsEmpty = false;
    }

    /// <summary>Returns part of the encoded batch, valid until the next change.</summary>
    public ReadOnlySpan<byte> Slice(long offset, int length)
    {
        nuint all;
        return new ReadOnlySpan<byte>(Native.rocksdb_writebatch_data(Handle, &all) + offset, length);
    }

    public void Clear()
    {
        if (Length > KeptBytesMax)
        {
            Dispose();
            Handle = Native.rocksdb_writebatch_create();
        }

        Native.rocksdb_writebatch_clear(Handle);
        IsEmpty = true;
    }

    public void Dispose()
    {
        if (Handle != 0)
        {
            Native.rocksdb_writebatch_destroy(Handle);
            Handle = 0;
        }
    }
}
