using System.Globalization;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Converts a directory that etcd's 'snapshot restore' has filled, so that a node can start in it. The node's files are
/// created beside etcd's member/ directory, which is never modified.
/// </summary>
/// <remarks>
/// A marker file named etcd-restore identifies the restore from which the node's files were converted. The marker is
/// written first and member.json last, so that an interrupted conversion is detected and repeated. A new restore in
/// member/ replaces the node's data, as it would in etcd.
/// </remarks>
internal sealed class EtcdRestore(ServerOptions options, ILogger logger)
{
    private const string MarkerName = DataPathCheck.EtcdRestoreFileName;
    private const string LockName = "etcd-restore.lock";

    private readonly string _path = options.DataPath;

    private bool IsConverted => File.Exists(At(MarkerName));

    private bool HoldsNode => File.Exists(At(MemberMetadata.FileName));

    /// <summary>
    /// Converts the directory if it holds an etcd restore that has not been converted yet. Any other directory is left
    /// for <see cref="DataPathCheck"/> to validate.
    /// </summary>
    /// <exception cref="IOException">
    /// The restored data is damaged, or etcd has run in the directory since the conversion.
    /// </exception>
    /// <exception cref="IOException">The restore is damaged, or etcd has run since it was converted.</exception>
    public ServerOptions Apply(CancellationToken cancel)
    {
        if (File.Exists(At("member/snap/db")) && LogDirectory() is { } directory)
        {
            try
            {
                Convert(directory, cancel);
            }
            catch (InvalidDataException e)
            {
                throw new IOException($"{e.Message} Restore the snapshot again.", e);
            }
        }

        if (IsConverted && File.Exists(At("member/snap/db")))
        {
            logger.EtcdDatabaseIsOutdated(UserInputText.Quote(At("member")));
        }

        return IsConverted && MemberMetadata.Load(_path) is { Token: { } token } metadata
            ? WithRestoredUrl(options with { InitialClusterToken = token }, metadata)
            : options;
    }

    /// <summary>
    /// Uses the peer URL from the restored data if the configured URL has a wildcard host, such as 0.0.0.0. etcd does
    /// not need an advertised peer URL after a restore, so that setting may be omitted and default to the listen URL.
    /// </summary>
    private static ServerOptions WithRestoredUrl(ServerOptions options, MemberMetadata metadata) =>
        options.InitialCluster is [{ PeerUrl.Host: "0.0.0.0" or "[::]" }]
        && metadata.Members.FirstOrDefault(member => member.Node == metadata.Node)?.PeerUrl is { } restored
            ? options with { InitialCluster = [new(options.Name, restored)] }
            : options;

    private static string Text(DateTime time) => time.ToString("O", CultureInfo.InvariantCulture);

    private static Uri PeerUrlOf(EtcdSnapshotMember member) =>
        member.PeerUrls[0].StartsWith("unix", StringComparison.Ordinal) ? SocketUrl.ParseUnix(member.PeerUrls[0])
        : Uri.TryCreate(member.PeerUrls[0], UriKind.Absolute, out var url) ? url
        : throw new InvalidDataException($"Expected a peer URL, found {UserInputText.Quote(member.PeerUrls[0])}.");

    private string At(string name) => Path.Combine(_path, name);

    private string? LogDirectory() => new[] { options.WalPath, At("member/wal") }.FirstOrDefault(
        directory => Directory.Exists(directory) && Directory.EnumerateFiles(directory, "*.wal").Any());

