using System.Globalization;
using System.Text.RegularExpressions;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Restore;

/// <summary>
/// A backup file or an archive's timeline that a cluster with this node's settings wrote. Such a cluster has the same
/// id or, if it was restored or its settings have changed, has left a marker with that id. The methods block on I/O.
/// </summary>
/// <param name="Place">The file or timeline, for the operator.</param>
/// <param name="LastFile">The newest file's name. A new one shows that the writer still runs.</param>
/// <param name="Writers">Names that the writer's other backups share; empty if unknown.</param>
internal sealed partial record FormerBackup(string Place, string LastFile, long Revision, string[] Writers)
{
    /// <param name="incarnation">This node's data directory, whose own backups are left out.</param>
    public static FormerBackup[] InDirectory(string directory, ulong cluster, ulong incarnation) =>
    [
        .. from path in Directory.Exists(directory) ? Directory.GetFiles(directory, "*-r*.db") : []
           let name = Path.GetFileName(path)
           let parts = FileName().Match(name)
           where parts.Success
           let owners = new BackupOwners(directory, parts.Groups["prefix"].Value)
           where parts.Groups["cluster"].Value == $"{cluster:x16}"
               || owners.HasMarker(ServerIdentity.SettingsMarker(cluster))
           let writers = owners.Of(name) ?? []
           where !writers.Contains($"{incarnation:x16}")
           let revision = long.Parse(parts.Groups["revision"].Value, CultureInfo.InvariantCulture)
           select new FormerBackup(path, name, revision, writers),
    ];

    /// <param name="own">The timeline that this node's data directory last used, which is left out.</param>
    public static FormerBackup[] InArchive(
        IArchiveStore store, string location, ulong cluster, string? own, CancellationToken cancel) =>
    [
        .. from timeline in Timeline.All(store, cancel)
           where timeline.Name != own
           where timeline.ClusterId == cluster
               || timeline.Markers(cancel).Contains(ServerIdentity.SettingsMarker(cluster))
           let last = timeline.Outline(cancel).Last
           where last is not null
           select new FormerBackup($"{timeline.Name} in {location}", last.Name, last.Revision, [timeline.Name]),
    ];

    /// <summary>
    /// Returns the backup with the most writes. It ignores those whose writer has added another since the first
    /// listing, because that writer is a separate cluster with the same settings.
    /// </summary>
    public static FormerBackup? Fullest(FormerBackup[] first, FormerBackup[] now)
    {
        FormerBackup[] added = [.. now.ExceptBy(first.Select(one => one.LastFile), one => one.LastFile)];
        return now.Where(backup => backup.Revision > 1 && !added.Any(later => later.Continues(backup, first)))
            .MaxBy(backup => backup.Revision);
    }

    [GeneratedRegex("^(?<prefix>.+-(?<cluster>[0-9a-f]{16})-)[0-9TZ]+-r(?<revision>[0-9]{1,18})[.]db$")]
    private static partial Regex FileName();

    /// <summary>Whether this new backup is by the writer of another, and follows all that it had written.</summary>
    private bool Continues(FormerBackup other, FormerBackup[] first) => SharesWriter(other)
        && first.Where(SharesWriter).Max(known => (long?)known.Revision) <= Revision;

    private bool SharesWriter(FormerBackup other) => Writers.Intersect(other.Writers).Any();
}
