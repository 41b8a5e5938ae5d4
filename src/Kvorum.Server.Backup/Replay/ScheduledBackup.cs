using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Snapshots;

namespace Kvorum.Server.Backup.Replay;

/// <summary>A snapshot file in a node's --backup-dir, with the time and revision parsed from its file name.</summary>
/// <param name="Time">Unix milliseconds.</param>
internal sealed partial record ScheduledBackup(FileInfo File, long Time, long Revision)
{
    public string Node => File.Name[..NameForm().Match(File.Name).Index];

    /// <summary>
    /// Describes each drop in revision between a node's consecutive backups. A drop indicates that the cluster was
    /// restarted on empty disks, so the newest backup lacks the earlier data.
    /// </summary>
    /// <param name="backups">Oldest first.</param>
    public static IEnumerable<string> Restarts(IReadOnlyList<ScheduledBackup> backups) => backups
        .GroupBy(backup => backup.Node).SelectMany(node => node.Zip(node.Skip(1)))
        .Where(pair => pair.Second.Revision < pair.First.Revision)
        .Select(pair => $"The revision falls from {pair.First.Revision} in {pair.First.File.Name} to "
            + $"{pair.Second.Revision} in {pair.Second.File.Name}: the later cluster began without that data.");

    /// <summary>Lists all backups in a directory, oldest first; empty if the location is not a directory.</summary>
    public static IReadOnlyList<ScheduledBackup> In(string location) => !Directory.Exists(location)
        ? []
        : [
            .. new DirectoryInfo(location).EnumerateFiles("*.db").Select(Parse).OfType<ScheduledBackup>()
                .OrderBy(backup => backup.Time).ThenBy(backup => backup.File.Name, StringComparer.Ordinal),
        ];

    /// <summary>Verifies the backup by reading the whole file, as a restore would.</summary>
    /// <returns>The error; null if the file is valid.</returns>
    public string? Verify(CancellationToken cancel)
    {
        try
        {
            EtcdSnapshot.Inspect(File.FullName, progress: new Cancellation(cancel));
            return null;
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            return Path.Exists(File.FullName) ? e.Message : null; // The node may have just deleted this old backup.
        }
    }

    public JsonObject ToJson() => new()
    {
        ["file"] = File.Name,
        ["time"] = PointInTime.Text(Time),
        ["revision"] = Revision,
        ["bytes"] = File.Length,
    };

    private static ScheduledBackup? Parse(FileInfo file) =>
        NameForm().Match(file.Name) is { Success: true, Groups: var parts } && file.Exists
        && ArchiveFile.ParseTime($"{parts[1].Value}000Z") is { } time
            ? new(file, time, long.Parse(parts[2].Value, CultureInfo.InvariantCulture))
            : null;

    [GeneratedRegex(@"-[0-9a-f]{16}-([0-9]{8}T[0-9]{6})Z-r([0-9]{1,18})\.db$")]
    private static partial Regex NameForm();

    private sealed class Cancellation(CancellationToken cancel) : IProgress<EtcdSnapshotProgress>
    {
        public void Report(EtcdSnapshotProgress value) => cancel.ThrowIfCancellationRequested();
    }
}
