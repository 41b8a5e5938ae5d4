namespace Kvorum.Server;

/// <summary>
/// Keeps part of the heap uncommitted during a burst, which outruns the background collections of
/// <see cref="HeapLimit"/>. Only one thread may use it at a time.
/// </summary>
/// <remarks>
/// Once the whole heap is committed, an allocation can fail although much of it is free (see <c>LargeArray</c>).
/// </remarks>
/// <param name="measure">Returns an upper bound of the committed bytes, which is exact after a collection.</param>
/// <param name="collect">Collects garbage up to a generation. A full collection also returns the free memory.</param>
internal sealed class HeapHeadroom(long heapBytesMax, Func<long> measure, Action<int> collect)
{
    /// <summary>A collection stops the node, so a large heap gets no more headroom than a burst needs.</summary>
    private readonly long _headroomBytes = Math.Min(heapBytesMax / 12, 64 << 20);

    /// <summary>The smallest measurement since the last full collection.</summary>
    private long _bytesMin;

    public HeapHeadroom()
        : this(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, CommittedBytes, Collect)
    {
    }

    /// <summary>Collects garbage if the heap has grown into its headroom.</summary>
    /// <returns>The bytes to free for three times the headroom; 0 if nearly twice the headroom is free.</returns>
    public long MakeRoom()
    {
        var bytes = measure();
        var threshold = heapBytesMax - _headroomBytes;
        var step = _headroomBytes / 4;
        _bytesMin = Math.Min(_bytesMin, bytes);

        // A collection that did not help is repeated only after growth.
        if (bytes <= Math.Max(threshold, _bytesMin + step))
        {
            return 0;
        }

        collect(1);
        if (measure() <= threshold - step)
        {
            return 0;
        }

        collect(GC.MaxGeneration);
        _bytesMin = measure();
        var freeBytes = heapBytesMax - _bytesMin;
        return freeBytes < (2 * _headroomBytes) - step ? (3 * _headroomBytes) - freeBytes : 0;
    }

    /// <summary>The runtime reports them as of a collection, so this adds everything allocated since.</summary>
    private static long CommittedBytes()
    {
        var last = GC.GetGCMemoryInfo();
        var newBytes = GC.GetTotalMemory(forceFullCollection: false) - (last.HeapSizeBytes - last.FragmentedBytes);
        return last.TotalCommittedBytes + Math.Max(0, newBytes);
    }

    private static void Collect(int generation)
    {
        var mode = generation == GC.MaxGeneration ? GCCollectionMode.Aggressive : GCCollectionMode.Forced;
        GC.Collect(generation, mode, blocking: true, compacting: true);
    }
}
