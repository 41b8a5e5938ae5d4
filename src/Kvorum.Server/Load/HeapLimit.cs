using System.Runtime;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Load;

/// <summary>
/// A safety net that compares the memory budget with the real size of the heap. The budget does not track all memory,
/// for example the finished streams that the web server pools for each connection. Not thread-safe.
/// </summary>
internal sealed class HeapLimit(TimeProvider time)
{
    /// <summary>
    /// The interval at which a garbage collection is forced to measure the heap, as long as <c>UnaccountedBytes</c> is
    /// above 0.
    /// </summary>
    private static readonly TimeSpan MeasureInterval = TimeSpan.FromSeconds(2);

    /// <summary>The runtime returns an empty region of large objects only at its seventh collection.</summary>
    private const int AgingCollections = 8;

    /// <summary>A smaller gain in resident memory is not worth a further collection.</summary>
    private const long ReturnedBytesMin = 64 << 20;

    /// <summary>
    /// The work of a compacting collection that takes well under a second: the bytes that survive, plus an eighth of
    /// those that it returns.
    /// </summary>
    private const long PauseBytesMax = 384 << 20;

    private long _freeBytesMin = long.MaxValue;
    private long _lastFullIndex;
    private long _requestedAtIndex;
    private long _requestedAt;

    /// <summary>
    /// A safety margin for heap usage that the memory budget does not track. This many bytes are withheld from the
    /// memory available for clients and for key history.
    /// </summary>
    public long UnaccountedBytes { get; private set; }

    /// <summary>Whether a compacting collection returns enough memory, and is too short to cause an election.</summary>
    public static bool MayCompact(ServerOptions options, long liveBytes, long residentBytes) =>
        options.IsAloneInProcess && residentBytes - liveBytes >= ReturnedBytesMin
        && liveBytes + (residentBytes / 8)
            <= PauseBytesMax * Math.Min(1, options.ElectionTimeout.TotalSeconds) / options.LocalNodes;

    /// <summary>
    /// Returns the memory of dropped data to the system. Background collections return the heap's empty regions
    /// without a long pause. Only a compacting collection also returns those in which a few arrays remain.
    /// </summary>
    public static async Task ReturnFreedAsync(ServerOptions options, TimeProvider time, CancellationToken stop)
    {
        var least = Environment.WorkingSet;
        var idle = 0;
        while (idle < AgingCollections)
        {
            // In the other modes, the application has disabled background collections or asked for none.
            if (GCSettings.LatencyMode is not (GCLatencyMode.Interactive or GCLatencyMode.SustainedLowLatency))
            {
                break;
            }

            GC.Collect(2, GCCollectionMode.Forced, blocking: false);
            await Task.Delay(TimeSpan.FromSeconds(1), time, stop).ConfigureAwait(false);
            var resident = Environment.WorkingSet;
            idle++;
            if (resident <= least - ReturnedBytesMin)
            {
                least = resident;
                idle = 0;
            }
        }

        if (MayCompact(options, GC.GetTotalMemory(forceFullCollection: false), Environment.WorkingSet))
        {
            GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        }
    }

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

        // If the heap looks nearly full, request a full collection. Only a full collection shows how much of the heap
        // is live objects and how much is garbage.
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
    /// Forces a compacting garbage collection after a large amount of key history has been discarded. That history was
    /// held in large arrays, whose memory stays committed until such a collection. Without the collection, small
    /// allocations for connections could fail first.
    /// </summary>
    /// <param name="freeBytes">The memory that remains for clients after the stored state is subtracted.</param>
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
    /// Updates <see cref="UnaccountedBytes"/> after a full collection. Once live objects exceed 7/8 of the heap limit,
    /// it is set high enough that live objects plus the memory that clients can still reserve stay within 13/16 of the
    /// limit. It returns to 0 when live objects fall to 3/4 of the limit.
    /// </summary>
    /// <param name="liveBytes">The bytes that survived a full collection.</param>
    internal void Measured(long liveBytes, long unusedBytes, long bytesMax)
    {
        var isFull = liveBytes > (UnaccountedBytes > 0 ? bytesMax / 4 * 3 : bytesMax / 8 * 7);
        UnaccountedBytes = isFull ? Math.Max(0, liveBytes + unusedBytes - (bytesMax / 16 * 13)) : 0;
    }
}
