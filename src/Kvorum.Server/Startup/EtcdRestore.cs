using System.Globalization;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Etcd.Snapshots;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// Starts a node in a directory that etcd's 'snapshot restore' has filled. The node's files go beside member/, which is
/// only read.
/// </summary>
/// <remarks>
/// The etcd-restore file identifies the restore from which the node's files were converted. It is written first and
/// member.json last, so an interrupted conversion is repeated. A new restore in member/ replaces the node's data, as it
/// would in etcd.
/// </remarks>
internal sealed class EtcdRestore(ServerOptions options, ILogger logger)
{
    private const string NoteName = DataPathCheck.EtcdRestoreFileName;
    private const string LockName = "etcd-restore.lock";

    private readonly string _path = options.DataPath;

    private bool IsConverted => File.Exists(At(NoteName));

    private bool HoldsNode => File.Exists(At(MemberNote.FileName));

    /// <summary>
    /// Converts a new restore. Any other directory is left for <see cref="DataPathCheck"/> to validate.
    /// </summary>
    /// <returns>The options, with the cluster token and possibly the peer URL taken from the restore.</returns>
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
            logger.EtcdDatabaseIsOutdated(TypedText.Quote(At("member")));
        }

        return IsConverted && MemberNote.Load(_path) is { Token: { } token } note
            ? WithRestoredUrl(options with { InitialClusterToken = token }, note)
            : options;
    }

    /// <summary>
    /// Uses the restored peer URL if the configured one is a wildcard. etcd needs no advertised URL after a restore, so
    /// it may default to the listen URL.
    /// </summary>
    private static ServerOptions WithRestoredUrl(ServerOptions options, MemberNote note) =>
        options.InitialCluster is [{ PeerUrl.Host: "0.0.0.0" or "[::]" }]
        && note.Members.FirstOrDefault(member => member.Node == note.Node)?.PeerUrl is { } restored
            ? options with { InitialCluster = [new(options.Name, restored)] }
            : options;

    private static string Text(DateTime time) => time.ToString("O", CultureInfo.InvariantCulture);

    private static Uri PeerUrlOf(EtcdSnapshotMember member) =>
        member.PeerUrls[0].StartsWith("unix", StringComparison.Ordinal) ? SocketUrl.ParseUnix(member.PeerUrls[0])
        : Uri.TryCreate(member.PeerUrls[0], UriKind.Absolute, out var url) ? url
        : throw new InvalidDataException($"Expected a peer URL, found {TypedText.Quote(member.PeerUrls[0])}.");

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
                    $"{TypedText.Quote(_path)} holds data of Kvorum and of an etcd that has run since; nothing was "
                    + "changed. Move member/ away to keep Kvorum's data, or restore a snapshot of etcd's.");
            }

            return;
        }

        // The timestamp distinguishes two restores of the same file.
        var written = File.GetLastWriteTimeUtc(Path.Combine(logDirectory, RestoredLog.FileName));
        var former = new FormerFiles(options);
        var ids = $"{log.ClusterId:x16} {log.Node:x16}";
        var noted = Encoding.ASCII.GetString(DirectoryNote.Read(_path, NoteName) ?? []).Split('\n');
        var isInUse = IsConverted
            ? HoldsNode && noted is [var same, var time, ..] && (same, time) == (ids, Text(written))
            // A node ran here since.
            : DataPathCheck.HoldsNode(_path) && written <= File.GetLastWriteTimeUtc(At("lock"));
        if (isInUse && !former.IsBeingMoved)
        {
            return;
        }

        using var held = new FileDisk().TryLock(At(LockName))
            ?? throw new IOException($"{TypedText.Quote(_path)} is in use by another process.");
        using var content = SnapshotContent.OpenDatabase(At("member/snap/db"), cancel);

        // Reads all of the database, so a damaged one is refused before anything moves.
        var hash = content.HashData();

        // Detect a copied directory: copying changes all timestamps, including our marker's, whereas a restore changes
        // only etcd's.
        if (HoldsNode && !former.IsBeingMoved && noted is [var formerIds, var formerTime, var formerHash, ..]
            && (formerIds, formerHash) == (ids, hash) && formerTime != Text(File.GetLastWriteTimeUtc(At(NoteName))))
        {
            SaveNote(ids, written, hash);
            return;
        }

        // Clients and tokens detect a restore by a new cluster id. Only a single member can include the time in it,
        // because several would not agree.
        var note = NoteOf(log, log.Members.Count == 1 ? $"{hash}@{Text(written)}" : hash);
        if (HoldsNode || former.IsBeingMoved)
        {
            logger.DataReplacedByRestore(TypedText.Quote(former.MoveAside()));
        }

        SaveNote(ids, written, hash);
        using var target = new RestoreTarget(_path, At("member"), mayHoldOtherFiles: true);
        var result = EtcdImport.Fill(target, options, content, note, new EtcdImportOptions { Cancel = cancel });
        logger.RestoreConverted(
            result.Revision, result.KeyCount, note.Members.Count, result.IsAuthEnabled ? "on" : "off");
    }

    private void SaveNote(string ids, DateTime written, string hash)
    {
        DirectoryNote.Save(_path, NoteName, Encoding.ASCII.GetBytes($"{ids}\n{Text(written)}\n{hash}\n"));
        File.SetLastWriteTimeUtc(At(NoteName), written);
    }

    /// <summary>
    /// Builds the node's metadata, keeping etcd's member ids. A single member takes its name and URL from the flags,
    /// because it is often restored with the defaults.
    /// </summary>
    private MemberNote NoteOf(RestoredLog log, string origin)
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
            FormerMembers = [], // etcd's restore has overwritten them.
        };
    }
}
