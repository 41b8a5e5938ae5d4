namespace Kvorum.Server;

/// <summary>
/// A safety net that compares the memory budget with the real size of the heap. The budget does not track all memory,
/// for example the finished streams that the web server pools for each connection. Not thread-safe.
/// </summary>
internal sealed class HeapLimit(TimeProvider time)
{
    /// <summary>While memory is withheld from clients, the heap is measured this often.</summary>
    private static readonly TimeSpan MeasureInterval = TimeSpan.FromSeconds(2);

    private long _freeBytesMin = long.MaxValue;
    private long _lastFullIndex;
    private long _requestedAtIndex;
    private long _requestedAt;

    /// <summary>The extra bytes that clients and history must leave free to make up for untracked memory.</summary>
    public long UnaccountedBytes { get; private set; }

    /// <param name="unusedBytes">The bytes that clients could still reserve, according to the budget.</param>
    /// <param name="mayShrink">Whether clients hold memory that can be reclaimed.</param>
    public void Update(long unusedBytes, bool mayShrink)
    {
        var last = GC.GetGCMemoryInfo();
        var background = GC.GetGCMemoryInfo(GCKind.Background);
        var blocking = GC.GetGCMemoryInfo(GCKind.FullBlocking);
        var full = background.Index > blocking.Index ? background : blocking;
        var bytesMax = last.TotalAvailableMemoryBytes;
        if (full.Index != _lastFullIndex)
        {
            _lastFullIndex = full.Index;
            Measured(full.PromotedBytes, unusedBytes, bytesMax);
        }

        // Only a full collection tells live objects from garbage.
        var seemsFull = mayShrink && last.HeapSizeBytes - last.FragmentedBytes > bytesMax / 8 * 7
            && last.Index > full.Index && full.Index >= _requestedAtIndex;
        if (seemsFull || (UnaccountedBytes > 0 && time.GetElapsedTime(_requestedAt) > MeasureInterval))
        {
            _requestedAtIndex = last.Index;
            _requestedAt = time.GetTimestamp();
            GC.Collect(2, GCCollectionMode.Forced, blocking: false);
        }
    }

    /// <summary>
    /// Forces a compacting collection after much history has been dropped. Dropped history is garbage in large arrays,
    /// whose memory stays committed; a connection's small allocations would fail before the collector releases it.
    /// </summary>
    /// <param name="freeBytes">The bytes that the stored state leaves for clients.</param>
    /// <param name="isNeeded">Whether connections are about to use that memory.</param>
    public void CollectDropped(long freeBytes, bool isNeeded)
    {
        _freeBytesMin = Math.Min(_freeBytesMin, freeBytes);
        if (isNeeded && freeBytes - _freeBytesMin > GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 16)
        {
            _freeBytesMin = freeBytes;
            GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }
    }

    /// <summary>
    /// Updates <see cref="UnaccountedBytes"/>. Once live objects exceed 7/8 of the heap limit, enough memory is
    /// withheld to cap them at 13/16, until they fall to 3/4.
    /// </summary>
    /// <param name="liveBytes">The bytes that survived a full collection.</param>
    internal void Measured(long liveBytes, long unusedBytes, long bytesMax)
    {
        var isFull = liveBytes > (UnaccountedBytes > 0 ? bytesMax / 4 * 3 : bytesMax / 8 * 7);
        UnaccountedBytes = isFull ? Math.Max(0, liveBytes + unusedBytes - (bytesMax / 16 * 13)) : 0;
    }
}
