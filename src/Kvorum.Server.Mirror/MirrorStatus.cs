using Kvorum.Server.Documents;

namespace Kvorum.Server.Mirror;

/// <summary>An immutable status of a mirror. Its counters start at zero when the process starts.</summary>
internal sealed record MirrorStatus(string Target)
{
    public MirrorState State { get; init; }

    /// <summary>The current problem and its remedy; null if there is none.</summary>
    public string? Problem { get; init; }

    /// <summary>The server's maxmemory-policy if it allows eviction; otherwise null.</summary>
    public string? EvictionPolicy { get; init; }

    /// <summary>The revision that the mirror has reached; 0 while it is incomplete.</summary>
    public long Revision { get; init; }

    /// <summary>The log index up to which the mirror is complete; 0 if unknown.</summary>
    public ulong AppliedIndex { get; init; }

    /// <summary>The node's state hash at <see cref="AppliedIndex"/>.</summary>
    public ulong StateHash { get; init; }

    /// <summary>The number of keys written by the latest resynchronisation.</summary>
    public long KeysFilled { get; init; }

    /// <summary>The number of Redis transactions that changed the mirror.</summary>
    public long Batches { get; init; }

    /// <summary>The number of completed full resynchronisations.</summary>
    public long Resynchronisations { get; init; }

    /// <summary>The number of times that mirroring to Redis was interrupted by an error.</summary>
    public long Failures { get; init; }

    /// <summary>
    /// The number of keys that were written to Redis again because other Redis clients had changed or deleted them.
    /// </summary>
    public long Repaired { get; init; }

    /// <summary>The number of keys that were deleted from Redis because other Redis clients had created them.</summary>
    public long Removed { get; init; }

    /// <summary>
    /// The result of the last comparison of the Redis mirror with the store; null before the first comparison.
    /// </summary>
    public MirrorComparison? LastComparison { get; init; }
}
