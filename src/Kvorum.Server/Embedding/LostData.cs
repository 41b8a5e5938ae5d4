using System.Globalization;

namespace Kvorum.Server;

/// <summary>
/// A cluster that was founded again on empty disks has its former id. A backup with that id and a revision that the
/// cluster has not reached shows that it has lost data.
/// </summary>
internal sealed record LostData(string BackupFile, long Revision)
{
    /// <summary>The operator accepts the loss by moving the backups away.</summary>
    public bool IsAccepted => !File.Exists(BackupFile);

    /// <summary>The cluster's backup with the highest revision, if any. Blocks on the disk.</summary>
    public static LostData? FindCandidate(string backupPath, ulong cluster)
    {
        try
        {
            return Directory.EnumerateFiles(backupPath, $"*-{cluster:x16}-*-r*.db")
                .Select(file => new LostData(file, RevisionOf(file))).MaxBy(backup => backup.Revision);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null; // The backup schedule creates the directory, or reports why it cannot.
        }
    }

    public override string ToString() =>
        $"the cluster started without data that its backup {BackupFile} holds. Restore the backup, or move the former "
        + "backups away to accept the loss";

    private static long RevisionOf(string file) => long.TryParse(
        Path.GetFileNameWithoutExtension(file).Split("-r")[^1], CultureInfo.InvariantCulture, out var revision)
        ? revision
        : 0;
}
