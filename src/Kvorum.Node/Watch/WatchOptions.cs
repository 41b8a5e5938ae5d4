using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>The keys and revisions to watch, as in etcd's WatchCreateRequest.</summary>
/// <param name="RangeEnd">
/// The exclusive end of the key range. If it is empty, only <paramref name="Key"/> is watched. A single zero byte means
/// every key from <paramref name="Key"/> on.
/// </param>
/// <param name="StartRevision">The first revision to report, possibly a future one. 0 or less starts now.</param>
public sealed record WatchOptions(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> RangeEnd, long StartRevision)
{
    public bool SkipsPuts { get; init; }

    public bool SkipsDeletes { get; init; }

    /// <summary>
    /// The most bytes of events that are read from the store at once while catching up, up to
    /// <see cref="HistoryQuery.BytesMax"/>.
    /// </summary>
    public int HistoryBytesMax { get; init; } = WatchLimits.BatchBytesMax;
}

/// <summary>The default limits for watches.</summary>
internal static class WatchLimits
{
    /// <summary>The number of recent events that the node buffers for watchers.</summary>
    public const int RecentEventsMax = 65_536;

    /// <summary>The size limit of the buffer of recent events: 32 MiB, if the node's memory limit allows.</summary>
    public const long RecentBytesMax = 32L << 20;

    /// <summary>
    /// The maximum number of events queued for one watcher. Beyond it, the watcher catches up from the recent events or
    /// from the store.
    /// </summary>
    public const int QueuedEventsMax = 1_024;

    /// <summary>The size limit of a batch of events. A revision is never split.</summary>
    public const int BatchBytesMax = 1 << 20;
}
