using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Archive;

namespace Kvorum.Server.Backup.Replay;

/// <summary>
/// Rebuilds the state at a point in time by loading a full backup and applying the log after it. It verifies the state
/// hash at every <see cref="LogMark"/> (a checkpoint in the archived log). Only the store and a few files are in
/// memory, however long the log is.
/// </summary>
internal sealed class ArchiveReplay(ArchiveSource archive, IEngine engine, CancellationToken cancel)
{
    /// <summary>The clock skew between two leaders that a restore by time tolerates.</summary>
    private const long SkewMillisecondsMax = 2_000;

    /// <summary>A backward clock jump above this size makes all earlier timestamps unreliable.</summary>
    private const long JumpMillisecondsMin = 60_000;

    private const long DayMilliseconds = 24 * 3_600_000;

    /// <summary>
    /// The size limit of the buffer in which <c>ApplyRun</c> holds back log entries, instead of applying them, after
    /// the replay has reached the requested revision.
    /// </summary>
    private const long HeldBytesMax = 16 << 20;

    private double _done;
    private long _revision;
    private long _doubtful;

    /// <summary>The newest revision that is known to be restorable, and its time.</summary>
    private (long Revision, long Time)? _reached;

    /// <summary>
    /// The revision and time of the first checkpoint (<c>LogMark</c>) in the archived log after the requested time;
    /// null if the replay has not reached one.
    /// </summary>
    private (long Revision, long Time)? _beyond;

    /// <summary>The index of the last applied entry that did not raise the revision above the requested one.</summary>
    private ulong _atRevision;

    /// <summary>
    /// The log index of the newest full backup before the requested point. The replay must reach this index, even if it
    /// has to start from an older backup.
    /// </summary>
    private ulong _indexMin;

    public LogReplay State { get; } = new(engine);

    /// <summary>A time, in Unix milliseconds, at which the cluster had the replayed <see cref="State"/>.</summary>
    public long Time { get; private set; }

    /// <summary>
    /// The newest revision that may have been written by the requested time. It is above that of <see cref="State"/> if
    /// the leader had merged the times of several writes around that time.
    /// </summary>
    public long RevisionMax => Math.Max(State.Revision, _doubtful);

    /// <summary>Warnings about problems that did not prevent the restore, such as unusable files.</summary>
    public List<string> Warnings { get; } = [];

    /// <summary>The part of the replay that is done, from 0 to 1. Thread-safe.</summary>
    public double Done => Volatile.Read(ref _done);

    /// <summary>The revision that the replay has reached; 0 while it loads a full backup. Thread-safe.</summary>
    public long ReachedRevision => Volatile.Read(ref _revision);

    /// <summary>Finds the period that holds a point in time, and replays it up to that point.</summary>
    /// <exception cref="ArchiveException">
    /// The restore is impossible; the message names the nearest restorable points.
    /// </exception>
    public Period Restore(PointInTime moment)
    {
        Period? period = null;
        try
        {
            period = archive.Locate(moment, ArchiveSource.Find, cancel);
            Restore(period, moment);
            return period;
        }
        catch (ArchiveException e) when (moment.IsLatest && !e.IsAboutKey
            && (e.Incomplete ?? period?.Timeline) is { } timeline)
        {
            // The file names do not show what works, because an interrupted copy also cuts files short.
            ReplayNewest(timeline);
            throw new ArchiveException($"{e.Message} {AdviceFor(timeline)}", e);
        }
    }

