namespace Kvorum.Client;

/// <summary>A member of the cluster.</summary>
/// <param name="IsLearner">The member receives every write but does not vote.</param>
public sealed record ClusterMember(
    ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, bool IsLearner);

/// <summary>An active alarm.</summary>
/// <param name="MemberId">The member that raised it, which may have been removed since; 0 for none.</param>
public sealed record ClusterAlarm(ulong MemberId, ClusterAlarmKind Kind);

/// <summary>What an alarm reports. The numbers are etcd's.</summary>
public enum ClusterAlarmKind
{
    None = 0,

    /// <summary>A member's data exceeds its quota, and the cluster refuses puts.</summary>
    NoSpace = 1,

    /// <summary>The members' data differs, and the cluster refuses reads and writes.</summary>
    Corrupt = 2,
}

/// <summary>The progress of a snapshot download.</summary>
/// <param name="BytesTotal">The size that the node reported at the start.</param>
public readonly record struct SnapshotProgress(long BytesDone, long BytesTotal)
{
    /// <summary>
    /// Whether the snapshot has all keys and leases but no old revisions. A node omits them if the old versions of long
    /// lists would take too much space in etcd's format.
    /// </summary>
    public bool OmitsHistory { get; init; }
}
