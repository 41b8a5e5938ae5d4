namespace Kvorum.Server.Load;

/// <summary>
/// Forces garbage collections during a burst of allocations, so that part of the heap limit (the headroom) stays
/// uncommitted. The background collections of <see cref="HeapLimit"/> cannot keep up with such a burst. Only one thread
/// may use this class at a time.
/// </summary>
/// <remarks>
/// Once the whole heap is committed, an allocation can fail although much of it is free (see <c>LargeArray</c>).
/// </remarks>
/// <param name="heapBytesMax">The heap limit at the start.</param>
/// <param name="measure">Returns an upper bound of the committed bytes, which is exact after a collection.</param>
/// <param name="collect">Collects garbage up to a generation. A full collection also returns the free memory.</param>
internal sealed class HeapHeadroom(long heapBytesMax, Func<long> measure, Action<int> collect)
{
    /// <summary>
    /// The number of heap bytes to keep uncommitted. It is no larger than a burst of allocations needs, because the
    /// garbage collections that keep it free pause the node.
    /// </summary>
    private readonly long _headroomBytes = Math.Min(heapBytesMax / 12, 64 << 20);

    /// <summary>Returns the current heap limit, which <see cref="ProcessMemory"/> can change.</summary>
    private readonly Func<long> _readLimit = () => heapBytesMax;

    /// <summary>The smallest measurement since the last full collection.</summary>
    private long _bytesMin;

    public HeapHeadroom()
        : this(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, CommittedBytes, Collect) =>
        _readLimit = static () => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Collects garbage if the heap has grown into its headroom.</summary>
    /// <returns>
    /// The number of bytes that the caller should release to bring the free memory up to three times the headroom.
    /// Returns 0 if no full collection was needed, or if that collection left at least 1.75 times the headroom free.
    /// </returns>
    public long MakeRoom()
    {
        var bytes = measure();
        var bytesMax = _readLimit();
        var threshold = bytesMax - _headroomBytes;
        var step = _headroomBytes / 4;
        _bytesMin = Math.Min(_bytesMin, bytes);

        // Do nothing below the threshold. If the last full collection left the heap near or above the threshold, also
        // wait until the heap has grown by a quarter of the headroom ('step').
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
        var freeBytes = bytesMax - _bytesMin;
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