    /// <summary>
    /// Replays the log up to the requested time or revision. Several successive states can have the same revision,
    /// because changes to users, leases and quotas do not raise it. The last of those states is restored.
    /// </summary>
    /// <exception cref="ArchiveException">
    /// The restore is impossible; the message names the nearest restorable points.
    /// </exception>
    public void Restore(Period period, PointInTime moment)
    {
        ArchiveFile[] usable =
        [
            .. period.Fulls.Where(full => !(full.Time > moment.Time) && !(full.Revision > moment.Revision))
                .OrderByDescending(full => full.Last),
        ];
        var next = period.Fulls.Reverse().TakeWhile(full => !usable.Contains(full)).LastOrDefault();
        _beyond = null;
        _indexMin = usable[0].Last;
        try
        {
            LoadAny(usable);
            Advance(period.Timeline, moment, next?.Last ?? period.End.Last);
            if (moment.Revision is not null && State.Index < _indexMin)
            {
                throw new ArchiveException($"the log after the older full backup ends at entry {State.Index}.");
            }

            if (moment.Revision is not null && State.Index != _atRevision)
            {
                // The replay went past the requested revision, because whether an entry raises the revision is known
                // only after it is applied. Applying cannot be undone, so replay again and stop before that entry.
                var last = _atRevision;
                LoadAny(usable);
                Advance(period.Timeline, moment, last);
            }

            if (moment.Time is { } time)
            {
                var stop = _beyond?.Time ?? (_reached?.Time >= time ? _reached?.Time : next?.Time) ?? period.EndTime;
                RequireSteadyClock(period, time, stop);
            }

            Time = moment.Time ?? (moment.Revision is null ? period.EndTime : Time);
            _reached = (State.Revision, Time);
        }
        catch (ArchiveException e) when (!e.IsAboutKey)
        {
            var nearest = ArchiveSource.NearestText(
                _reached, _beyond ?? (next is null ? null : (next.Revision, next.Time)));
            var text = $"Cannot restore {moment}: {string.Join(' ', Warnings.Append(e.Message))}";
            throw new ArchiveException(moment.IsLatest ? text : $"{text} {nearest}", e);
        }
    }

    /// <summary>
    /// Verifies one timeline of the archive. It replays the log of every period that can be restored, and also reads
    /// the files that hold no log entries (heartbeat files and gap markers).
    /// </summary>
    /// <returns>The problems found.</returns>
    public IEnumerable<string> Verify(Survey survey)
    {
        _reached = null;
        return survey.Periods.SelectMany(Verify).Concat(
            survey.Timeline.LogFrom(0, cancel).Where(file => file.IsHeartbeat || file.Kind is ArchiveFileKind.Gap)
                .Select(ProblemOf).OfType<string>());
    }

    /// <summary>Says how to restore the newest state that the replay of a timeline has reached.</summary>
    public string AdviceFor(Timeline timeline) => _reached is { } reached
        ? $"A restore with --at {reached.Revision} --timeline {timeline.Name} works. "
            + ArchiveSource.NearestText(reached)
        : $"Nothing of {timeline.Name} can be restored."
            + (Timeline.All(archive.Store, cancel).Count > 1 ? " Name another timeline with --timeline." : "");

    /// <summary>Replays the newest period whose full backup can be loaded, as far as its files are whole.</summary>
    private void ReplayNewest(Timeline timeline)
    {
        foreach (var period in timeline.Survey(cancel).Periods.Reverse().TakeWhile(_ => _reached is null))
        {
            try
            {
                Restore(period, new PointInTime());
            }
            catch (ArchiveException e) when (!e.IsAboutKey)
            {
                // What was reached before the damage is restorable.
            }
        }
    }

    /// <summary>
    /// Verifies one restorable period of the archive by replaying its log from each full backup to the next. Yields the
    /// problems found.
    /// </summary>
    private IEnumerable<string> Verify(Period period)
    {
        (ulong Index, ulong Hash)? replayed = null;
        foreach (var (full, next) in period.Fulls.Zip(period.Fulls.Skip(1).Append(null)))
        {
            string? problem = null;
            try
            {
                Load(full);
                Require(
                    replayed is null || replayed == (State.Index, State.StateHash), full,
                    "differs from the state that the log before it gives");
                Advance(period.Timeline, new PointInTime(), next?.Last ?? period.End.Last);
                replayed = (State.Index, State.StateHash);
                _reached = (State.Revision, next?.Time ?? period.EndTime);
            }
            catch (ArchiveException e) when (!e.IsAboutKey)
            {
                var nearest = ArchiveSource.NearestText(_reached, next is null ? null : (next.Revision, next.Time));
                problem = $"{e.Message} {nearest}";
                replayed = null;
            }

            if (problem is not null)
            {
                yield return problem;
            }
        }
    }

    private static void Require(bool condition, ArchiveFile file, string problem)
    {
        if (!condition)
        {
            throw new ArchiveException($"{file.Name} {problem}.");
        }
    }

