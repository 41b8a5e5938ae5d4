using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Input;

namespace Kvorum.Server.Backup.Replay;

/// <summary>
/// Opens a backup archive for a command, lists its timelines (one cluster's history each), and finds the restorable
/// period that covers a point in time.
/// </summary>
internal sealed class ArchiveSource(string location, IArchiveStore store, ArchiveKey? key) : IDisposable
{
    public string Location => location;

    public IArchiveStore Store => store;

    public ArchiveKey? Key => key;

    /// <summary>The selected timeline's name or a unique part of it; null for all timelines.</summary>
    public string? TimelineName { get; init; }

    /// <summary>Whether a location is an archive, as opposed to a snapshot file or an etcd data directory.</summary>
    public static bool IsArchive(string text)
    {
        try
        {
            using var directory = new DirectoryStore(ArchiveSettings.Resolve(text));
            return ArchiveSettings.IsBucket(text) || Timeline.All(directory, CancellationToken.None).Count > 0;
        }
        catch (Exception e) when (e is IOException or ArgumentException)
        {
            return ArchiveSettings.IsBucket(text);
        }
    }

    /// <summary>Scans the selected timelines, oldest first. Throws if there is none.</summary>
    public IReadOnlyList<Survey> Survey(CancellationToken cancel, bool isOutline = false)
    {
        var all = Timeline.All(store, cancel);
        Timeline[] named =
            [.. all.Where(one => one.Name.Contains(TimelineName ?? "", StringComparison.OrdinalIgnoreCase))];
        if (all.Count > 0 && TimelineName is not null && named.Length != 1)
        {
            throw new ArchiveException(
                $"--timeline: expected one of {string.Join(", ", all.Select(one => one.Name))}, found "
                + $"{UserInputText.Quote(TimelineName)}.");
        }

        return named.Select(Scan).Where(one => one.Last is not null || one.LacksEnd).ToList() is [_, ..] found
            ? found
            : throw new ArchiveException(
                $"{location}: expected an archive, found "
                + (store is DirectoryStore && !Directory.Exists(location) ? "no such directory."
                    : ScheduledBackup.In(location).Count > 0 ? "the snapshot files of a --backup-dir."
                    : "no timeline."));

        Survey Scan(Timeline timeline)
        {
            // List the markers before the log, because a running cluster writes them in the opposite order.
            var marked = EndMarker.All(timeline, cancel) is [.., var newest] ? newest : null;
            return (isOutline ? timeline.Outline(cancel) : timeline.Survey(cancel)) with { Marked = marked };
        }
    }

    /// <summary>
    /// Finds the restorable period of the archive that contains a point in time. To save requests, the method first
    /// lists only the log files written after the last full backup before that point. If some of those files are
    /// missing, or the period is ambiguous, it lists all files, so that the error can give the cause and the nearest
    /// restorable points.
    /// </summary>
    /// <param name="choose">
    /// A function that selects the period from the listed files; usually <see cref="Find"/>.
    /// </param>
    public Period Locate(
        PointInTime moment, Func<IReadOnlyList<Survey>, PointInTime, Period> choose, CancellationToken cancel)
    {
        try
        {
            var period = choose(Survey(cancel, isOutline: true), moment);
            if (Reaches(period, moment, cancel))
            {
                return period;
            }
        }
        catch (ArchiveException)
        {
            // Fall back to the full scan below.
        }

        return choose(Survey(cancel), moment);
    }

    /// <exception cref="ArchiveException">
    /// The archive cannot restore that point in time, or more than one of its timelines matches.
    /// </exception>
    public static Period Find(IReadOnlyList<Survey> surveys, PointInTime moment)
    {
        Period[] periods = [.. surveys.SelectMany(survey => survey.Periods)];
        if (moment.IsLatest)
        {
            var newest = surveys.OrderBy(one => one.LacksEnd ? one.Marked?.Time : one.Last?.Time).Last();
            TimelineChoice.RequireSuccessor(newest, surveys, moment);
            return newest is { IsComplete: true, LacksEnd: false }
                ? newest.Periods[^1]
                : throw new ArchiveException($"The latest changes cannot be restored. {ProblemsOf(newest).Last()}")
                {
                    Incomplete = newest.Timeline,
                };
        }

        Survey[] holding =
            [.. surveys.Where(survey => survey.Periods.Any(period => ComparePeriod(period, moment) == 0))];
        if (holding is not [var chosen])
        {
            throw holding.Length > 0 ? TimelineChoice.Ask($"Several timelines hold {moment}", holding) : new(
                $"Cannot restore {moment}: {WhyNot(surveys, periods, moment)} {Nearest(periods, moment)}");
        }

        if (moment.Revision is not null)
        {
            return chosen.Periods.Last(period => ComparePeriod(period, moment) == 0);
        }

        TimelineChoice.RequireSuccessor(chosen, surveys, moment);
        return chosen.Periods.First(period => ComparePeriod(period, moment) == 0);
    }

