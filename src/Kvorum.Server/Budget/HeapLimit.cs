namespace Kvorum.Server;

/// <summary>
/// Limits loans by what the heap really holds. Some memory has no account, such as the finished streams that the web
/// server pools for each connection. One thread at a time updates it.
/// </summary>
internal sealed class HeapLimit
{
    /// <summary>How fast the limit recovers, as a fraction of the heap per update.</summary>
    private const int RecoveryDivisor = 2_048;

    private long _lendableBytes = long.MaxValue;
    private long _lastFullIndex;
    private long _requestedAtIndex;

    public long LendableBytes => Volatile.Read(ref _lendableBytes);

    /// <summary>The limit has not recovered yet, and needs further updates.</summary>
    public bool IsLowered { get; private set; }

    public void Update(long lentBytes)
    {
        var last = GC.GetGCMemoryInfo();
        var (background, blocking) = (GC.GetGCMemoryInfo(GCKind.Background), GC.GetGCMemoryInfo(GCKind.FullBlocking));
        var full = background.Index > blocking.Index ? background : blocking;
        var bytesMax = last.TotalAvailableMemoryBytes;
        Update(lentBytes, full.Index == _lastFullIndex ? 0 : full.PromotedBytes, bytesMax);
        _lastFullIndex = full.Index;

        // Only a full collection tells live objects from garbage.
        if (lentBytes > 0 && last.HeapSizeBytes - last.FragmentedBytes > bytesMax / 8 * 7
            && last.Index > full.Index && full.Index >= _requestedAtIndex)
        {
            _requestedAtIndex = last.Index;
            GC.Collect(2, GCCollectionMode.Forced, blocking: false);
        }
    }

    /// <param name="liveBytes">What a new full collection found; 0 if there was none.</param>
    internal void Update(long lentBytes, long liveBytes, long bytesMax)
    {
        var lendableBytes = liveBytes > bytesMax / 8 * 7
            ? Math.Max(0, lentBytes - (liveBytes - (bytesMax / 16 * 13)))
            : Math.Min(_lendableBytes, bytesMax) + (bytesMax / RecoveryDivisor);
        IsLowered = lendableBytes < bytesMax;
        Volatile.Write(ref _lendableBytes, lendableBytes);
    }
}
