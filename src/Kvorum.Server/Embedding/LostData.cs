using System.Globalization;

namespace Kvorum.Server;

/// <summary>
/// A cluster that was founded again on empty disks has its former id. A backup with that id and a revision that the
/// cluster has not reached shows that it has lost data, unless another cluster with the same settings wrote it.
/// </summary>
/// <param name="Known">All backups with this id when the node started.</param>
internal sealed record LostData(string BackupFile, long Revision, ulong Cluster, string[] Known)
{
    /// <summary>The operator has moved the backups away, or their owner is alive. Blocks on the disk.</summary>
    public bool IsDismissed => !File.Exists(BackupFile) || HasOwnerWrittenAgain();

    /// <summary>The cluster's backup with the highest revision, if any. Blocks on the disk.</summary>
    public static LostData? FindCandidate(string backupPath, ulong cluster)
    {
        try
        {
            var files = BackupsIn(backupPath, cluster);
            return files.Select(file => new LostData(file, RevisionOf(file), cluster, files))
                .MaxBy(backup => backup.Revision);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null; // The backup schedule creates the directory, or reports why it cannot.
        }
    }

    public override string ToString() =>
        $"the cluster started without data that its backup {BackupFile} holds. Restore the backup, or move the former "
        + "backups away to accept the loss";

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
            var (name, id) = (Path.GetFileName(file), $"-{Cluster:x16}-");
            var prefix = name[..(name.LastIndexOf(id, StringComparison.Ordinal) + id.Length)];
            return BackupDirectory.OwnersOf(directory, prefix, name) ?? [];
        }
    }
}
