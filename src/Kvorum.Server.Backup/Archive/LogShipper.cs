using Kvorum.Node;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Copies applied log entries from the leader's disk to the backup archive. Only the current log position is kept in
/// memory, so a slow archive does not increase memory use. Committed entries are the same on every leader, so the files
/// written by two leaders may overlap but never conflict.
/// </summary>
internal sealed class LogShipper(ArchiveTarget target)
{
    private const long SegmentBytes = 16 << 20;

    /// <summary>The number of files per log folder, which matches one page of an S3 listing.</summary>
    private const int FilesPerGroup = 1_000;

    private static readonly TimeSpan HeartbeatInterval = ArchiveSettings.IntervalMax;
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// If no file is added to a timeline (a cluster's sequence of archive files) for this long, no running cluster is
    /// writing to that timeline.
    /// </summary>
    private static readonly TimeSpan SilenceMax = HeartbeatInterval + TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long a leader that is shutting down waits for a quorum in order to write its last heartbeat file (an archive
    /// file that records only the time).
    /// </summary>
    private static readonly TimeSpan LastBeatMax = TimeSpan.FromSeconds(1);

    private readonly IArchiveStore _store = target.Store;
    private readonly ArchiveProgress _progress = target.Progress;

    /// <summary>The last term in which this node was the leader.</summary>
    private ulong _term;
    private Timeline? _timeline;
    private EndMarkerWriter? _endMarker;

    /// <summary>
    /// The newest file of the archive's current timeline. It is null until the files have been listed, and after this
    /// node loses leadership.
    /// </summary>
    private ArchiveFile? _tip;
    private int _filesInGroup;
    private long _writtenAt;

    /// <returns>How long the caller should wait before calling this method again.</returns>
    public TimeSpan Step(CancellationToken cancel)
    {
        var status = target.Node.Status;
        if (status.Role is not NodeRole.Leader)
        {
            Finish(cancel);
            return ArchiveSettings.DefaultInterval;
        }

        _progress.OnRole(isLeader: true);
        var isBeatDue = target.Time.GetElapsedTime(_writtenAt) >= HeartbeatInterval;
        var hasWork = isBeatDue || target.Node.Marks.Last.Index > _tip?.Last;
        if (status.Term != _term || _tip is null || _progress.Current.Timeline is null
            || (hasWork && !_store.Exists(_tip.Name, cancel)))
        {
            // List the archive again to find where to continue. This is also needed if the last file written has
            // vanished. That happens when the archive's volume is unmounted, and again when it is remounted, which
            // hides the files written to the bare mount point in between.
            _term = status.Term;
            _tip = null;
            _progress.Reset(null);
            _tip = Resume(cancel);
            hasWork = true;
        }

        var hasMore = hasWork && Ship(_tip, target.Node.Marks.After(_tip.Last), cancel);
        if (hasWork && !hasMore && target.Time.GetElapsedTime(_writtenAt) >= HeartbeatInterval)
        {
            WriteHeartbeat(_tip, cancel);
        }

        var waiting = hasMore ? Math.Max(0, target.Now - _tip.Time) : 0;
        _progress.OnShipped(_tip, TimeSpan.FromMilliseconds(waiting));
        _endMarker?.WriteIfDue(_tip, cancel);
        var untilBeat = HeartbeatInterval - target.Time.GetElapsedTime(_writtenAt);
        return hasMore ? PauseMin
            : TimeSpan.FromTicks(Math.Clamp(untilBeat.Ticks, PauseMin.Ticks, target.Settings.Interval.Ticks));
    }

    /// <summary>Archives all pending entries, so that any point in time before this call can be restored.</summary>
    public void Stop(CancellationToken cancel)
    {
        if (_tip is null || !_store.Exists(_tip.Name, cancel))
        {
            return;
        }

        try
        {
            ShipAll(cancel);
            if (target.Node.Status is { Role: NodeRole.Leader } status && status.Term == _term)
            {
                using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
                limit.CancelAfter(LastBeatMax);
                WriteHeartbeat(_tip, limit.Token);

                // WriteHeartbeat writes nothing if another entry was applied in the meantime. Archive that entry, since
                // its file records the current time just as a heartbeat file would.
                ShipAll(cancel);
            }
        }
        finally
        {
            _endMarker?.Write(_tip, cancel);
        }
    }

    /// <summary>Archives all entries that were applied before this call, in as many files as necessary.</summary>
    private void ShipAll(CancellationToken cancel)
    {
        var applied = target.Node.Marks.After(0);
        while (_tip is { } tip && Ship(tip, applied.SkipWhile(mark => mark.Index <= tip.Last), cancel))
        {
            cancel.ThrowIfCancellationRequested();
            if (_tip == tip)
            {
                cancel.WaitHandle.WaitOne(PauseMin); // The entries are not on this node's disk yet.
            }
        }
    }

    /// <summary>
    /// After losing leadership, ships the entries that this node committed as leader, in case no new leader is elected.
    /// </summary>
    private void Finish(CancellationToken cancel)
    {
        try
        {
            if (_tip is { } tip && _store.Exists(tip.Name, cancel))
            {
                Ship(tip, target.Node.Marks.After(tip.Last), cancel);
                _endMarker?.Write(_tip, cancel);
            }
        }
        finally
        {
            _tip = null;
            _progress.OnRole(isLeader: false);
        }
    }

    private ArchiveFile Resume(CancellationToken cancel)
    {
        var cluster = target.Node.Status.ClusterId;
        var all = Timeline.All(_store, cancel);
        var tips = all.Where(timeline => timeline.ClusterId == cluster)
            .Select(timeline => (Timeline: timeline, Tip: timeline.Tip(cancel)))
            .Where(one => one.Tip is not null).OrderByDescending(one => one.Tip?.File.Last).ToList();

        // After listing the archive, wait until this node has applied every acknowledged write. It has then applied
        // everything that an earlier leader wrote to the listed files.
        target.CatchUp(cancel);
        var own = tips.Find(one =>
            one.Tip is { } tip && IsOwn(tip.File, cancel) && !IsWrittenElsewhere(one.Timeline, tip.File, cancel));
        target.RetentionClock.ContinueFrom(
            own.Tip?.File.Time ?? tips.Max(one => one.Tip?.File.Time)
            ?? (all is [.., var former] ? former.Tip(cancel)?.File.Time : null) ?? target.Now);

        // Choose the timeline (sequence of archive files) to write to. Prefer the one that already holds this cluster's
        // log. Otherwise reuse the timeline that this node created earlier, if it is still empty, or else create a new
        // one. Never modify a timeline that cannot be continued.
        var timeline = own.Tip is not null ? own.Timeline
            : _timeline is { } known && !tips.Exists(one => one.Timeline == known) ? known
            : Timeline.Create(_store, cluster, target.Now);
        _timeline = timeline;
        _endMarker = new EndMarkerWriter(target, timeline);
        Lineage.RecordReplaced(target, timeline, all.Where(other => other != timeline), own.Tip is null, cancel);
        ArchiveFile file;
        if (own.Tip is { } found)
        {
            (file, _filesInGroup) = found;
            _writtenAt = target.Time.GetTimestamp();
            _progress.OnOpened(lost: null);
        }
        else
        {
            file = Begin(timeline, [.. tips.Select(one => one.Timeline.Name)], cancel);
        }

        target.LastTimeline.Save(timeline);
        target.Logger.ArchiveOpened(timeline.Name, target.Settings.Location);
        _progress.OnShipped(file, TimeSpan.Zero);
        _progress.Reset(timeline);
        return file;
    }

    /// <summary>
    /// Writes the first file of a new timeline (a cluster's sequence of archive files). Logs a warning if the cluster
    /// seems to have had an earlier timeline.
    /// </summary>
    /// <param name="unusable">
    /// The names of timelines that have this cluster's id, but to which this node cannot append.
    /// </param>
    private ArchiveFile Begin(Timeline timeline, string[] unusable, CancellationToken cancel)
    {
        var last = LastOwnMark();
        var file = new ArchiveFile(
            timeline.GroupFolder(last.Index), ArchiveFileKind.Log, last.Index, last.Index, last.Revision, target.Now);
        Lineage.RecordMembers(target, timeline, cancel);
        _filesInGroup = 0;
        Write(file, last, _ => true, cancel);
        var lost = Timeline.Parse(_store, target.LastTimeline.Read() ?? "") is { } expected
            && expected.ClusterId == timeline.ClusterId && !unusable.Contains(expected.Name)
                ? expected.Name
                : null;
        var wasUnreadable = _progress.OnOpened(lost);
        var reason = lost is not null ? $"{lost} has disappeared"
            : unusable is [var other, ..] ? $"{other} has another key, is damaged, or holds another history"
            : wasUnreadable ? "this node cannot read what the former leader wrote"
            : null;
        if (reason is not null)
        {
            target.Logger.ArchiveStartedAgain(timeline.Name, reason);
        }

        return file;
    }

    /// <summary>
    /// Whether an archive file holds entries of this cluster's log. Comparing cluster ids is not enough: a restored,
    /// recreated or rolled-back cluster can have the same id but different entries.
    /// </summary>
    private bool IsOwn(ArchiveFile tip, CancellationToken cancel)
    {
        try
        {
            return target.EndOfOwn(tip, cancel) is { } end && end.Index <= target.Node.Marks.Last.Index
                && (target.Node.TermAt(end.Index) ?? end.Term) == end.Term;
        }
        catch (ArchiveException)
        {
            return false; // The file is damaged, or was written with a different encryption key.
        }
    }

    /// <summary>
    /// Whether another running cluster is writing to this timeline (sequence of archive files). The check takes
    /// seconds, so it is skipped if this node's address is among the member addresses recorded in the timeline. If the
    /// address is missing, this node either has moved, or runs on a copy of a disk whose original is still in use.
    /// </summary>
    private bool IsWrittenElsewhere(Timeline timeline, ArchiveFile tip, CancellationToken cancel)
    {
        var members = Lineage.MembersOf(timeline, cancel);
        if (members is [] || members.Contains(target.OwnMarker))
        {
            return false;
        }

        // Wait for two new files to appear in the archive. One new file could be the former leader's final write, but a
        // second proves that a running cluster is writing there.
        var first = WaitAndReadTip();
        if (first == tip)
        {
            return false;
        }

        var second = WaitAndReadTip();
        return second != first;

        ArchiveFile? WaitAndReadTip()
        {
            Task.Delay(SilenceMax, target.Time, cancel).GetAwaiter().GetResult();
            return timeline.Tip(cancel)?.File;
        }
    }

    private bool Ship(ArchiveFile tip, IEnumerable<LogMark> applied, CancellationToken cancel)
    {
        var node = target.Node;
        var bytes = 0L;
        LogMark[] waiting = [.. applied.TakeWhile(mark => mark.Term <= _term)];
        var count = 0;
        while (count < waiting.Length && bytes < SegmentBytes)
        {
            bytes += waiting[count].Bytes;
            count++;
        }

        var marks = waiting[..count];
        if (marks is not [.., var end])
        {
            return false;
        }

        var read = tip.Last;
        var isWritten = Write(Next(tip, ArchiveFileKind.Log, end, end.UntilMilliseconds), end, WriteEntries, cancel);
        if (isWritten)
        {
            return waiting.Length > marks.Length;
        }

        // Some entries could not be read from disk. If log compaction has removed them, record a gap in the archive.
        // Otherwise the leader applied them before they reached its own disk, and a later attempt will find them.
        if (read < node.Status.LogStartIndex)
        {
            end = LastOwnMark();
            Write(Next(tip, ArchiveFileKind.Gap, end, target.Now), end, _ => true, cancel);
            _progress.OnGap(tip, "the log was compacted before it could be archived");
            _progress.Reset(_timeline);
        }

        return true;

        // Before each batch of entries, write its LogMark, which holds the batch's last index and its time. A restore
        // then knows the time of the entries before it applies them.
        bool WriteEntries(ArchiveWriter writer)
        {
            var next = 0;
            node.ReadLog(read, end.Index, entry =>
            {
                if (next == 0 || read == marks[next - 1].Index)
                {
                    writer.WriteMark(marks[next++]);
                }

                writer.WriteEntry(entry);
                read++;
            });
            return read == end.Index;
        }
    }

    /// <summary>
    /// Writes a log file without entries to record that nothing has changed, so that a point in time within an idle
    /// period can be restored too.
    /// </summary>
    private void WriteHeartbeat(ArchiveFile tip, CancellationToken cancel)
    {
        var now = target.Now;
        target.CatchUp(cancel);
        var last = target.Node.Marks.Last;
        if (last.Index != tip.Last)
        {
            return;
        }

        var isWritten = Write(Next(tip, ArchiveFileKind.Log, last, now), last, _ => true, cancel);
        if (isWritten && tip.IsHeartbeat && _progress.MayDelete && target.TryDelete(tip.Name, cancel))
        {
            _filesInGroup--;
        }
    }

    private LogMark LastOwnMark()
    {
        var last = target.Node.Marks.Last;
        return last.Term <= _term ? last : throw new NoLeaderException();
    }

    private ArchiveFile Next(ArchiveFile tip, ArchiveFileKind kind, LogMark end, long time)
    {
        var folder = _filesInGroup < FilesPerGroup ? tip.Folder : _timeline?.GroupFolder(tip.Last) ?? tip.Folder;

        // Keep file times strictly increasing, unless the clock was set back by a second or more.
        time = tip.Time - time is >= 0 and < 1_000 ? tip.Time + 1 : time;
        return new ArchiveFile(folder, kind, tip.Last, end.Index, end.Revision, time);
    }

    private bool Write(ArchiveFile file, LogMark end, Func<ArchiveWriter, bool> write, CancellationToken cancel)
    {
        using var content = target.Prepare(file, end, write);
        if (content is null)
        {
            return false;
        }

        RecordClockJump(file, cancel);
        _store.Put(file.Name, content, cancel);
        _filesInGroup = file.Folder == _tip?.Folder ? _filesInGroup + 1 : 1;
        _tip = file;
        _writtenAt = target.Time.GetTimestamp();
        return true;
    }

    /// <summary>Precedes each log file, because the next leader trusts the time of the newest one.</summary>
    private void RecordClockJump(ArchiveFile file, CancellationToken cancel)
    {
        var now = Math.Max(target.Now, file.Time);
        var expected = target.RetentionClock.Expected;
        if (now - expected >= ClockJump.MillisecondsMin)
        {
            _timeline?.Mark(new ClockJump(target.Node.Marks.Last.Index, expected, now).Name, cancel);
        }

        target.RetentionClock.ContinueFrom(now);
    }
}
