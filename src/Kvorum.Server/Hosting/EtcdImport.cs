using Kvorum.Node;
using Kvorum.Server.Etcd.Snapshots;

namespace Kvorum.Server;

/// <summary>What a node's new directory holds after an import.</summary>
/// <param name="Revision">The key space's: at least that of the snapshot.</param>
/// <param name="DetachedKeys">Keys that were on a lease which does not exist; they are on none now.</param>
/// <param name="UserCount">Users, which keep their passwords and roles.</param>
public sealed record EtcdImportResult(
    long Revision, long KeyCount, int LeaseCount, int DetachedKeys, int UserCount)
{
    public int RoleCount { get; init; }

    /// <summary>Whether clients of a cluster that starts from the snapshot must authenticate.</summary>
    public bool IsAuthEnabled { get; init; }

    /// <summary>By how much the revision was raised.</summary>
    internal long RevisionIncrease { get; init; }
}

/// <summary>
/// How a snapshot becomes the beginning of a cluster; the same for each of its nodes, or they are of other clusters.
/// </summary>
public sealed record EtcdImportOptions
{
    /// <summary>The largest <see cref="RevisionIncrease"/>.</summary>
    public const long RevisionIncreaseMax = 1_000_000_000_000;

    /// <summary>Take a file that was copied from etcd's data directory instead of saved.</summary>
    public bool MayLackHash { get; init; }

    /// <summary>
    /// By how much revisions go on above the snapshot's, 0 to <see cref="RevisionIncreaseMax"/>: more than were made
    /// since it was taken, so that no client sees one a second time. Needs <see cref="IsCompacted"/>.
    /// </summary>
    public long RevisionIncrease { get; init; }

    /// <summary>
    /// Forget what was before the newest revision. A watcher that comes with an older one is told so, and reads anew;
    /// otherwise it would not hear that keys are as they were when the snapshot was taken.
    /// </summary>
    public bool IsCompacted { get; init; }

    /// <summary>Count the increase from the <see cref="RestoreRecord"/> if that is above the snapshot.</summary>
    internal bool PassesLastRestore { get; init; }

    /// <summary>Is told on the caller's thread, often, until the snapshot is read.</summary>
    public IProgress<EtcdSnapshotProgress>? Progress { get; init; }

    /// <summary>Ends the import with an <see cref="OperationCanceledException"/>; nothing is left behind.</summary>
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

    /// <summary>What the cluster began with: nodes for whom it differs must not meet.</summary>
    internal string NameOf(string hash) =>
        $"{hash}{(IsCompacted ? $"+{RevisionIncrease}" : "")}";
}

/// <summary>Begins a cluster with what an etcd snapshot holds.</summary>
public static class EtcdImport
{
    /// <summary>
    /// Makes the data directory of one node of a new cluster. The same is to be done, with the same file, for each
    /// member of <see cref="ServerOptions.InitialCluster"/>, before the first is started: nodes that began with other
    /// files are of other clusters.
    /// </summary>
    /// <param name="snapshotPath">
    /// A snapshot (plain, gzip, zip or tar), a pipe, "-" for standard input, or the data directory of a stopped etcd.
    /// </param>
    /// <exception cref="ArgumentException">An option is wrong; the message names it and what was expected.</exception>
    /// <exception cref="IOException">
    /// The directory is not empty, in use or cannot be written, or the snapshot cannot be read. Nothing was made then.
    /// </exception>
    /// <exception cref="InvalidDataException">The file is no snapshot, or damaged. Nothing was made.</exception>
    public static EtcdImportResult Run(ServerOptions options, string snapshotPath, EtcdImportOptions? import = null)
    {
        import ??= new EtcdImportOptions();
        import.Validate();
        options = OptionCheck.Resolve(options);
        using var target = new RestoreTarget(options.DataPath, snapshotPath);
        using var content = new SnapshotContent(
            snapshotPath, import.MayLackHash, import.Progress, options.DataPath, import.Cancel);
        if (import.PassesLastRestore && RestoreRecord.ReadBeside(options) is > 0 and var last)
        {
            var gap = Math.Max(0, last - content.FindRevision());
            import = import with { RevisionIncrease = import.RevisionIncrease + gap };
        }

        return Fill(target, options, content, MemberNote.Initial(options, import.NameOf(content.Hash)), import);
    }

    internal static EtcdImportResult Fill(
        RestoreTarget target, ServerOptions options, SnapshotContent content, MemberNote note, EtcdImportOptions import)
    {
        using var directory = InitialDirectory.Open(KvorumServer.NodeOptionsOf(options, note));
        using var loaded = content.Load(import.RevisionIncrease, import.IsCompacted);
        var auth = loaded.State.Auth;
        var result = new EtcdImportResult(
            loaded.State.Revision, loaded.KeyCount, loaded.State.Leases.Count, loaded.DetachedKeys, auth.Users.Count())
        {
            RoleCount = auth.Roles.Count(),
            IsAuthEnabled = auth.IsEnabled,
            RevisionIncrease = import.RevisionIncrease,
        };
        directory.Write(loaded.State);
        if (import.RevisionIncrease > 0)
        {
            RestoreRecord.SaveInside(options.DataPath, result.Revision);
        }

        import.Cancel.ThrowIfCancellationRequested();
        target.Complete(note with { Format = loaded.State.ClusterVersion });
        return result;
    }
}
