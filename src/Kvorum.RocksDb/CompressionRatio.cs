namespace Kvorum.RocksDb;

/// <summary>Converts between raw sizes and sizes on disk, at the compression ratio of the database's files.</summary>
/// <param name="isCompressed">Whether the database compresses its files. If not, the ratio stays 1.</param>
internal sealed class CompressionRatio(Database database, bool isCompressed)
{
    /// <summary>
    /// The size on disk divided by the uncompressed size; at most 1. It is averaged over everything in the files:
    /// current rows, history, and obsolete data that RocksDB has not removed yet.
    /// </summary>
    private double _ratio = 1;

    /// <summary>The size of the files when the ratio was last measured.</summary>
    private long _fileBytes;

    public long ToFileBytes(long rawBytes) => (long)(rawBytes * Volatile.Read(ref _ratio));

    public long ToRawBytes(long fileBytes) => (long)(fileBytes / Volatile.Read(ref _ratio));

    /// <summary>Measures the ratio again if the size of the files has changed.</summary>
    public void Measure(long fileBytes)
    {
        if (!isCompressed || Interlocked.Exchange(ref _fileBytes, fileBytes) == fileBytes)
        {
            return;
        }

        var raw = database.SumOfTables("raw key size", "raw value size");
        Volatile.Write(ref _ratio, fileBytes > 0 && fileBytes < raw ? (double)fileBytes / raw : 1);
    }
}
