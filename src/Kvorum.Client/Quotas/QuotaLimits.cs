namespace Kvorum.Client;

/// <summary>The limits of the keys that start with a prefix. Null is no limit, and 0 allows nothing.</summary>
public sealed record PrefixLimits
{
    /// <summary>The total size of the keys and their current values. History does not count.</summary>
    public long? Bytes { get; init; }

    /// <summary>The number of keys.</summary>
    public long? Keys { get; init; }
}

/// <summary>The limits of a user. Null inherits the default quota's limit, and 0 allows nothing.</summary>
public sealed record UserLimits
{
    /// <summary>Leases in the cluster.</summary>
    public long? Leases { get; init; }

    /// <summary>Watchers on each node.</summary>
    public long? Watchers { get; init; }

    /// <summary>Requests per second on each node.</summary>
    public long? RequestsPerSecond { get; init; }

    /// <summary>The work that one writing transaction may do, measured in keys and KiB examined.</summary>
    /// <remarks>
    /// Without a quota, the limit is 5,000,000, or eight times the work of the transaction's largest range if that is
    /// more.
    /// </remarks>
    public long? Work { get; init; }
}

/// <summary>The quotas that the caller may see.</summary>
/// <param name="Prefixes">The prefix quotas, in key order.</param>
/// <param name="Users">The user quotas by name, each with the user's load on the node that responded.</param>
/// <param name="Default">The limits of users who lack their own.</param>
public sealed record QuotaList(IReadOnlyList<PrefixUsage> Prefixes, IReadOnlyList<UserUsage> Users, UserLimits Default);
