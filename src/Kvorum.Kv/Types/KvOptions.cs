namespace Kvorum.Kv;

/// <summary>Settings of the state machine. They must be equal on every replica, or the replicas diverge.</summary>
internal sealed record KvOptions
{
    /// <summary>
    /// The maximum number of client sessions. When it is exceeded, the user with the most sessions has their least
    /// recently used session evicted; recency is measured by log index. Default 100,000.
    /// </summary>
    public int SessionsMax { get; init; } = 100_000;

    /// <summary>The maximum number of responses recorded per session. Default 64.</summary>
    public int AnswersPerSessionMax { get; init; } = 64;

    /// <summary>
    /// The limit on the total size of the responses that sessions record to deduplicate retries. Each response counts
    /// as 64 bytes plus its variable-length data. When the limit is exceeded, the least recently used sessions of the
    /// user whose sessions take the most memory are evicted. The limit must be large enough for one full session.
    /// Default 256 MiB.
    /// </summary>
    public long RecordedBytesMax { get; init; } = 256L << 20;

    /// <summary>The maximum number of leases. Default 1,000,000.</summary>
    public int LeasesMax { get; init; } = 1_000_000;
}
