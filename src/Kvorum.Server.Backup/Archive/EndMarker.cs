using System.Globalization;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// An empty file that says how far a timeline's log had been archived (docs/internals/formats.md, "Archive"). Its name
/// sorts before the timeline's folders, so a copy that was interrupted has the marker but not the end of the log.
/// </summary>
/// <param name="Last">The last log index of the newest log file.</param>
/// <param name="Time">That file's time, in Unix milliseconds.</param>
internal sealed record EndMarker(ulong Last, long Revision, long Time)
{
    public string Name =>
        string.Create(CultureInfo.InvariantCulture, $"end_{Last:d20}_{ArchiveFile.TimeText(Time)}_r{Revision}");

    /// <summary>Lists a timeline's end markers, oldest first.</summary>
    public static IReadOnlyList<EndMarker> All(Timeline timeline, CancellationToken cancel) =>
        [.. timeline.Markers(cancel).Select(Parse).OfType<EndMarker>().OrderBy(marker => marker.Last)];

    private static EndMarker? Parse(string name) =>
        name.Split('_') is ["end", var lastText, var timeText, ['r', .. var revisionText]]
        && ulong.TryParse(lastText, CultureInfo.InvariantCulture, out var last)
        && long.TryParse(revisionText, CultureInfo.InvariantCulture, out var revision)
        && ArchiveFile.ParseTime(timeText) is { } time
            ? new EndMarker(last, revision, time)
            : null;
}
