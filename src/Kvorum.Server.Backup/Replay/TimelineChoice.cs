using Kvorum.Server.Backup.Archive;

namespace Kvorum.Server.Backup.Replay;

/// <summary>
/// Decides whether the timeline to restore (one cluster's continuous history in a backup archive) can be chosen
/// automatically or must be named by the operator. The decision uses only the archive's file names.
/// </summary>
internal static class TimelineChoice
{
    /// <summary>
    /// Whether the timeline <c>later</c> started from an empty store instead of continuing from the data of the
    /// timeline <c>earlier</c>. This happens, for example, when a node restarts after losing its disk.
    /// </summary>
    public static bool IsRestartAfter(this Survey later, Survey earlier)
    {
        // Each log entry increments the revision by at most one. So if the later timeline's first revision is higher
        // than its log index, its cluster did not start empty: it was restored from existing data.
        var first = later.Periods is [var period, ..] ? period.Start : later.Last;
        return earlier.Timeline.Created < later.Timeline.Created && first is not null
            && earlier.Last is { Revision: > 1 } last && (ulong)first.Revision <= first.Last
            && (first.Revision < last.Revision || first.Last < last.Last);
    }

    /// <summary>
    /// Throws if the requested point in time does not identify a single cluster's history (timeline), so that the user
    /// must name the timeline. This is the case if the chosen timeline started from an empty store instead of
    /// continuing an earlier timeline, or if timelines overlap in time.
    /// </summary>
    /// <exception cref="ArchiveException">The user may have meant a timeline other than <c>chosen</c>.</exception>
    public static void RequireSuccessor(Survey chosen, IReadOnlyList<Survey> surveys, PointInTime moment)
    {
        Survey[] begun = [.. surveys.Where(one => one == chosen || !(one.Timeline.Created > moment.Time))];
        if (begun.Any(earlier => chosen.IsRestartAfter(earlier)))
        {
            throw Ask(
                $"The timeline with {moment} began without the data of an earlier one, as a node does that is "
                + "restarted on an empty disk", begun);
        }

        // Allow two timelines to overlap in time if they belong to the same cluster and neither is the chosen timeline.
        // Such overlaps occur when the archive's encryption key is changed one node at a time.
        if (begun.Any(one => begun.Any(other => Overlap(one, other)
            && (one == chosen || one.Timeline.ClusterId != other.Timeline.ClusterId))))
        {
            throw Ask("Several clusters wrote to this archive at the same time", begun);
        }
    }

    public static ArchiveException Ask(string reason, IEnumerable<Survey> choices) => new(
        $"{reason}; choose one with --timeline:{string.Concat(choices.Select(one => $"\n  {Describe(one)}"))}");

    private static bool Overlap(Survey one, Survey other) =>
        one != other && one.Last?.Time > other.Timeline.Created && other.Last?.Time >= one.Timeline.Created;

    private static string Describe(Survey survey) => survey.Periods is [var first, ..] and [.., var last]
        ? $"{survey.Timeline.Name}  revisions {first.Start.Revision}-{last.End.Revision}, from "
            + $"{PointInTime.Text(first.Start.Time)} to {PointInTime.Text(last.EndTime)}"
        : $"{survey.Timeline.Name}  nothing that can be restored";
}
