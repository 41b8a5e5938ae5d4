namespace Kvorum.Server.Api.Etcd;

/// <summary>The limits of a watch stream.</summary>
internal static class WatchStreamLimits
{
    /// <summary>The maximum number of watchers on one stream.</summary>
    public const int WatchersMax = 100_000;

    /// <summary>The maximum number of queued requests. Reading pauses when it is reached.</summary>
    public const int QueuedRequestsMax = 8;

    /// <summary>
    /// A request larger than this many bytes must be handled before the next request is read from the stream.
    /// </summary>
    public const int QueuedRequestBytesMax = 256;

    /// <summary>
    /// Once the previous values (prev_kv) in a response exceed this size, the response ends at the next revision
    /// boundary.
    /// </summary>
    public const int PreviousBytesMax = 2 << 20;

    /// <summary>The maximum size of a response fragment, in bytes. A single event is never split.</summary>
    public const int FragmentBytesMax = 1_572_864;

    /// <summary>The stream flushes once its buffered events exceed this size.</summary>
    public const int UnflushedBytesMax = 256 * 1024;

    /// <summary>The maximum size of the cache of encoded events. Nodes with little memory use less.</summary>
    public const long SharedEventBytesMax = 8 << 20;

    /// <summary>The maximum number of work items handled between flushes.</summary>
    public const int WorkPerTurnMax = 1_024;

    /// <summary>
    /// After a batch of work that sends events to at least this many watchers, the stream waits for
    /// <see cref="FanOutPause"/>.
    /// </summary>
    public const int FanOutWatchersMin = 32;

    /// <summary>
    /// A pause after sending to many watchers, so that the next revisions are batched into one response per watcher.
    /// For both server and client, an extra response is far more expensive than an extra event in a response. On an
    /// idle stream, an event is sent at once.
    /// </summary>
    public static readonly TimeSpan FanOutPause = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The initial delay before retrying a progress request that cannot be answered yet because one of the stream's
    /// watchers starts at a future revision.
    /// </summary>
    public static readonly TimeSpan ProgressDelayMin = TimeSpan.FromMilliseconds(10);

    public static readonly TimeSpan ProgressDelayMax = TimeSpan.FromSeconds(10);
}
