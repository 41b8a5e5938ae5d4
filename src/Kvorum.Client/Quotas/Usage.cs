namespace Kvorum.Client;

/// <summary>The storage used by the keys with a prefix.</summary>
/// <param name="Bytes">The total size of the keys and their current values.</param>
/// <param name="Limits">The limits of the quota on exactly this prefix, if the caller may see it.</param>
public sealed record PrefixUsage(Bytes Prefix, long Bytes, long Keys, PrefixLimits Limits)
{
    /// <summary>Whether <see cref="Prefix"/> is a single key rather than a group of keys.</summary>
    public bool IsKey { get; init; }
}

/// <summary>A breakdown of the storage used under a prefix.</summary>
/// <param name="Total">All readable keys under the prefix.</param>
/// <param name="Largest">The largest prefixes and keys one level below it, largest first.</param>
public sealed record StoreUsage(PrefixUsage Total, IReadOnlyList<PrefixUsage> Largest);

/// <summary>The resources that a user holds, and the load that the user causes.</summary>
/// <param name="User">Empty for callers without a name.</param>
public sealed record UserUsage(string User, UserLimits Limits)
{
    /// <summary>The number of the user's leases in the cluster.</summary>
    public long Leases { get; init; }

    /// <summary>Sessions and idempotency keys that the cluster remembers for retries.</summary>
    public long Sessions { get; init; }

    /// <summary>The request rate over the last five to ten seconds.</summary>
    public double RequestsPerSecond { get; init; }

    /// <summary>The number of requests since each node started.</summary>
    public long Requests { get; init; }

    /// <summary>Requests refused for overload, a quota, credentials or permissions.</summary>
    public long Refused { get; init; }

    public long Connections { get; init; }

    public long Streams { get; init; }

    public long Watchers { get; init; }

    /// <summary>The memory of requests and streams in progress.</summary>
    public long MemoryBytes { get; init; }
}

/// <summary>The load of users, summed over nodes.</summary>
/// <param name="Users">The busiest first, at most 1,000 from each node, with the limits in effect.</param>
/// <param name="Nodes">The names of the nodes that were counted.</param>
/// <param name="Problems">The error of each endpoint that could not be counted.</param>
public sealed record ClusterLoad(
    IReadOnlyList<UserUsage> Users, IReadOnlyList<string> Nodes, IReadOnlyList<string> Problems);
