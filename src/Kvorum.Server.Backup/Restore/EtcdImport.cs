using System.Security.Cryptography;
using Kvorum.Node;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Opening;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Restore;

/// <summary>The contents of a new data directory after an import.</summary>
/// <param name="Revision">The store's revision, which is at least the snapshot's.</param>
/// <param name="DetachedKeys">
/// The number of keys that were imported without a lease, because their lease was missing from the snapshot.
/// </param>
/// <param name="UserCount">The number of users, which keep their passwords and roles.</param>
internal sealed record EtcdImportResult(
    long Revision, long KeyCount, int LeaseCount, int DetachedKeys, int UserCount)
{
    public int RoleCount { get; init; }

    /// <summary>Whether clients of a cluster that starts from the snapshot must authenticate.</summary>
    public bool IsAuthEnabled { get; init; }
}

/// <summary>
/// Options for an import. All nodes of a new cluster must use the same ones, or they form different clusters.
/// </summary>
internal sealed record EtcdImportOptions
{
    /// <summary>The largest <see cref="RevisionIncrease"/>.</summary>
    public const long RevisionIncreaseMax = 1_000_000_000_000;

    /// <summary>Accepts a database copied from etcd's data directory, which has no hash.</summary>
    public bool MayLackHash { get; init; }

    /// <summary>
    /// The amount added to the snapshot's revision, from 0 to <see cref="RevisionIncreaseMax"/>. Choose more than the
    /// number of writes since the snapshot, so that no client sees a revision twice. Requires
    /// <see cref="IsCompacted"/>.
    /// </summary>
    public long RevisionIncrease { get; init; }

    /// <summary>
    /// Discards all history. A watch from an older revision then fails with a "compacted" error. That makes its client
    /// reload the data, instead of not noticing that the store was rolled back.
    /// </summary>
    public bool IsCompacted { get; init; }

    /// <summary>
    /// Whether the cluster's first leader raises the revision and discards the history (<see cref="RevisionJump"/>).
    /// </summary>
    internal bool JumpsAtStart { get; init; }

    /// <summary>With <see cref="JumpsAtStart"/>, a revision that the new one must exceed, or 0.</summary>
    internal long UsedRevision { get; init; }

    /// <summary>Called frequently, on the caller's thread, while the snapshot is read.</summary>
    public IProgress<EtcdSnapshotProgress>? Progress { get; init; }

    /// <summary>
    /// Cancels the import, which then removes its files and throws <see cref="OperationCanceledException"/>.
    /// </summary>
    public CancellationToken Cancel { get; init; }

    internal void Validate()
    {
        if (RevisionIncrease is < 0 or > RevisionIncreaseMax || (RevisionIncrease > 0 && !IsCompacted))
        {
            throw new ArgumentException(
                $"RevisionIncrease: expected 0 to {RevisionIncreaseMax}, with IsCompacted when above 0, found "
                + $"{RevisionIncrease}.");
        }
    }

    /// <summary>
    /// Identifies the cluster's initial state. It is part of the cluster id, so nodes with different states cannot
    /// connect.
    /// </summary>
    /// <remarks>
    /// Two restores of one backup differ where that needs no agreement between nodes: for a cluster of one, and for an
    /// archive that shows the first restore. Rounding lets nodes agree while the old cluster still writes to it.
    /// </remarks>
    internal string NameOf(string hash, int memberCount) =>
        !JumpsAtStart ? $"{hash}{(IsCompacted ? $"+{RevisionIncrease}" : "")}"
        : memberCount == 1 ? $"{hash}+clock-{RandomNumberGenerator.GetHexString(16, lowercase: true)}"
        : $"{hash}+clock-{UsedRevision / RevisionJump.Margin}";
}

/// <summary>Creates the data directories of a new cluster from an etcd snapshot.</summary>
internal static class EtcdImport
{
    /// <summary>
    /// Creates the data directory of one node of a new cluster. Run it with the same file for every member of
    /// <see cref="ServerOptions.InitialCluster"/> before starting any. Nodes imported from different files belong to
    /// different clusters.
    /// </summary>
    /// <param name="snapshotPath">
    /// A snapshot (plain, gzip, zip or tar), a pipe, "-" for standard input, or the data directory of a stopped etcd.
    /// </param>
    /// <exception cref="ArgumentException">
    /// An option is invalid; the message names it and what was expected.
    /// </exception>
    /// <exception cref="IOException">
    /// The directory is not empty, in use or not writable, or the snapshot cannot be read. Nothing was created.
    /// </exception>
    /// <exception cref="InvalidDataException">
    /// The file is not a snapshot or is corrupt. Nothing was created.
    /// </exception>
    public static EtcdImportResult Run(ServerOptions options, string snapshotPath, EtcdImportOptions? import = null) =>
        Run(options, snapshotPath, import ?? new EtcdImportOptions(), held: null);

    /// <param name="held">The data directory, if the caller has already marked it as being restored.</param>
    internal static EtcdImportResult Run(
        ServerOptions options, string snapshotPath, EtcdImportOptions import, RestoreTarget? held)
    {
        import.Validate();
        options = OptionCheck.Resolve(options);
        var target = held ?? new RestoreTarget(options.DataPath, snapshotPath);
        using var own = held is null ? target : null;
        using var content = new SnapshotContent(
            snapshotPath, import.MayLackHash, import.Progress, options.DataPath, import.Cancel);
        var metadata = MemberMetadata.Initial(options, import.NameOf(content.Hash, options.InitialCluster.Count));
        if (import.JumpsAtStart)
        {
            RepeatedRestore.RefuseAsync(options, metadata, import.Cancel).GetAwaiter().GetResult();
        }

        return Fill(target, options, content, metadata with { UsedRevision = import.UsedRevision }, import);
    }

    internal static EtcdImportResult Fill(
        RestoreTarget target, ServerOptions options, SnapshotContent content, MemberMetadata metadata,
        EtcdImportOptions import)
    {
        using var directory = InitialDirectory.Open(NodeSettings.Of(options, metadata));
        using var loaded = content.Load(import.RevisionIncrease, import.IsCompacted, import.JumpsAtStart);
        var auth = loaded.State.Auth;
        var result = new EtcdImportResult(
            loaded.State.Revision, loaded.KeyCount, loaded.State.Leases.Count, loaded.DetachedKeys, auth.Users.Count())
        {
            RoleCount = auth.Roles.Count(),
            IsAuthEnabled = auth.IsEnabled,
        };
        directory.Write(loaded.State);
        content.ReportEnd();
        import.Cancel.ThrowIfCancellationRequested();
        var former = content.Members.Select(
            member => ServerMember.Of(member.Name, member.Id, member.PeerUrls is [var url, ..] ? url : null));
        metadata = metadata.WithFormerMembers(metadata.FormerMembers ?? former);
        target.Complete(metadata with { Format = loaded.State.ClusterVersion });
        return result;
    }
}