    /// <summary>The highest revision in any timeline, regardless of <see cref="TimelineName"/>.</summary>
    public long HighestRevision(CancellationToken cancel) => Timeline.All(store, cancel)
        .SelectMany(timeline => timeline.Fulls(cancel).Select(full => full.Revision)
            .Concat(EndMarker.All(timeline, cancel).Select(marker => marker.Revision))
            .Append(timeline.Tip(cancel)?.File.Revision ?? 0))
        .DefaultIfEmpty().Max();

    /// <summary>
    /// Describes the files that are missing from an archive timeline, as deduced from the names of the remaining files.
    /// A gap caused by changes that were never archived is not reported, because no file was lost.
    /// </summary>
    public static IEnumerable<string> ProblemsOf(Survey survey)
    {
        var missing = survey.Breaks.Where(one => !one.IsGap).Select(Describe);

        // An interrupted copy can have every full backup, so that only the log before the later ones is missing.
        if (survey.Marked is { } marked
            && (survey.LacksEnd || survey.Breaks.Any(one => one.NextLog is null && one.Before.Last < marked.Last)))
        {
            return missing.Append(
                $"{survey.Timeline.Name} is incomplete, as an interrupted copy is: its log was archived up to "
                + $"{PointInTime.Text(marked.Revision, marked.Time)}, but the last files are missing.");
        }

        return survey.IsComplete || survey.Breaks is [.., { IsGap: false }]
            ? missing
            : missing.Append(
                $"{survey.Timeline.Name} has no full backup for its changes up to revision {survey.Last?.Revision}: it "
                + "is missing, or still being written.");
    }

    public static string Describe(Break gap)
    {
        var after = PointInTime.Text(gap.Before.Revision, gap.Before.Time);
        return gap.NextLog is null ? $"There is a gap after {after}: the archived log ends before the next full backup."
            : gap.IsGap ? $"There is a gap after {after}: the log was compacted before it could be archived."
            : $"A file is missing after {after}: the one that follows {gap.Before.Name}.";
    }

    public void Dispose() => store.Dispose();

    /// <summary>Whether the archive has every log file from the preceding full backup up to a point in time.</summary>
    private static bool Reaches(Period period, PointInTime moment, CancellationToken cancel)
    {
        var start = period.Fulls.Last(full => !IsAfter(full));
        var end = period.Fulls.FirstOrDefault(full => full.Last > start.Last) ?? period.End;
        var reached = start.Last;
        foreach (var file in period.Timeline.LogFrom(start.Last, cancel).TakeWhile(file => file.After < end.Last))
        {
            if (file.Kind is ArchiveFileKind.Log && file.After <= reached && file.Last > reached)
            {
                reached = IsAfter(file) ? end.Last : file.Last;
            }

            if (reached >= end.Last)
            {
                break;
            }
        }

        return reached >= end.Last;

        bool IsAfter(ArchiveFile file) => file.Time > moment.Time || file.Revision > moment.Revision;
    }

    /// <returns>
    /// Negative if the period ends before the point in time, positive if it starts after it, otherwise 0.
    /// </returns>
    private static int ComparePeriod(Period period, PointInTime moment) => moment switch
    {
        { Revision: { } revision } => period.End.Revision < revision ? -1 : period.Start.Revision > revision ? 1 : 0,
        { Time: { } time } => period.EndTime < time ? -1 : period.Start.Time > time ? 1 : 0,
        _ => -1,
    };

    private static string WhyNot(IReadOnlyList<Survey> surveys, Period[] periods, PointInTime moment)
    {
        var before = Before(periods, moment);
        var gap = surveys.SelectMany(survey => survey.Breaks).FirstOrDefault(one => one.Before == before?.End);
        var why = gap is not null ? $"it is in no restorable period. {Describe(gap)}"
            : periods.Length == 0 ? $"there is no restorable period. {ProblemsOf(surveys[^1]).Last()}"
            : before is null ? "it is before the oldest full backup."
            : After(periods, moment) is null ? "it is after the end of the archive."
            : "it is between two timelines.";
        return moment.Revision is > 1_500_000_000 and < 10_000_000_000_000 and var number
            ? $"{why} A number is a revision; write @{number} for a Unix time."
            : why;
    }

    private static Period? Before(Period[] periods, PointInTime moment) =>
        periods.Where(one => ComparePeriod(one, moment) < 0)
            .MaxBy(period => moment.Revision is null ? period.EndTime : period.End.Revision);

    private static Period? After(Period[] periods, PointInTime moment) =>
        periods.Where(one => ComparePeriod(one, moment) > 0)
            .MinBy(period => moment.Revision is null ? period.Start.Time : period.Start.Revision);

    private static string Nearest(Period[] periods, PointInTime moment) => NearestText(
        Before(periods, moment) is { } before ? (before.End.Revision, before.EndTime) : null,
        After(periods, moment) is { } after ? (after.Start.Revision, after.Start.Time) : null);

    public static string NearestText(params (long Revision, long Time)?[] moments) =>
        moments.OfType<(long Revision, long Time)>().Select(one => PointInTime.Text(one.Revision, one.Time))
            .ToList() switch
        {
            [] => "Nothing near it can be restored.",
            [var one] => $"The nearest moment that can be restored is {one}.",
            var both => $"The nearest moments that can be restored are {string.Join(" and ", both)}.",
        };
}
