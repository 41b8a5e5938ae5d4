using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Deletes the files that are not needed to restore the retention period. An interrupted run leaves a valid archive.
/// </summary>
/// <param name="now">Unix milliseconds.</param>
/// <param name="hasTime">
/// Called after each deletion. If it returns false the run stops, and the next run continues.
/// </param>
internal sealed class Retention(long now, TimeSpan period, Func<bool> hasTime, ILogger logger, CancellationToken cancel)
{
    /// <summary>
    /// How long to wait before concluding that the cluster which wrote an older timeline has stopped. A running cluster
    /// would have added a file within this time.
    /// </summary>
    private const long SourceSilenceMillisecondsMax = 60_000;

    /// <summary>The age at which an unfinished file counts as abandoned. No write takes this long.</summary>
    private static readonly TimeSpan UnfinishedAge = TimeSpan.FromDays(1);

    private long PeriodMilliseconds => (long)period.TotalMilliseconds;

    /// <summary>Nothing after this moment has expired. Nor has all before it, if the clock has jumped.</summary>
    private long Cutoff => now - PeriodMilliseconds;

    /// <summary>
    /// Deletes the timeline's expired files. It keeps the newest full backup from before the retention period, and
    /// every file after that backup.
    /// </summary>
    /// <returns>False if the time ran out.</returns>
    public bool Prune(Timeline current)
    {
        // Ignore backups with a time in the future, because their age is unknown.
        ArchiveFile[] fulls = [.. current.Fulls(cancel).Where(full => full.Time <= now)];
        var jumps = ClockJump.All(current, cancel);
        var oldest = NewestExpired(fulls, jumps);
        if (oldest is not null
            && !Delete(current, file => (file.Last, file.Time).CompareTo((oldest.Last, oldest.Time)) < 0))
        {
            return false;
        }

        var obsolete = EndMarker.All(current, cancel).SkipLast(1).Select(marker => marker.Name)
            .Concat(jumps.Where(jump => jump.Index < oldest?.Last).Select(jump => jump.Name));
        if (!DeleteMarkers(current, obsolete))
        {
            return false;
        }

        if (fulls is [.., var newest])
        {
            var before = DateTimeOffset.FromUnixTimeMilliseconds(newest.Time) - UnfinishedAge;
            RemoveUnfinished(current, current.FullFolder, before);
        }

        return true;
    }

    /// <summary>
    /// Deletes the archive's expired timelines, provided that the current timeline is their successor.
    /// </summary>
    /// <param name="current">The timeline being written. Its newest changes must be restorable.</param>
    /// <param name="onKept">
    /// Called for each expired timeline that is kept because the current timeline is not its successor.
    /// </param>
    /// <returns>False if the time ran out.</returns>
    public bool PruneOthers(Timeline current, Action<Timeline> onKept)
    {
        Dictionary<string, long>? replaced = null;
        foreach (var other in Timeline.All(current.Store, cancel).Where(other => other.Name != current.Name))
        {
            var last = other.Created >= Cutoff ? other.Created : other.LastTime(cancel);
            if (last >= Cutoff)
            {
                continue;
            }

            replaced ??= ReplacedBy(current);
            if (!replaced.TryGetValue(other.Name, out var until) || last > until)
            {
                onKept(other);
                continue;
            }

            var jumps = replaced.Keys.Select(name => Timeline.Parse(current.Store, name)).OfType<Timeline>()
                .Where(one => one.Name != other.Name).Append(current).SelectMany(one => ClockJump.All(one, cancel));
            if (ClockJump.Elapsed(last, now, jumps) < PeriodMilliseconds)
            {
                continue;
            }

            // Delete the end markers first, because what remains after an interruption would contradict them.
            if (!DeleteMarkers(other, EndMarker.All(other, cancel).Select(marker => marker.Name))
                || !Delete(other, _ => true))
            {
                return false;
            }

            foreach (var marker in other.Markers(cancel))
            {
                other.Store.Delete($"{other.Name}/{marker}", cancel);
            }
        }

        return true;
    }

