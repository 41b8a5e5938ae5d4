using Kvorum.Kv;

namespace Kvorum.Server.Mirror;

/// <summary>The mirror's limits and intervals.</summary>
internal static class MirrorLimits
{
    /// <summary>The maximum length of a problem's text, which may quote arbitrary output of the Redis server.</summary>
    public const int ProblemLengthMax = 1_024;

    /// <summary>
    /// The maximum number of rows in a page, which is written to Redis or compared with it in one step.
    /// </summary>
    public const int PageRowsMax = 1_000;

    /// <summary>A page ends once its keys and values reach this size. The last row may exceed it.</summary>
    public const int PageBytesMax = 1 << 20;

    /// <summary>
    /// The bytes of history to read at once when the mirror is far behind: 16 MiB. Each such read scans all keys.
    /// </summary>
    public const int HistoryBytesMax = HistoryQuery.BytesMax;

    /// <summary>The maximum number of rows scanned for one page, including those that are filtered out.</summary>
    public const int PageLookedAtMax = 100_000;

    /// <summary>The COUNT hint for each SCAN.</summary>
    public const int ScanKeys = 1_000;

    /// <summary>The maximum number of keys whose TTL is extended in one transaction.</summary>
    public const int RenewedKeysMax = 5_000;

    /// <summary>
    /// The maximum number of pipelined commands that await a response. A larger transaction is sent in several batches.
    /// </summary>
    public const int PipelinedRequestsMax = 2_048;

    /// <summary>The timeout for connecting, and for each socket read or write.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The initial retry delay, which doubles up to <see cref="PauseMax"/>.</summary>
    public static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(200);

    public static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The interval at which the mirror checks for TTLs to extend and, while no key changes, updates the log index that
    /// it stores in Redis.
    /// </summary>
    public static readonly TimeSpan MaintenanceInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>The interval at which an idle mirror refreshes its liveness key.</summary>
    public static readonly TimeSpan AliveInterval = TimeSpan.FromSeconds(1);

    /// <summary>The TTL of the liveness key. Once it expires, another node may take over the mirror.</summary>
    public static readonly TimeSpan AliveMax = TimeSpan.FromSeconds(12);

    /// <summary>
    /// How long a leased key stays in Redis after its lease would have expired, if the mirroring node dies. While the
    /// node is running, it deletes the Redis key as soon as the cluster deletes the key.
    /// </summary>
    public static readonly TimeSpan LeaseGrace = TimeSpan.FromSeconds(10);

    /// <summary>How long it counts that Redis has refused a client without credentials.</summary>
    public static readonly TimeSpan ExposureInterval = TimeSpan.FromSeconds(10);

    /// <summary>The interval at which a long resynchronisation logs its progress.</summary>
    public static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);
}
