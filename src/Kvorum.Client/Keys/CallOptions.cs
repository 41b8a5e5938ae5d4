namespace Kvorum.Client;

/// <summary>Options that every call accepts.</summary>
public record CallOptions
{
    /// <summary>
    /// The timeout for the whole call, including retries and data transfer. It must be positive; null selects
    /// <see cref="KvorumClientOptions.Timeout"/>. For a scan, it instead limits each wait for more data.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// Called whenever part of a large response arrives. Scans set this callback. If it is set, the time spent
    /// transferring large messages does not count towards the read's timeout.
    /// </summary>
    internal Action? OnData { get; init; }
}

/// <summary>Options for a read.</summary>
public record ReadOptions : CallOptions
{
    /// <summary>The consistency of the read. Default: linearizable.</summary>
    public ReadConsistency Consistency { get; init; }

    /// <summary>The revision to read at, which must not be compacted; null for the latest.</summary>
    public long? AtRevision { get; init; }
}

/// <summary>Options for reading a page of keys.</summary>
public sealed record ListOptions : ReadOptions
{
    /// <summary>The maximum number of keys; null for as many as fit in one response (1,000,000 keys, 64 MiB).</summary>
    public long? Limit { get; init; }

    /// <summary>
    /// Whether to skip counting the keys beyond the limit. If so, <see cref="KeyPage.Count"/> is only a lower bound,
    /// and the cost of reading a page in key order does not depend on the size of the range. If a limit is set, such a
    /// page is also cut off at 16 MiB.
    /// </summary>
    public bool SkipsCount { get; init; }

    /// <summary>Omits the values.</summary>
    public bool IsKeysOnly { get; init; }

    /// <summary>The sort order of the results.</summary>
    public KeyOrder Order { get; init; }

    /// <summary>Reverses the sort order.</summary>
    public bool IsDescending { get; init; }

    /// <summary>Omits keys that were created after this revision; null for no limit.</summary>
    public long? CreateRevisionMax { get; init; }

    /// <summary>The most keys in the first page of a scan; null for as many as in any other.</summary>
    internal int? FirstPageKeysMax { get; init; }
}

/// <summary>The field by which keys are sorted.</summary>
public enum KeyOrder
{
    /// <summary>By key, as unsigned bytes.</summary>
    Key = 0,

    /// <summary>By create revision, oldest first.</summary>
    CreateRevision = 1,

    /// <summary>By mod revision, least recently written first.</summary>
    ModRevision = 2,

    /// <summary>By value, as unsigned bytes.</summary>
    Value = 3,

    /// <summary>By the number of writes since the key was created.</summary>
    Version = 4,
}

/// <summary>Options for a put.</summary>
public sealed record PutOptions : CallOptions
{
    /// <summary>The lease to attach the key to; 0 for none. Null keeps an existing key's current lease.</summary>
    public long? LeaseId { get; init; } = 0;

    /// <summary>
    /// The key's time to live, rounded up to whole seconds and at least about 1.5 election timeouts. The key gets its
    /// own lease, which is not renewed. A later write of the key removes or replaces the expiry. Null for no expiry.
    /// Cannot be combined with <see cref="LeaseId"/>. The put takes one request on cluster version 5 or later, and up
    /// to three on older clusters and etcd.
    /// </summary>
    public TimeSpan? Ttl { get; init; }
}

/// <summary>Options for granting a lease that the client renews.</summary>
public sealed record LeaseOptions : CallOptions
{
    /// <summary>
    /// Disposing the client fires the lease's <c>Lost</c> token and revokes it. By default the lease is left to expire.
    /// </summary>
    public bool EndsWithClient { get; init; }

    /// <summary>
    /// Whether the lease belongs to a lock. Disposing the client does not revoke such a lease unless it is idle, even
    /// if <see cref="EndsWithClient"/> is set.
    /// </summary>
    internal bool ProtectsWork { get; init; }

    /// <summary>
    /// For a lease that is kept between locks: returns whether no lock is held with it now. A host does not wait for
    /// the release of an idle lease.
    /// </summary>
    internal Func<bool>? IsIdle { get; init; }

    /// <summary>
    /// Also sends the grant to the other endpoints if the first has not responded within 400 ms, and uses the earliest
    /// response. Locks set this, so that one unresponsive node does not use up a short acquisition timeout.
    /// </summary>
    internal bool IsHedged { get; init; }
}

/// <summary>How fresh a read must be.</summary>
public readonly record struct ReadConsistency
{
    private ReadConsistency(bool isLocal, long atLeast)
    {
        IsLocal = isLocal;
        RevisionMin = atLeast;
    }

    /// <summary>Sees every write acknowledged before the read began. Needs a quorum, but no disk write.</summary>
    public static ReadConsistency Linearizable => default;

    /// <summary>Reads one node's state, which may be stale. Needs no quorum.</summary>
    public static ReadConsistency Local { get; } = new(isLocal: true, 0);

    /// <summary>Whether a node may respond without confirming its state with a quorum.</summary>
    public bool IsLocal { get; }

    /// <summary>The lowest revision that the read accepts; 0 for any.</summary>
    public long RevisionMin { get; }

    /// <summary>
    /// Sees this revision or a later one. Pass the revision of an earlier call so that reads never go back in time. The
    /// read is local if the node has reached the revision, and linearizable otherwise.
    /// </summary>
    public static ReadConsistency AtLeast(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return new ReadConsistency(isLocal: true, revision);
    }
}
