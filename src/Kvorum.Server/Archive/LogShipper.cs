using Kvorum.Node;

namespace Kvorum.Server.Archive;

/// <summary>
/// Copies the leader's applied log from its disk to the archive. It keeps only its position in memory, so a slow
/// archive builds no backlog there. Committed entries are the same on every leader, so files of two leaders may overlap
/// but never conflict.
/// </summary>
internal sealed class LogShipper(ArchiveTarget target)
{
    private const long SegmentBytes = 16 << 20;

    /// <summary>The number of files per log folder, which matches one page of an S3 listing.</summary>
    private const int FilesPerGroup = 1_000;

    private static readonly TimeSpan HeartbeatInterval = ArchiveSettings.IntervalMax;
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(50);

    /// <summary>If no file is added to a timeline for this long, no cluster is writing it.</summary>
    private static readonly TimeSpan SilenceMax = HeartbeatInterval + TimeSpan.FromSeconds(2);

    /// <summary>How long a stopping leader waits for a quorum before it gives up on its final heartbeat file.</summary>
    private static readonly TimeSpan LastBeatMax = TimeSpan.FromSeconds(1);

    private readonly IArchiveStore _store = target.Store;
    private readonly ArchiveProgress _progress = target.Progress;

    /// <summary>The last term in which this node was the leader.</summary>
    private ulong _term;
    private Timeline? _timeline;

    /// <summary>The newest file; null until the archive has been listed.</summary>
    private ArchiveFile? _tip;
    private int _filesInGroup;
    private long _writtenAt;

    /// <returns>The pause before the next step.</returns>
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
            // List the archive again to find where to continue. The last file can vanish: a lost mount looks like an
            // empty archive, and when the mount returns, the files written meanwhile are hidden.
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

        ShipAll(cancel);
        if (target.Node.Status is { Role: NodeRole.Leader } status && status.Term == _term)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            limit.CancelAfter(LastBeatMax);
            WriteHeartbeat(_tip, limit.Token);

            // If an entry was applied meanwhile, no heartbeat was written. Shipping that entry records the time
            // instead.
            ShipAll(cancel);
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

        // Catch up after listing, so that this node has applied everything that an earlier leader archived.
        target.CatchUp(cancel);
        var own = tips.Find(one =>
            one.Tip is { } tip && IsOwn(tip.File, cancel) && !IsWrittenElsewhere(one.Timeline, tip.File, cancel));
        target.RetentionClock.ContinueFrom(
            own.Tip?.File.Time ?? tips.Max(one => one.Tip?.File.Time)
            ?? (all is [.., var former] ? former.Tip(cancel)?.File.Time : null) ?? target.Now);

        // Continue this cluster's timeline if there is one. Otherwise reuse the timeline created earlier if it is still
        // empty, or create a new one. An unusable timeline is left untouched.
        var timeline = own.Tip is not null ? own.Timeline
            : _timeline is { } known && !tips.Exists(one => one.Timeline == known) ? known
            : Timeline.Create(_store, cluster, target.Now);
        _timeline = timeline;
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
    /// Writes a timeline's first file, and warns if the cluster seems to have had an earlier timeline.
    /// </summary>
    /// <param name="unusable">Timelines that have this cluster's id but cannot be continued.</param>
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
    /// Whether a file belongs to this cluster's history. The cluster id is not enough: a restored, recreated or
    /// rolled-back cluster can have the same id and different entries.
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
            return false; // Damaged, or written with another key.
        }
    }

    /// <summary>
    /// Whether another running cluster is writing the timeline. The check takes seconds, so it runs only if the
    /// timeline's recorded member addresses lack this node's. In that case this node has either moved, or runs on a
    /// copy of a disk whose original is still in use.
    /// </summary>
    private bool IsWrittenElsewhere(Timeline timeline, ArchiveFile tip, CancellationToken cancel)
    {
        var members = Lineage.MembersOf(timeline, cancel);
        if (members is [] || members.Contains(target.OwnMarker))
        {
            return false;
        }

        // Wait for two new files. The first could be the former leader's final write; only a running cluster adds a
        // second.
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

        // Entries could not be read. Either they were truncated, which is a gap, or the leader applied them before its
        // own disk had them.
        if (read < node.Status.LogStartIndex)
        {
            end = LastOwnMark();
            Write(Next(tip, ArchiveFileKind.Gap, end, target.Now), end, _ => true, cancel);
            _progress.OnGap(tip, "the log was compacted before it could be archived");
            _progress.Reset(_timeline);
        }

        return true;

        // Write each batch's mark (its end position and time) before its entries, so that a restore knows their time
        // before it applies them.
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

        _store.Put(file.Name, content, cancel);
        _filesInGroup = file.Folder == _tip?.Folder ? _filesInGroup + 1 : 1;
        _tip = file;
        _writtenAt = target.Time.GetTimestamp();
        return true;
    }
}
