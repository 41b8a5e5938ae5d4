using Kvorum.Server.Etcd.Snapshots;

namespace Kvorum.Server;

/// <summary>What an etcd snapshot holds; of an etcd or of Kvorum.</summary>
/// <param name="Revision">The key space's.</param>
/// <param name="CompactedRevision">The oldest revision that can be read; 0 when nothing was compacted.</param>
/// <param name="KeyCount">Keys there are at <paramref name="Revision"/>.</param>
/// <param name="UserCount">Users in it; a cluster that begins with the snapshot keeps them.</param>
/// <param name="FileBytes">With the hash at the end.</param>
/// <param name="Hash">SHA-256 of the database, in hexadecimal.</param>
/// <param name="HasHash">The file says so itself, so that damage would have been found.</param>
/// <param name="Members">Who was in the cluster.</param>
public sealed record EtcdSnapshot(
    long Revision, long CompactedRevision, long KeyCount, int LeaseCount, int UserCount, long FileBytes, string Hash,
    bool HasHash, IReadOnlyList<EtcdSnapshotMember> Members)
{
    public int RoleCount { get; init; }

    /// <summary>Whether clients of a cluster that starts from the snapshot must authenticate.</summary>
    public bool IsAuthEnabled { get; init; }

    /// <summary>Reads a whole file and checks it as an import would, without making anything of it.</summary>
    /// <param name="mayLackHash">Take a file that was copied from etcd's data directory instead of saved.</param>
    /// <param name="progress">Is told on the caller's thread, often.</param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">
    /// It is no snapshot, or damaged; the message tells where, as far as that is known.
    /// </exception>
    public static EtcdSnapshot Inspect(
        string path, bool mayLackHash = false, IProgress<EtcdSnapshotProgress>? progress = null)
    {
        using var content = new SnapshotContent(path, mayLackHash, progress);
        using var loaded = content.Load();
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

/// <summary>A member of the cluster that a snapshot is of.</summary>
/// <param name="Name">Empty where the file has only its id.</param>
public sealed record EtcdSnapshotMember(
    ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, bool IsLearner);

/// <summary>How far a snapshot is read, counting each byte for its check and again for its rows.</summary>
public readonly record struct EtcdSnapshotProgress(long BytesDone, long BytesTotal);
