using System.Globalization;
using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>
/// A backup that is evidence that a cluster has lost data. A cluster that is recreated on empty disks gets the same id
/// as before. A backup with that id and a higher revision than the cluster's therefore indicates a loss, unless it was
/// written by another cluster with the same settings.
/// </summary>
/// <param name="Known">The backup files with this cluster id that existed when the node started.</param>
internal sealed record LostData(string BackupFile, long Revision, ulong Cluster, string[] Known, string DataPath)
{
    /// <summary>
    /// The name of the file that records that the node started with an empty data directory. It lets the node still
    /// detect the data loss after a restart, when the directory is not empty any more.
    /// </summary>
    private const string MarkerName = "started-empty";

    /// <summary>
    /// Whether the node started on an empty directory, now or earlier, and data loss has not been ruled out since.
    /// Creates the marker file if the directory is empty.
    /// </summary>
    public static bool IsSuspected(string dataPath, bool isEmpty)
    {
        var marker = Path.Combine(dataPath, MarkerName);
        if (isEmpty)
        {
            TryChange(() => DirectoryNote.SaveInExisting(dataPath, MarkerName, []));
        }

        return isEmpty || File.Exists(marker);
    }

    /// <summary>
    /// Deletes the marker file, but only if the backup directory can be listed. If it cannot, it may not be mounted
    /// yet, and the backups must be checked again later.
    /// </summary>
    public static void EndSuspicion(string dataPath, string backupPath) => TryChange(() =>
    {
        _ = Directory.GetFiles(backupPath);
        File.Delete(Path.Combine(dataPath, MarkerName));
    });

    /// <summary>
    /// Clears the suspicion of data loss, and returns true, in two cases: the backup was moved away, or the cluster
    /// that wrote it has written another backup since and must therefore be a different cluster. Blocks on disk I/O.
    /// </summary>
    public bool TryDismiss()
    {
        var isDismissed = !File.Exists(BackupFile) || HasOwnerWrittenAgain();
        if (isDismissed)
        {
            EndSuspicion(DataPath, Path.GetDirectoryName(BackupFile) ?? "");
        }

        return isDismissed;
    }

    /// <summary>The cluster's backup with the highest revision, if any. Blocks on the disk.</summary>
    public static LostData? FindCandidate(string backupPath, ulong cluster, string dataPath)
    {
        try
        {
            var files = BackupsIn(backupPath, cluster);
            return files.Select(file => new LostData(file, RevisionOf(file), cluster, files, dataPath))
                .MaxBy(backup => backup.Revision);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Ignore the error. The scheduled backup job creates the backup directory, or reports why it cannot.
            return null;
        }
    }

    public override string ToString() =>
        $"the cluster started without data that its backup {BackupFile} holds. Restore the backup, or move the former "
        + "backups away to accept the loss";

    private static void TryChange(Action change)
    {
        try
        {
            change();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            // Disk failures are reported elsewhere.
        }
    }

    private static string[] BackupsIn(string path, ulong cluster) =>
        Directory.GetFiles(path, $"*-{cluster:x16}-*-r*.db");

    private static long RevisionOf(string file) => long.TryParse(
        Path.GetFileNameWithoutExtension(file).Split("-r")[^1], CultureInfo.InvariantCulture, out var revision)
        ? revision
        : 0;

    private bool HasOwnerWrittenAgain()
    {
        var directory = Path.GetDirectoryName(BackupFile) ?? "";
        try
        {
            return BackupsIn(directory, Cluster).Except(Known).SelectMany(OwnersOf)
                .Intersect(OwnersOf(BackupFile)).Any();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }

        string[] OwnersOf(string file)
        {
            var name = Path.GetFileName(file);
            var id = $"-{Cluster:x16}-";
            var prefix = name[..(name.LastIndexOf(id, StringComparison.Ordinal) + id.Length)];
            return new BackupOwners(directory, prefix).Of(name) ?? [];
        }
    }
}
