namespace Kvorum.Client;

/// <summary>
/// The quota limits for the keys that start with a prefix. A null property means no limit; 0 means that none of that
/// resource may be used.
/// </summary>
public sealed record PrefixLimits
{
    /// <summary>The total size of the keys and their current values. History does not count.</summary>
    public long? Bytes { get; init; }

    /// <summary>The maximum number of keys with the prefix.</summary>
    public long? Keys { get; init; }
}

/// <summary>
/// The quota limits of one user. A null property means that the default quota's limit applies; 0 means that the user
/// may not use that resource at all.
/// </summary>
public sealed record UserLimits
{
    /// <summary>The maximum number of leases that the user may own across the cluster.</summary>
    public long? Leases { get; init; }

    /// <summary>The maximum number of watchers that the user may have on each node.</summary>
    public long? Watchers { get; init; }

    /// <summary>The maximum number of requests per second that the user may send to each node.</summary>
    public long? RequestsPerSecond { get; init; }

    /// <summary>
    /// The maximum cost of one transaction that writes. The cost is the number of keys plus the number of KiB that the
    /// transaction examines.
    /// </summary>
    /// <remarks>
    /// If no quota sets it, the limit is 5,000,000 or eight times the cost of the transaction's largest range,
    /// whichever is greater.
    /// </remarks>
    public long? Work { get; init; }
}

/// <summary>The quotas that the caller may see.</summary>
/// <param name="Prefixes">The prefix quotas, in key order.</param>
/// <param name="Users">The user quotas by name, each with the user's load on the node that responded.</param>
/// <param name="Default">The limits of users who lack their own.</param>
public sealed record QuotaList(IReadOnlyList<PrefixUsage> Prefixes, IReadOnlyList<UserUsage> Users, UserLimits Default);
