namespace Kvorum.Kv;

/// <summary>Settings of the state machine. They must be equal on every replica, or the replicas diverge.</summary>
public sealed record KvOptions
{
    /// <summary>
    /// The maximum number of client sessions. Beyond it, the user with the most sessions loses the least recently used
    /// one (by log index). Default 100,000.
    /// </summary>
    public int SessionsMax { get; init; } = 100_000;

    /// <summary>The maximum number of responses recorded per session. Default 64.</summary>
    public int AnswersPerSessionMax { get; init; } = 64;

    /// <summary>
    /// The size limit for all recorded responses, at 64 bytes each plus their details. Above it, the user whose
    /// sessions take the most memory loses the least recently used ones. It must fit at least one full session. Default
    /// 256 MiB.
    /// </summary>
    public long RecordedBytesMax { get; init; } = 256L << 20;

    /// <summary>The maximum number of leases. Default 1,000,000.</summary>
    public int LeasesMax { get; init; } = 1_000_000;
}
