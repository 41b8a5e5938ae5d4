using Kvorum.Server.Archive;

namespace Kvorum.Commands.Archive;

/// <summary>
/// Decides from file names whether a timeline can be chosen automatically, or the operator must name one.
/// </summary>
internal static class TimelineChoice
{
    /// <summary>Whether a cluster began without the data of an earlier timeline, as after a lost disk.</summary>
    public static bool IsRestartAfter(this Survey later, Survey earlier)
    {
        // A log entry raises the revision by at most one. So a revision above the log index shows that the later
        // cluster was restored from existing data.
        var first = later.Periods is [var period, ..] ? period.Start : later.Last;
        return earlier.Timeline.Created < later.Timeline.Created && first is not null
            && earlier.Last is { Revision: > 1 } last && (ulong)first.Revision <= first.Last
            && (first.Revision < last.Revision || first.Last < last.Last);
    }

    /// <summary>
    /// Throws if the user must choose the timeline, because a time alone does not identify a cluster. That is the case
    /// if the chosen timeline began without the data of an earlier one, or if timelines overlap.
    /// </summary>
    /// <exception cref="ArchiveException">Another timeline could be meant.</exception>
    public static void RequireSuccessor(Survey chosen, IReadOnlyList<Survey> surveys, PointInTime moment)
    {
        Survey[] begun = [.. surveys.Where(one => one == chosen || !(one.Timeline.Created > moment.Time))];
        if (begun.Any(earlier => chosen.IsRestartAfter(earlier)))
        {
            throw Ask(
                $"The timeline with {moment} began without the data of an earlier one, as a node does that is "
                + "restarted on an empty disk", begun);
        }

        // Overlaps between other timelines of the same cluster are tolerated, because a rolling change of the archive
        // key causes them.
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
