using System.Text;
using System.Text.RegularExpressions;
using Kvorum.Node;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>
/// Records which cluster each of a node's backups belongs to (docs/internals/formats.md). A cluster is identified by
/// the ids of its members' data directories, because two clusters with the same settings have the same cluster id and
/// node names, but never the same directory ids.
/// </summary>
/// <param name="prefix">The prefix of the backups' names: NAME-CLUSTER-.</param>
internal sealed partial class BackupOwners(string directory, string prefix)
{
    private const string Extension = ".txt";

    private readonly string _folder = Path.Combine(directory, $".{prefix}owners");

    /// <summary>
    /// Renames the owner files that release 0.4 wrote. Each had the same name as its backup, so a search for backup
    /// files found it too. This renames the files of all nodes, because those of a cluster that no longer exists would
    /// otherwise never be renamed.
    /// </summary>
    public static void RenameOldRecords(string directory)
    {
        foreach (var folder in Directory.Exists(directory) ? Directory.GetDirectories(directory, ".*-owners") : [])
        {
            try
            {
                if (FolderName().Match(Path.GetFileName(folder)) is { Success: true } match)
                {
                    new BackupOwners(directory, match.Groups[1].Value).RenameOldRecords();
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // The folder belongs to another user, or another node is renaming the same files. This is harmless,
                // because both the old and the new file names are read.
            }
        }
    }

    /// <returns>Null if the backup has no record.</returns>
    public string[]? Of(string backup) =>
        (DirectoryNote.Read(_folder, backup) ?? DirectoryNote.Read(_folder, RecordOf(backup))) is { } owners
            ? Encoding.ASCII.GetString(owners).TrimEnd().Split(' ')
            : null;

    public void Save(string backup, IEnumerable<string> incarnations) =>
        DirectoryNote.Save(_folder, RecordOf(backup), Encoding.ASCII.GetBytes($"{string.Join(' ', incarnations)}\n"));

    public bool HasMarker(string marker) => File.Exists(Path.Combine(_folder, marker));

    public void Mark(string marker) => DirectoryNote.Save(_folder, marker, []);

    /// <summary>
    /// Returns the file names of all backups whose owner is recorded, including backups that no longer exist.
    /// </summary>
    public IEnumerable<string> Backups() => Directory.EnumerateFiles(_folder, $"*{Extension}")
        .Select(record => $"{prefix}{Path.GetFileNameWithoutExtension(record)}.db");

    public void Delete(string backup) => File.Delete(Path.Combine(_folder, RecordOf(backup)));

    [GeneratedRegex(@"^\.(.+-[0-9a-f]{16}-)owners$")]
    private static partial Regex FolderName();

    /// <summary>
    /// Returns the name of the file that records a backup's owner. The name matches neither *.db nor NAME-*, so that
    /// searches for backups do not find it.
    /// </summary>
    private string RecordOf(string backup) => Path.ChangeExtension(backup[prefix.Length..], Extension);

    private void RenameOldRecords()
    {
        foreach (var old in Directory.GetFiles(_folder, $"{prefix}*.db"))
        {
            File.Move(old, Path.Combine(_folder, RecordOf(Path.GetFileName(old))), overwrite: true);
        }
    }
}