    private string? ProblemOf(ArchiveFile file)
    {
        try
        {
            cancel.ThrowIfCancellationRequested();
            Read(file, () => archive.Store.Open(file.Name, cancel), (_, _) => true);
            return null;
        }
        catch (ArchiveException e) when (!e.IsAboutKey)
        {
            // A missing file is not an error here, because the leader replaces its heartbeat file.
            return e.InnerException is FileNotFoundException ? null : e.Message;
        }
    }

    /// <summary>Throws if a later file's timestamp shows that the leader's clock went backwards.</summary>
    private void RequireSteadyClock(Period period, long time, long stop)
    {
        // To limit the search, check log files only up to the first full backup that is dated more than a day after the
        // stop time. Beyond that backup it is enough to check full backups, because the leader takes one whenever its
        // clock goes back by a day.
        var far = period.Fulls.FirstOrDefault(full => full.Last > State.Index && full.Time - stop > DayMilliseconds);
        var earlier = period.Timeline.LogFrom(State.Index + 1, cancel).TakeWhile(file => !(file.After > far?.Last))
            .Concat(period.Fulls.Where(full => full.Last > State.Index))
            .FirstOrDefault(file => stop - file.Time > (file.Time <= time ? SkewMillisecondsMax : JumpMillisecondsMin));
        if (earlier is not null)
        {
            throw new ArchiveException(
                $"the leader's clock went back from {PointInTime.Text(stop)} to {PointInTime.Text(earlier.Time)} "
                + $"between revisions {State.Revision} and {earlier.Revision}, so their times are unknown. Choose a "
                + "revision.");
        }
    }

    private void LoadAny(ArchiveFile[] fulls)
    {
        foreach (var full in fulls)
        {
            try
            {
                Load(full);
                return;
            }
            catch (ArchiveException e) when (!e.IsAboutKey && full != fulls[^1])
            {
                Warn($"{e.Message} Another full backup is used instead.");
            }
        }
    }

    private void Warn(string text) => Warnings.AddRange(Warnings.Contains(text) ? [] : [text]);

    private void Load(ArchiveFile full)
    {
        Read(full, () => archive.Store.Open(full.Name, cancel), (reader, end) =>
        {
            State.Load(
                buffer =>
                {
                    cancel.ThrowIfCancellationRequested();
                    Volatile.Write(ref _done, 0.5 * reader.Position / Math.Max(1, full.Bytes));
                    return reader.Read(buffer);
                },
                end.Term);
            Require(reader.IsAtEnd && IsAt(end), full, "is damaged: it holds another state than it says");
            return true;
        });
        _reached = (full.Revision, full.Time);
        Time = full.Time;
        _atRevision = full.Last;
    }

    /// <param name="last">The log index at which to stop if the target is not reached earlier.</param>
    private void Advance(Timeline timeline, PointInTime moment, ulong last)
    {
        var first = State.Index;
        foreach (var (file, open) in ReadAhead.Of(archive.Store, timeline.LogFrom(first, cancel), cancel))
        {
            cancel.ThrowIfCancellationRequested();
            if (State.Index >= last || _reached?.Time >= moment.Time)
            {
                break;
            }

            if (file.Last > State.Index && (file.After > State.Index || file.Kind is ArchiveFileKind.Gap))
            {
                // Skip this file, because it is a gap marker or starts later than the next entry needed. A file that
                // another leader archived may contain the missing entries.
                continue;
            }

            if (file.Last > State.Index && !Apply(file, open, moment, last))
            {
                return;
            }

            // Record this file's revision and time as the newest restorable point. Skip this if the full backup that
            // was loaded already includes all of the file's entries, so that the backup's own time is kept.
            _reached = file.Last == State.Index && (file.Last > first || file.IsHeartbeat)
                ? (file.Revision, file.Time)
                : _reached;
            Volatile.Write(ref _revision, State.Revision);
            Volatile.Write(ref _done, 0.5 + (0.5 * (State.Index - first) / Math.Max(1, last - first)));
        }

        if (State.Index < last && !(State.Revision >= moment.Revision) && !(_reached?.Time >= moment.Time))
        {
            throw new ArchiveException($"the file with log entry {State.Index + 1} of {timeline.Name} is missing.");
        }
    }

