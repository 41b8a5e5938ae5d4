namespace Kvorum.Server.Settings;

/// <summary>The fixed limits of the gRPC layer; the others are <see cref="RequestLimits"/>.</summary>
internal static class GrpcLimits
{
    /// <summary>
    /// The maximum streams per connection. Clients open one for each lease, watch or wait for a lock.
    /// </summary>
    public const int StreamsPerConnectionMax = 100_000;

    /// <summary>
    /// The maximum size of a reflection request in bytes. It is small because the response echoes the request.
    /// </summary>
    public const int ReflectionBytesMax = 1024;

    /// <summary>How long the node delays rejecting a watch from etcd's Go client when memory is short.</summary>
    public static readonly TimeSpan RefusedWatchPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The maximum number of watches whose rejection is being delayed (<see cref="RefusedWatchPause"/>). Each holds
    /// about 11 KiB. Further watches are rejected at once.
    /// </summary>
    public const int PausedWatchesMax = 256;

    /// <summary>
    /// The longest client-requested timeout that the node enforces on a streaming call. If the timeout is longer, only
    /// the client enforces it.
    /// </summary>
    public static readonly TimeSpan TimeoutMax = TimeSpan.FromDays(1);
}