    /// <summary>
    /// Returns the newest full backup from before the retention period; null if there is none. A backup's age is the
    /// sum of the intervals between the later ones, without the clock's jumps.
    /// </summary>
    private ArchiveFile? NewestExpired(ArchiveFile[] fulls, IReadOnlyList<ClockJump> jumps)
    {
        var age = 0L;
        var next = now;
        for (var i = fulls.Length - 1; i >= 0; i--)
        {
            var full = fulls[i];
            age += ClockJump.Elapsed(full.Time, next, jumps.Where(jump => jump.Index >= full.Last));
            next = full.Time;
            if (age >= PeriodMilliseconds && full.Time <= Cutoff)
            {
                return full;
            }
        }

        return null;
    }

    /// <returns>False if the time ran out.</returns>
    private bool DeleteMarkers(Timeline timeline, IEnumerable<string> markers)
    {
        foreach (var marker in markers)
        {
            timeline.Store.Delete($"{timeline.Name}/{marker}", cancel);
            if (!hasTime())
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Returns the older timelines that the current timeline has replaced, and that may therefore be deleted. Separate
    /// installations can have the same addresses, so this cluster may only appear to replace another one that is still
    /// running. The result is therefore empty if another cluster's timeline has received files since it was replaced,
    /// or if it is too early to tell.
    /// </summary>
    private Dictionary<string, long> ReplacedBy(Timeline current)
    {
        var replaced = Lineage.ReplacedBy(current, cancel);
        var isSettled = now - current.Created > SourceSilenceMillisecondsMax;
        var isCopy = replaced.Any(other => other.Value != long.MaxValue
            && (!isSettled || Timeline.Parse(current.Store, other.Key)?.LastTime(cancel) > other.Value));
        return isCopy ? [] : replaced;
    }

    private bool Delete(Timeline timeline, Func<ArchiveFile, bool> isOld)
    {
        var fulls = 0;
        var logs = 0;
        var time = 0L;
        try
        {
            return Delete(timeline, isOld, file =>
            {
                if (file.Kind is ArchiveFileKind.Full)
                {
                    fulls++;
                }
                else
                {
                    logs++;
                }

                time = Math.Max(time, file.Time);
            });
        }
        finally
        {
            if (fulls + logs > 0)
            {
                logger.ArchivePruned(fulls, logs, timeline.Name, ArchiveFile.TimeText(time));
            }
        }
    }

    /// <summary>
    /// Deletes the old files, full backups first. In the reverse order, an interrupted run would leave a full backup
    /// whose log is missing, which would look like damage.
    /// </summary>
    private bool Delete(Timeline timeline, Func<ArchiveFile, bool> isOld, Action<ArchiveFile> onDeleted)
    {
        foreach (var folder in timeline.Groups(cancel).Prepend(timeline.FullFolder))
        {
            var files = timeline.Files(folder, cancel);
            foreach (var file in files.Where(isOld))
            {
                cancel.ThrowIfCancellationRequested();
                timeline.Store.Delete(file.Name, cancel);
                onDeleted(file);
                if (!hasTime())
                {
                    return false;
                }
            }

            if (files.All(isOld))
            {
                RemoveUnfinished(timeline, folder, DateTimeOffset.FromUnixTimeMilliseconds(Cutoff));
            }
            else if (folder != timeline.FullFolder)
            {
                break;
            }
        }

        return true;
    }

    private void RemoveUnfinished(Timeline timeline, string folder, DateTimeOffset before)
    {
        try
        {
            timeline.Store.RemoveUnfinished(folder, before, cancel);
        }
        catch (DeleteRefusedException)
        {
            // Buckets have a separate permission for removing unfinished uploads, so deleting files may still work.
        }
    }
}