    /// <returns>False if the replay must stop within this file, because it has reached its target.</returns>
    private bool Apply(ArchiveFile file, Func<Stream> open, PointInTime moment, ulong last)
    {
        var index = State.Index;
        var revision = State.Revision;
        try
        {
            return Read(file, open, (reader, _) => Apply(file, reader, moment, last));
        }
        catch (ArchiveException e) when (revision == moment.Revision && !e.IsAboutKey)
        {
            _atRevision = index;
            Warn($"{e.Message} Any change of users, leases or quotas at revision {revision} that it holds is missing.");
            return false;
        }
    }

    private bool Apply(ArchiveFile file, ArchiveReader reader, PointInTime moment, ulong last)
    {
        for (var index = file.After; index < file.Last;)
        {
            var mark = reader.ReadMark();
            Require(mark.Index > index && mark.Index <= file.Last, file, "is damaged: a mark is out of order");
            if (mark.Index > State.Index && mark.UntilMilliseconds > moment.Time)
            {
                _beyond = (mark.Revision, mark.UntilMilliseconds);
                _doubtful = mark.FromMilliseconds <= moment.Time ? mark.Revision : 0;
                return mark.IsPrecise || mark.FromMilliseconds > moment.Time || mark.Revision == State.Revision
                    ? false
                    : throw new ArchiveException(
                        $"the times of revisions {State.Revision + 1} to {mark.Revision} are not known to the second, "
                        + $"only that they were written by {PointInTime.Text(mark.UntilMilliseconds)}. Choose a "
                        + "revision.");
            }

            if (!ApplyRun(file, reader, mark, mark.Index - index, moment.Revision, last))
            {
                return false;
            }

            index = mark.Index;
        }

        Require(reader.IsAtEnd && State.Index == file.Last, file, "is damaged: it holds other entries than it says");
        return true;
    }

    /// <returns>False if the replay ends within these entries.</returns>
    private bool ApplyRun(ArchiveFile file, ArchiveReader reader, LogMark mark, ulong count, long? revision, ulong last)
    {
        // Once the store is at the requested revision, an entry that only writes keys is not needed: it either raises
        // the revision past the requested one or changes nothing. So buffer such entries, and apply them only if
        // another kind of entry follows or the buffer is full.
        var held = new List<byte[]>();
        var heldBytes = 0L;
        for (; count > 0; count--)
        {
            held.Add(reader.ReadEntry());
            if (State.Revision == revision && mark.Revision > revision && State.Index >= _indexMin)
            {
                heldBytes += held[^1].Length;
                if (heldBytes < HeldBytesMax && LogReplay.WritesOnlyKeys(held[^1]))
                {
                    continue;
                }
            }

            foreach (var entry in held)
            {
                var before = State.Revision;
                State.Apply(entry);
                Require(State.Index != mark.Index || IsAt(mark), file, "gives another state than the cluster had");
                if (State.Revision > revision)
                {
                    Require(before == revision, file, "skips that revision, as a migration does");
                    return false;
                }

                Time = State.Index > _atRevision ? mark.UntilMilliseconds : Time;
                _atRevision = State.Index;
                if (State.Index == last)
                {
                    return false;
                }
            }

            held.Clear();
        }

        return held.Count == 0;
    }

    private bool IsAt(in LogMark mark) =>
        (State.Index, State.Revision, State.StateHash) == (mark.Index, mark.Revision, mark.StateHash);

    private bool Read(ArchiveFile file, Func<Stream> open, Func<ArchiveReader, LogMark, bool> read)
    {
        try
        {
            using var reader = new ArchiveReader(open(), file.Name, archive.Key);
            var isWhole = read(reader, reader.Begin().End);
            while (!reader.IsAtEnd)
            {
                reader.Skip(); // Read to the end, so that damage anywhere in the file is reported.
            }

            return isWhole;
        }
        catch (FileNotFoundException e)
        {
            throw new ArchiveException($"{file.Name} is missing.", e);
        }
        catch (InvalidDataException e)
        {
            throw new ArchiveException($"{file.Name} cannot be applied: {e.Message.TrimEnd('.')}.", e);
        }
    }
}
