namespace Kvorum.Server;

/// <summary>
/// The backstop: compares the accounts with what the heap really holds. Some memory has no account, such as the
/// finished streams that the web server pools for each connection. One thread at a time.
/// </summary>
internal sealed class HeapLimit(TimeProvider time)
{
    /// <summary>While memory is withheld from clients, the heap is measured this often.</summary>
    private static readonly TimeSpan MeasureInterval = TimeSpan.FromSeconds(2);

    private long _freeBytesMin = long.MaxValue;
    private long _lastFullIndex;
    private long _requestedAtIndex;
    private long _requestedAt;

    /// <summary>What clients and history must leave free beyond their accounts.</summary>
    public long UnaccountedBytes { get; private set; }

    /// <param name="unusedBytes">What the accounts say that clients could still take.</param>
    /// <param name="mayShrink">Clients hold memory that can be taken back.</param>
    public void Update(long unusedBytes, bool mayShrink)
    {
        var last = GC.GetGCMemoryInfo();
        var (background, blocking) = (GC.GetGCMemoryInfo(GCKind.Background), GC.GetGCMemoryInfo(GCKind.FullBlocking));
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
            (_requestedAtIndex, _requestedAt) = (last.Index, time.GetTimestamp());
            GC.Collect(2, GCCollectionMode.Forced, blocking: false);
        }
    }

    /// <summary>
    /// Dropped history is garbage in large arrays. Its memory stays committed, and a connection's small allocations
    /// would fail before the collector returns it.
    /// </summary>
    /// <param name="freeBytes">What the state leaves to clients.</param>
    /// <param name="isNeeded">Connections are about to take it.</param>
    public void CollectDropped(long freeBytes, bool isNeeded)
    {
        _freeBytesMin = Math.Min(_freeBytesMin, freeBytes);
        if (isNeeded && freeBytes - _freeBytesMin > GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 16)
        {
            _freeBytesMin = freeBytes;
            GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }
    }

    /// <summary>From 7/8 of the heap, holds it at 13/16, until it has fallen to 3/4.</summary>
    /// <param name="liveBytes">What a full collection found.</param>
    internal void Measured(long liveBytes, long unusedBytes, long bytesMax)
    {
        var isFull = liveBytes > (UnaccountedBytes > 0 ? bytesMax / 4 * 3 : bytesMax / 8 * 7);
        UnaccountedBytes = isFull ? Math.Max(0, liveBytes + unusedBytes - (bytesMax / 16 * 13)) : 0;
    }
}
