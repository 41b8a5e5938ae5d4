using System.Globalization;

namespace Kvorum.Server.Backup.Archive;

internal enum ArchiveFileKind
{
    /// <summary>A full backup: the complete state at one log index.</summary>
    Full,

    /// <summary>
    /// Log entries. A log file without entries is a heartbeat: it records that nothing changed up to its time.
    /// </summary>
    Log,

    /// <summary>Records that log entries were compacted before they could be archived.</summary>
    Gap,
}

/// <summary>
/// An archive file, with the properties that are parsed from its name (docs/internals/formats.md, "Archive"). The file
/// names alone are enough to determine which periods of time can be restored.
/// </summary>
/// <param name="Folder">
/// TIMELINE/full for a full backup, or TIMELINE/log/GROUP for a log file. TIMELINE is the folder that holds one
/// cluster's history, and GROUP is a subfolder of consecutive log files.
/// </param>
/// <param name="After">The log index before the file's first entry.</param>
/// <param name="Time">
/// The time, in Unix milliseconds, at which the store was at log index <paramref name="Last"/>.
/// </param>
internal sealed record ArchiveFile(
    string Folder, ArchiveFileKind Kind, ulong After, ulong Last, long Revision, long Time)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmssfff'Z'";

    private static readonly string[] Extensions = ["full", "log", "gap"];

    /// <summary>The file's size in the archive. It is set only if this object comes from a directory listing.</summary>
    public long Bytes { get; init; }

    public string Name => string.Create(
        CultureInfo.InvariantCulture,
        $"{Folder}/{After:d20}-{Last:d20}-{TimeText(Time)}-r{Revision}.{Extensions[(int)Kind]}");

    public bool IsHeartbeat => Kind is ArchiveFileKind.Log && After == Last;

    public static string TimeText(long time) =>
        DateTimeOffset.FromUnixTimeMilliseconds(time).ToString(TimeFormat, CultureInfo.InvariantCulture);

    public static long? ParseTime(string text) => DateTimeOffset.TryParseExact(
        text, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
        ? time.ToUnixTimeMilliseconds()
        : null;

    /// <summary>Parses a listed file's name; returns null if it is not the name of an archive file.</summary>
    public static ArchiveFile? Parse(string folder, string name, long bytes)
    {
        if (name.Split('-', '.') is not [var afterText, var lastText, var timeText, ['r', .. var revisionText], var end]
            || Array.IndexOf(Extensions, end) is not (>= 0 and var kind) || ParseTime(timeText) is not { } time
            || !ulong.TryParse(afterText, CultureInfo.InvariantCulture, out var after)
            || !ulong.TryParse(lastText, CultureInfo.InvariantCulture, out var last)
            || !long.TryParse(revisionText, CultureInfo.InvariantCulture, out var revision))
        {
            return null;
        }

        var file = new ArchiveFile(folder, (ArchiveFileKind)kind, after, last, revision, time) { Bytes = bytes };
        return after <= last && file.Name == $"{folder}/{name}" ? file : null;
    }
}
