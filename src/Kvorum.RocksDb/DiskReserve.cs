using System.IO.Enumeration;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>Compares the free disk space with what RocksDB needs, since a failed write stops it. Thread-safe.</summary>
internal sealed class DiskReserve(string path, Database database)
{
    /// <summary>
    /// The approximate extra disk space that a RocksDB compaction needs before it deletes its input files.
    /// </summary>
    public const long MergedBytesMax = 1L << 30;

    /// <summary>Room for the manifest, and for the index and footer of a small file.</summary>
    public const long MetadataBytes = 1 << 20;

    /// <summary>
    /// The typical file bytes that deleting a key adds besides its value: a tombstone, a marker and three index
    /// entries.
    /// </summary>
    private const int DeletedKeyBytes = 128;

    /// <summary>Those entries repeat the key. Even so, they compress to less than this multiple of the row.</summary>
    private const int DeletedRowFactor = 3;

    private long _freeBytes = long.MaxValue;

    /// <summary>The free bytes at the last measurement.</summary>
    public long FreeBytes => Volatile.Read(ref _freeBytes);

    /// <summary>
    /// Returns the file bytes that deleting all keys would add. A delete copies a small value to the history, and only
    /// refers to a large one.
    /// </summary>
    /// <param name="liveBytes">The file bytes of the keys' current versions.</param>
    public static long BytesToDelete(long liveBytes, long keys) => Math.Min(
        DeletedRowFactor * liveBytes, Math.Min(liveBytes, keys * Rows.InlineBytesMax) + (keys * DeletedKeyBytes));

    /// <exception cref="IOException">Less is free. The HResult is ENOSPC.</exception>
    public void Demand(long neededBytes)
    {
        var free = MeasureFree();
        if (free < neededBytes)
        {
            throw new IOException(
                $"'{path}' has {free >> 20} MiB free; its next files may need {neededBytes >> 20} MiB.",
                DiskErrors.NoSpace);
        }
    }

    /// <summary>Returns the free bytes that remain after a flush, a compaction and a delete of all keys.</summary>
    /// <param name="newest">The engine's state. If it was just released, the database may be closed.</param>
    /// <returns>Null in that case.</returns>
    public long? MeasureSpare(PublishedRocksState newest, long liveBytes)
    {
        if (!newest.TryAddReference())
        {
            return null;
        }

        try
        {
            // A flush that ends during these calls is then counted twice, and not missed.
            var buffered = database.Property("rocksdb.cur-size-all-mem-tables");
            var used = buffered + database.Property("rocksdb.live-sst-files-size");
            var merged = Math.Min(MergedBytesMax, used + BytesToDelete(liveBytes, newest.State.KeyCount));
            var written = UnfinishedBytes();
            var free = MeasureFree();

            // What a running compaction has written is part of its reserve. Otherwise each one could refuse writes.
            return free - buffered - Math.Max(0, merged - Math.Min(written, UnfinishedBytes()));
        }
        finally
        {
            newest.Release();
        }
    }

    private long MeasureFree()
    {
        var free = DiskSpace.Of(path).FreeBytes;
        Volatile.Write(ref _freeBytes, free);
        return free;
    }

    /// <summary>Returns the size of the files that running compactions have not added to the database yet.</summary>
    private long UnfinishedBytes()
    {
        if (FreeBytes > 4 * MergedBytesMax || database.Property("rocksdb.num-running-compactions") == 0)
        {
            return 0;
        }

        var sizes = new FileSystemEnumerable<long>(
            path, static (ref entry) => entry.FileName.EndsWith(".sst") ? entry.Length : 0);
        return Math.Max(0, sizes.Sum() - database.Property("rocksdb.total-sst-files-size"));
    }
}
