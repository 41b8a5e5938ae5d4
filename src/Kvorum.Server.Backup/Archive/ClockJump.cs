using System.Globalization;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// A span of wall-clock time that no leader saw pass, because the clock jumped ahead or the cluster was down. An empty
/// file in the timeline records it (docs/internals/formats.md, "Archive"), so that no later leader counts it for
/// retention.
/// </summary>
/// <param name="Index">A log index at or after that of every file from before the jump.</param>
/// <param name="From">Unix milliseconds.</param>
/// <param name="To">Unix milliseconds.</param>
internal sealed record ClockJump(ulong Index, long From, long To)
{
    /// <summary>Shorter spans are not recorded, because an ordinary change of leader leaves one.</summary>
    public const long MillisecondsMin = 10_000;

    public string Name => string.Create(
        CultureInfo.InvariantCulture, $"jump_{Index:d20}_{ArchiveFile.TimeText(From)}_{ArchiveFile.TimeText(To)}");

    public static IReadOnlyList<ClockJump> All(Timeline timeline, CancellationToken cancel) =>
        [.. timeline.Markers(cancel).Select(Parse).OfType<ClockJump>()];

    /// <summary>Returns the milliseconds that are known to have passed between two readings of the clock.</summary>
    public static long Elapsed(long from, long to, IEnumerable<ClockJump> jumps) =>
        Math.Max(0, to - from - jumps.Sum(jump => Math.Max(0, Math.Min(to, jump.To) - Math.Max(from, jump.From))));

    private static ClockJump? Parse(string name) =>
        name.Split('_') is ["jump", var indexText, var fromText, var toText]
        && ulong.TryParse(indexText, CultureInfo.InvariantCulture, out var index)
        && ArchiveFile.ParseTime(fromText) is { } from && ArchiveFile.ParseTime(toText) is { } to
            ? new ClockJump(index, from, to)
            : null;
}
