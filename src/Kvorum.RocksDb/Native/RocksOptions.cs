using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>How much memory and how many files a <see cref="RocksEngine"/> may take.</summary>
/// <remarks>
/// Memory is about the block cache, the write buffers and what the allocator adds. All of it can be changed from one
/// start to the next. Under a memory limit the default cache is at most 1/12 of it, the default write buffer 1/48.
/// </remarks>
public sealed record RocksOptions
{
    /// <summary>Bytes of the cache for blocks of files, indexes and filters included. Default 256 MiB.</summary>
    public long BlockCacheBytes { get; init; } = Math.Min(256L << 20, MemoryBytes / 12);

    /// <summary>Bytes of new rows gathered in memory before they become a file. Default 64 MiB.</summary>
    /// <remarks>
    /// It is also about what a node that was killed applies again from its log. Smaller: less to apply, more merging.
    /// </remarks>
    public long WriteBufferBytes { get; init; } = Math.Min(64L << 20, MemoryBytes / 48);

    /// <summary>The most write buffers, those that are being written to files included. Default 3.</summary>
    public int WriteBuffersMax { get; init; } = 3;

    /// <summary>
    /// Bits of a bloom filter per key, so that a key that is not there costs no read: 10 let one in a hundred through.
    /// Default 10; 0 for no filter.
    /// </summary>
    public int FilterBitsPerKey { get; init; } = 10;

    /// <summary>The most files held open. Default 1,000, and at most 1/8 of the process's limit.</summary>
    public int OpenFilesMax { get; init; } = FileDescriptors.EngineShare;

    /// <summary>Threads that write and merge files in the background. Default 2.</summary>
    public int BackgroundThreadsMax { get; init; } = 2;

    /// <summary>Whether blocks are compressed (LZ4, and Zstandard when space gets short). Default true.</summary>
    public bool IsCompressed { get; init; } = true;

    /// <summary>Above this size, the space of compacted history is freed at once. Default: no such size.</summary>
    public long ReclaimAboveBytes { get; init; } = long.MaxValue;

    /// <summary>Disables automatic merges, as for a database that is only verified.</summary>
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
