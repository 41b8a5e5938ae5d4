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
    /// <summary>
    /// The part of the heap to keep uncommitted. It is capped at what a burst needs, because the collections that
    /// restore it pause the node.
    /// </summary>
    private readonly long _headroomBytes = Math.Min(heapBytesMax / 12, 64 << 20);

    /// <summary>The smallest measurement since the last full collection.</summary>
    private long _bytesMin;

    public HeapHeadroom()
        : this(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, CommittedBytes, Collect)
    {
    }

    /// <summary>Collects garbage if the heap has grown into its headroom.</summary>
    /// <returns>
    /// The bytes that the caller should free, so that three times the headroom is free; 0 if nearly twice the headroom
    /// is free already, or no full collection ran.
    /// </returns>
    public long MakeRoom()
    {
        var bytes = measure();
        var threshold = heapBytesMax - _headroomBytes;
        var step = _headroomBytes / 4;
        _bytesMin = Math.Min(_bytesMin, bytes);

        // If the last collection did not help, collect again only after the heap has grown by another step.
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

    /// <summary>
    /// Estimates the committed bytes. The runtime reports them as of the last collection, so this adds everything
    /// allocated since.
    /// </summary>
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
