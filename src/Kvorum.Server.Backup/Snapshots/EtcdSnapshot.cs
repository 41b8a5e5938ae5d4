namespace Kvorum.Server.Backup.Snapshots;

/// <summary>A summary of a snapshot in etcd's format, saved by etcd or Kvorum.</summary>
/// <param name="Revision">The store's revision.</param>
/// <param name="CompactedRevision">The oldest revision that can be read; 0 when nothing was compacted.</param>
/// <param name="KeyCount">The number of keys at <paramref name="Revision"/>.</param>
/// <param name="UserCount">The number of users, which a restored cluster keeps.</param>
/// <param name="FileBytes">The file's size, including the trailing hash.</param>
/// <param name="Hash">SHA-256 of the database, in hexadecimal.</param>
/// <param name="HasHash">Whether the file includes its hash, so that corruption can be detected.</param>
/// <param name="Members">The members of the source cluster.</param>
internal sealed record EtcdSnapshot(
    long Revision, long CompactedRevision, long KeyCount, int LeaseCount, int UserCount, long FileBytes, string Hash,
    bool HasHash, IReadOnlyList<EtcdSnapshotMember> Members)
{
    public int RoleCount { get; init; }

    /// <summary>Whether clients of a cluster that starts from the snapshot must authenticate.</summary>
    public bool IsAuthEnabled { get; init; }

    /// <summary>Reads and verifies a whole snapshot as an import would, without importing it.</summary>
    /// <param name="mayLackHash">Accepts a database copied from etcd's data directory, which has no hash.</param>
    /// <param name="progress">Called frequently, on the caller's thread.</param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">
    /// The file is not a snapshot or is corrupt; the message gives the offset if it is known.
    /// </exception>
    public static EtcdSnapshot Inspect(
        string path, bool mayLackHash = false, IProgress<EtcdSnapshotProgress>? progress = null)
    {
        using var content = new SnapshotContent(path, mayLackHash, progress);
        using var loaded = content.Summarize();
        var auth = loaded.State.Auth;
        return new EtcdSnapshot(
            loaded.State.Revision, loaded.State.CompactedRevision, loaded.KeyCount, loaded.State.Leases.Count,
            auth.Users.Count(), content.FileBytes, content.Hash, content.HasHash, content.Members)
        {
            RoleCount = auth.Roles.Count(),
            IsAuthEnabled = auth.IsEnabled,
        };
    }
}

/// <summary>A member of a snapshot's source cluster.</summary>
/// <param name="Name">The member's name; empty if the snapshot has only its id.</param>
internal sealed record EtcdSnapshotMember(
    ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, bool IsLearner);

/// <summary>
/// The progress of reading a snapshot. Each byte is counted twice: once when it is verified, and once when it is
/// loaded.
/// </summary>
internal readonly record struct EtcdSnapshotProgress(long BytesDone, long BytesTotal);
