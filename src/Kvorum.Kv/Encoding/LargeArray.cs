using System.Buffers;

// Each copy counts its own allocations. Kv's has another namespace, because the projects that see it have their own.
#if KV
namespace Kvorum.Kv;
#else
namespace Kvorum;
#endif

/// <summary>
/// Allocates arrays that may be as large as a stored value. This file is compiled into each project that needs it.
/// </summary>
/// <remarks>
/// This class works around two problems that occur under a heap limit. First, .NET 10 can fail to allocate a large
/// array although a third of the heap is free, because heap regions that held small objects stay committed until an
/// aggressive collection releases them. Second, unreachable large arrays can fill the heap, and then a small allocation
/// anywhere in the process fails.
/// </remarks>
internal static class LargeArray
{
    private const int RetriesMax = 4;

    /// <summary>The length from which a byte array goes on the large object heap: 85,000 minus its header.</summary>
    private const int LargeBytes = 85_000 - 24;

    private const long GarbageBytesMin = 32 << 20;

    /// <summary>
    /// The bytes of large arrays allocated since the full garbage collection numbered <see cref="_collection"/>.
    /// </summary>
    private static long _newBytes;
    private static int _collection;

    /// <summary>Allocates an uninitialized array.</summary>
    public static byte[] Allocate(int length)
    {
        KeepHeadroom(length);
        return Retry(static bytes => GC.AllocateUninitializedArray<byte>(bytes), length);
    }

    public static byte[] Zeroed(long length)
    {
        KeepHeadroom(length);
        return Retry(static bytes => new byte[bytes], length);
    }

    /// <summary>Rents an array from the shared pool.</summary>
    public static byte[] Rent(int length) => Retry(static bytes => ArrayPool<byte>.Shared.Rent(bytes), length);

    public static byte[] Copy(ReadOnlySpan<byte> bytes)
    {
        KeepHeadroom(bytes.Length);
        return Retry(static source => source.ToArray(), bytes);
    }

    /// <summary>
    /// Collects garbage if an allocation of this size would leave too little memory for small objects.
    /// </summary>
    public static void KeepHeadroom(long length)
    {
        if (length < LargeBytes)
        {
            return;
        }

        var last = GC.GetGCMemoryInfo();
        LimitGarbage(length, last);

        // The runtime reports committed memory only as of the last garbage collection. Assume the worst case: every
        // allocation since then committed new memory, and none reused free space in the heap.
        var limit = last.TotalAvailableMemoryBytes;
        var used = GC.GetTotalMemory(forceFullCollection: false) + length;
        var space = limit - last.TotalCommittedBytes;
        if (space - (used - SurvivorsOf(last)) > limit / 4)
        {
            return;
        }

        var blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
        var background = GC.GetGCMemoryInfo(GCKind.Background);
        var survivors = SurvivorsOf(blocking.Index > background.Index ? blocking : background);
        if (used - survivors > Math.Max(space / 2, limit / 32))
        {
            var returnsMemory = space < limit / 16;
            var mode = returnsMemory ? GCCollectionMode.Aggressive : GCCollectionMode.Forced;
            GC.Collect(GC.MaxGeneration, mode, blocking: true, compacting: returnsMemory);
        }

        static long SurvivorsOf(GCMemoryInfo collection) => collection.HeapSizeBytes - collection.FragmentedBytes;
    }

    /// <param name="allocate">Must have no side effects, because it may be called several times.</param>
    public static TResult Retry<TState, TResult>(Func<TState, TResult> allocate, TState state)
        where TState : allows ref struct
    {
        for (var retries = 0; ; retries++)
        {
            try
            {
                return allocate(state);
            }
            catch (OutOfMemoryException) when (retries < RetriesMax)
            {
                GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
            }
        }
    }

    /// <summary>
    /// Starts a background garbage collection once the large arrays allocated since the last full collection exceed the
    /// size of generation 2. That size determines the cost of a collection. Left to itself, the runtime lets
    /// unreachable large arrays accumulate in proportion to the live large arrays, which hold all of the memory
    /// engine's data.
    /// </summary>
    private static void LimitGarbage(long length, GCMemoryInfo last)
    {
        var collection = GC.CollectionCount(GC.MaxGeneration);
        if (Interlocked.Exchange(ref _collection, collection) != collection)
        {
            Interlocked.Exchange(ref _newBytes, 0);
        }

        var bytesMax = Math.Max(GarbageBytesMin, last.GenerationInfo[GC.MaxGeneration].SizeAfterBytes);
        if (Interlocked.Add(ref _newBytes, length) > bytesMax)
        {
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }
}
