namespace Kvorum.Client;

/// <summary>What any call can be told.</summary>
public record CallOptions
{
    /// <summary>
    /// For the whole call, with all its attempts; null for <see cref="KvorumClientOptions.Timeout"/>. Above zero.
    /// </summary>
    public TimeSpan? Timeout { get; init; }
}

/// <summary>How a read goes.</summary>
public record ReadOptions : CallOptions
{
    /// <summary>How fresh the answer must be; linearizable unless told otherwise.</summary>
    public ReadConsistency Consistency { get; init; }

    /// <summary>Read the store as it was at this revision; null for the newest. Older ones may be compacted.</summary>
    public long? AtRevision { get; init; }
}

/// <summary>How a page of keys is read.</summary>
public sealed record ListOptions : ReadOptions
{
    /// <summary>The most keys to answer; null for as many as fit into one answer (1,000,000 keys, 64 MiB).</summary>
    public long? Limit { get; init; }

    /// <summary>
    /// Do not count the keys past the limit: a page in key order then costs the same however large the range is, and
    /// <see cref="KeyPage.Count"/> is only a lower bound.
    /// </summary>
    public bool SkipsCount { get; init; }

    /// <summary>Leave the values out.</summary>
    public bool IsKeysOnly { get; init; }

    /// <summary>The order of the answer.</summary>
    public KeyOrder Order { get; init; }

    /// <summary>From the last to the first.</summary>
    public bool IsDescending { get; init; }

    /// <summary>Leave out keys that were created at a later revision; null for none.</summary>
    public long? CreateRevisionMax { get; init; }
}

/// <summary>By what keys are ordered.</summary>
public enum KeyOrder
{
    /// <summary>By key, as unsigned bytes.</summary>
    Key = 0,

    /// <summary>The oldest key first.</summary>
    CreateRevision = 1,

    /// <summary>The key that was written longest ago first.</summary>
    ModRevision = 2,

    /// <summary>By value, as unsigned bytes.</summary>
    Value = 3,

    /// <summary>By the number of writes since the key was created.</summary>
    Version = 4,
}

/// <summary>How a put goes.</summary>
public sealed record PutOptions : CallOptions
{
    /// <summary>The key ends with this lease; 0 for none. Null leaves an existing key on the lease it has.</summary>
    public long? LeaseId { get; init; } = 0;

    /// <summary>
    /// The key ends so long after this write, on a lease of its own that nobody renews: in whole seconds, rounded up,
    /// at least about one and a half election timeouts. Another write of the key takes the limit away, or sets a new
    /// one. Null for none; not together with <see cref="LeaseId"/>.
    /// </summary>
    public TimeSpan? Ttl { get; init; }
}

/// <summary>How fresh a read must be.</summary>
public readonly record struct ReadConsistency
{
    private ReadConsistency(bool isLocal, long atLeast)
    {
        IsLocal = isLocal;
        RevisionMin = atLeast;
    }

    /// <summary>
    /// Sees every write that was acknowledged, to anybody, before the read began. Needs a quorum, but no disk.
    /// </summary>
    public static ReadConsistency Linearizable => default;

    /// <summary>What the node asked has; may be old, needs no quorum.</summary>
    public static ReadConsistency Local { get; } = new(isLocal: true, 0);

    /// <summary>What the node asked is not confirmed by others.</summary>
    public bool IsLocal { get; }

    /// <summary>The answer is at least as new as this; 0 for any.</summary>
    public long RevisionMin { get; }

    /// <summary>
    /// Sees at least this revision: what an earlier call told, so that a reader never goes back in time. Local where
    /// the node asked is that far, linearizable where it is not.
    /// </summary>
    public static ReadConsistency AtLeast(long revision)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(revision);
        return new ReadConsistency(isLocal: true, revision);
    }
}
