using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Commands.Archive;

/// <summary>
/// Exports one point in time of an archive as a temporary snapshot file, which is then restored like any other.
/// </summary>
internal sealed class ArchiveExport(RestoreTarget target, ReplayEngine scratch) : IDisposable
{
    /// <summary>The data directory. It is marked from the beginning, so that no node starts there too early.</summary>
    public RestoreTarget Target => target;

    /// <summary>
    /// The snapshot's path. It ends in .tmp, so that the remains of a killed restore do not look like a backup.
    /// </summary>
    public string FilePath => Path.Combine(scratch.Folder, "snapshot.tmp");

    public string Timeline { get; private set; } = "";

    public long Revision { get; private set; }

    public long Time { get; private set; }

    /// <summary>Whether the archive has several timelines and the user did not name one.</summary>
    public bool HasOthers { get; private set; }

    /// <summary>The highest revision in any of the archive's timelines, which clients may have seen.</summary>
    public long HighestRevision { get; private set; }

    /// <param name="node">The target node. Temporary files go into its data directory.</param>
    public static ArchiveExport Create(
        ArchiveSource archive, PointInTime moment, ServerOptions node, CancellationToken cancel)
    {
        var target = new RestoreTarget(node.DataPath, node.DataPath);
        ReplayEngine? scratch = null;
        try
        {
            var hasOthers = archive.TimelineName is null
                && Server.Backup.Archive.Timeline.All(archive.Store, cancel).Count > 1;
            var name = $".kvorum-restore-{ArchiveFormat.HashOf(node.DataPath):x16}";
            scratch = new ReplayEngine(Path.Combine(node.DataPath, name), isOnDisk: node.Engine is not null);
            var replay = new ArchiveReplay(archive, scratch.Engine, cancel);
            var export = new ArchiveExport(target, scratch) { HasOthers = hasOthers };
            using (replay.Show("replaying"))
            {
                export.Timeline = replay.Restore(moment).Timeline.Name;
                export.Revision = replay.State.Revision;
                export.Time = replay.Time;
                export.Write(replay, cancel);
            }

            export.HighestRevision = archive.HighestRevision(cancel);
            replay.Warnings.ForEach(Console.Error.WriteLine);
            return export;
        }
        catch
        {
            scratch?.Dispose();
            target.Dispose();
            throw;
        }
    }

    /// <summary>Deletes the temporary files durably, because no later run would remove them from a node.</summary>
    public void DeleteFiles()
    {
        scratch.Dispose();
        FileDisk.SyncName(scratch.Folder);
    }

    public void Dispose()
    {
        scratch.Dispose();
        target.Dispose();
    }

    /// <summary>Captures the replayed state, and throws if a migration had copied only a part of the keys.</summary>
    /// <exception cref="ArchiveException">The state is from the middle of a migration.</exception>
    public static Node.NodeCapture CaptureComplete(ArchiveReplay replay)
    {
        var capture = replay.State.Capture();
        if (capture.State.Migration is { RefusesWrites: true })
        {
            capture.Dispose();
            throw new ArchiveException(
                $"At revision {replay.State.Revision} a migration had copied only a part of the keys. Choose a later "
                + "moment.");
        }

        return capture;
    }

    private void Write(ArchiveReplay replay, CancellationToken cancel)
    {
        using var snapshot = SnapshotFile.Create(
            CaptureComplete(replay), [], new ScratchFile(scratch.Folder, 0), cancel);
        scratch.CloseEngine();
        if (snapshot.OmitsHistory)
        {
            replay.Warnings.Add("The restore has all keys, but no history: old versions of lists would be too large.");
        }

        using var file = File.Create(FilePath);
        snapshot.WriteTo(file, cancel.ThrowIfCancellationRequested);
    }
}