    private void Convert(string logDirectory, CancellationToken cancel)
    {
        if (RestoredLog.Read(logDirectory) is not { } log)
        {
            if (IsConverted && HoldsNode)
            {
                throw new IOException(
                    $"{UserInputText.Quote(_path)} holds data of Kvorum and of an etcd that has run since; nothing was "
                    + "changed. Move member/ away to keep Kvorum's data, or restore a snapshot of etcd's.");
            }

            return;
        }

        // Use the log file's modification time to distinguish two restores of the same snapshot file.
        var written = File.GetLastWriteTimeUtc(Path.Combine(logDirectory, RestoredLog.FileName));
        var former = new FormerFiles(options);
        var ids = $"{log.ClusterId:x16} {log.Node:x16}";
        var marker = Encoding.ASCII.GetString(DirectoryNote.Read(_path, MarkerName) ?? []).Split('\n');
        var isInUse = IsConverted
            ? HoldsNode && marker is [var same, var time, ..] && (same, time) == (ids, Text(written))
            // If there is no marker file, ignore the restore if a Kvorum node has run in this directory since the
            // restore was written.
            : DataPathCheck.HoldsNode(_path) && written <= File.GetLastWriteTimeUtc(At("lock"));
        if (isInUse && !former.IsBeingMoved)
        {
            return;
        }

        using var held = new FileDisk().TryLock(At(LockName))
            ?? throw new IOException($"{UserInputText.Quote(_path)} is in use by another process.");
        using var content = SnapshotContent.OpenDatabase(At("member/snap/db"), cancel);

        // Hashing reads the entire database, so a corrupt one is rejected before any file is moved.
        var hash = content.HashData();

        // Detect a directory that was copied rather than restored again. Copying changes the modification times of all
        // files, including Kvorum's marker file, whereas a restore changes only those of etcd's files.
        if (HoldsNode && !former.IsBeingMoved && marker is [var formerIds, var formerTime, var formerHash, ..]
            && (formerIds, formerHash) == (ids, hash) && formerTime != Text(File.GetLastWriteTimeUtc(At(MarkerName))))
        {
            SaveMarker(ids, written, hash);
            return;
        }

        // A restore gets a new cluster id, which is how clients and token checks detect it. Include the time of the
        // restore in that id only for a single-member cluster. Several members would each have a different time, and so
        // would compute different ids.
        var metadata = MetadataOf(log, log.Members.Count == 1 ? $"{hash}@{Text(written)}" : hash);
        if (HoldsNode || former.IsBeingMoved)
        {
            logger.DataReplacedByRestore(UserInputText.Quote(former.MoveAside()));
        }

        SaveMarker(ids, written, hash);
        using var target = new RestoreTarget(_path, At("member"), mayHoldOtherFiles: true);
        var result = EtcdImport.Fill(target, options, content, metadata, new EtcdImportOptions { Cancel = cancel });
        logger.RestoreConverted(
            result.Revision, result.KeyCount, metadata.Members.Count, result.IsAuthEnabled ? "on" : "off");
    }

    private void SaveMarker(string ids, DateTime written, string hash)
    {
        DirectoryNote.Save(_path, MarkerName, Encoding.ASCII.GetBytes($"{ids}\n{Text(written)}\n{hash}\n"));
        File.SetLastWriteTimeUtc(At(MarkerName), written);
        using var marker = File.OpenHandle(At(MarkerName), access: FileAccess.Write, share: FileShare.ReadWrite);
        FileDisk.Sync(marker, At(MarkerName));
    }

    /// <summary>
    /// Builds the node's metadata, keeping etcd's member ids. In a single-member cluster, the member's name and URL
    /// come from this node's flags, because such a cluster is often restored with etcd's default name and URL.
    /// </summary>
    private MemberMetadata MetadataOf(RestoredLog log, string origin)
    {
        var token = $"etcd-{log.ClusterId:x16}";
        ServerMember[] members = log.Members.Count == 1
            ? [new(options.Name, log.Node, MemberUrl.OwnPeerUrl(options))]
            : [.. log.Members.Select(member => new ServerMember(member.Name, member.Id, PeerUrlOf(member)))];
        // Not null: every member above has a URL.
        var contacts = members.Select(member => new ClusterMember(member.Name, member.PeerUrl!));
        return new(options.Name, log.Node, ServerIdentity.ClusterId(token, contacts, origin), token, members)
        {
            Snapshot = origin,
            Created = DateTimeOffset.UtcNow,
            FormerMembers = [], // Unknown: etcd's restore has overwritten the old member list.
        };
    }
}
