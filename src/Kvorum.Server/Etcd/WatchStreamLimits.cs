namespace Kvorum.Server.Etcd;

/// <summary>Limits of a stream of watchers, with their units.</summary>
internal static class WatchStreamLimits
{
    /// <summary>Watchers of one stream; one more is refused.</summary>
    public const int WatchersMax = 100_000;

    /// <summary>Answers to requests that wait to be sent; above it no more requests are read.</summary>
    public const int AnswersMax = 8;

    /// <summary>A request of more bytes is handled before the next one is read.</summary>
    public const int QueuedRequestBytesMax = 256;

    /// <summary>Bytes of previous values after which a response ends with its current revision.</summary>
    public const int PreviousBytesMax = 2 << 20;

    /// <summary>The largest response with fragments, in bytes; one event is never cut.</summary>
    public const int FragmentBytesMax = 1_572_864;

    /// <summary>Bytes of events that are written before the caller must have taken them: 256 KiB.</summary>
    public const int UnflushedBytesMax = 256 * 1024;

    /// <summary>Encoded events kept for other watchers, if the node's memory allows.</summary>
    public const long SharedEventBytesMax = 8 << 20;

    /// <summary>Requests and watchers served before what was written is sent.</summary>
    public const int WorkPerTurnMax = 1_024;

    /// <summary>A turn that sends events to this many watchers is followed by <see cref="FanOutPause"/>.</summary>
    public const int FanOutWatchersMin = 32;

    /// <summary>
    /// A response costs both ends far more than an event in it, so the revisions that follow a fan-out this closely
    /// share the next one. An event that finds the stream idle is sent at once.
    /// </summary>
    public static readonly TimeSpan FanOutPause = TimeSpan.FromMilliseconds(5);

    /// <summary>Pauses between attempts to answer a progress request that a future watcher holds back.</summary>
    public static readonly TimeSpan ProgressDelayMin = TimeSpan.FromMilliseconds(10);

    public static readonly TimeSpan ProgressDelayMax = TimeSpan.FromSeconds(10);
}
