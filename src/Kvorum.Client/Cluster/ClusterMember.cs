namespace Kvorum.Client;

/// <summary>A member of the cluster.</summary>
/// <param name="IsLearner">It gets every write and does not vote yet.</param>
public sealed record ClusterMember(
    ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, bool IsLearner);

/// <summary>How far a snapshot is.</summary>
/// <param name="BytesTotal">As the node said at the beginning.</param>
public readonly record struct SnapshotProgress(long BytesDone, long BytesTotal)
{
    /// <summary>The snapshot has all keys and leases but no old revisions, which long lists made too large.</summary>
    public bool OmitsHistory { get; init; }
}
