using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>How much memory and how many files a <see cref="RocksEngine"/> may take.</summary>
/// <remarks>
/// Memory use is roughly the block cache plus the write buffers plus allocator overhead. Every option may change
/// between restarts. Under a memory limit, the default cache is at most 1/12 of it, and the default write buffer 1/48.
/// </remarks>
public sealed record RocksOptions
{
    /// <summary>The size of the block cache in bytes, which also holds indexes and filters. Default 256 MiB.</summary>
    public long BlockCacheBytes { get; init; } = Math.Min(256L << 20, MemoryBytes / 12);

    /// <summary>The size of one write buffer (memtable), in bytes. Default 64 MiB.</summary>
    /// <remarks>
    /// This is also roughly how much a node replays from its log after a crash. A smaller buffer shortens the replay,
    /// but causes more RocksDB compaction.
    /// </remarks>
    public long WriteBufferBytes { get; init; } = Math.Min(64L << 20, MemoryBytes / 48);

    /// <summary>The maximum number of write buffers, including those being flushed. Default 3.</summary>
    public int WriteBuffersMax { get; init; } = 3;

    /// <summary>
    /// The bloom filter's bits per key. The filter avoids disk reads for missing keys, with about 1% false positives at
    /// 10 bits. Default 10; 0 for no filter.
    /// </summary>
    public int FilterBitsPerKey { get; init; } = 10;

    /// <summary>
    /// The maximum number of open files. The default is 1/8 of the process's limit, between 20 and 1,000.
    /// </summary>
    public int OpenFilesMax { get; init; } = FileDescriptors.EngineShare;

    /// <summary>The maximum number of background threads for flushes and compactions. Default 2.</summary>
    public int BackgroundThreadsMax { get; init; } = 2;

    /// <summary>Whether blocks are compressed (LZ4, and Zstandard when space gets short). Default true.</summary>
    public bool IsCompressed { get; init; } = true;

    /// <summary>
    /// The size in bytes above which the disk space of compacted history is reclaimed without delay. By default there
    /// is no such threshold.
    /// </summary>
    public long ReclaimAboveBytes { get; init; } = long.MaxValue;

    /// <summary>Disables RocksDB's automatic compactions, as for a database that is only verified.</summary>
    internal bool IsFrozen { get; init; }

    private static long MemoryBytes => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <exception cref="ArgumentOutOfRangeException">An option is out of range; the message names it.</exception>
    internal void Validate()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(BlockCacheBytes, 1L << 20);
        ArgumentOutOfRangeException.ThrowIfLessThan(WriteBufferBytes, 64L << 10);
        ArgumentOutOfRangeException.ThrowIfLessThan(WriteBuffersMax, 2);
        ArgumentOutOfRangeException.ThrowIfNegative(FilterBitsPerKey);
        ArgumentOutOfRangeException.ThrowIfLessThan(OpenFilesMax, 16);
        ArgumentOutOfRangeException.ThrowIfLessThan(BackgroundThreadsMax, 1);
    }
}
