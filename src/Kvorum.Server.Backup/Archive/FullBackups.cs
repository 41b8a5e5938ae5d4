using Kvorum.Node;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Keeps the cluster's history in the archive restorable while this node is leader: checks that no files are missing,
/// adds full backups, and deletes expired files.
/// </summary>
internal sealed class FullBackups(ArchiveTarget target)
{
    /// <summary>
    /// A threshold for the amount that a restore has to read, which is the last full backup plus the log after it. A
    /// new full backup is due when that amount exceeds both this value and five times the last backup's size.
    /// </summary>
    private const long LogBytesMin = 256 << 20;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PruneIntervalMax = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The interval between checks for missing archive files is this time multiplied by the number of log folders, but
    /// at least <c>AuditIntervalMin</c>. It grows because a check lists every folder since the last full backup, and
    /// object stores charge for each listing.
    /// </summary>
    private static readonly TimeSpan AuditIntervalPerGroup = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan AuditIntervalMin = TimeSpan.FromSeconds(45);

    /// <summary>The time limit for pruning in one step, so that it does not delay a full backup.</summary>
    private static readonly TimeSpan PruneTimeMax = TimeSpan.FromSeconds(5);

    private readonly IArchiveStore _store = target.Store;
    private readonly HashSet<string> _kept = [];
    private long _epoch = -1;
    private long _auditedAt;
    private long _checkedAt;
    private long _prunedAt;
    private TimeSpan _auditInterval;

    /// <summary>The last backup request that was found to be done or meant for another cluster.</summary>
    private BackupRequest? _settled;

    /// <summary>
    /// The full backup that a restore of the latest state would start from; null if a new full backup is needed.
    /// </summary>
    private ArchiveFile? _newest;
    private bool _isLogLong;
    private bool _isPruneDue;
    private bool _isPostponed;

    private TimeSpan PruneInterval =>
        target.Settings.Retention < PruneIntervalMax ? target.Settings.Retention : PruneIntervalMax;

    public void Step(CancellationToken cancel)
    {
        if (target.Progress.Current is not ({ } timeline, var epoch))
        {
            return;
        }

        var isCheckDue = epoch != _epoch || target.Time.GetElapsedTime(_checkedAt) >= CheckInterval;
        _checkedAt = isCheckDue ? target.Time.GetTimestamp() : _checkedAt;
        var prunes = epoch != _epoch || target.Time.GetElapsedTime(_prunedAt) >= PruneInterval;
        if (prunes || target.Time.GetElapsedTime(_auditedAt) >= _auditInterval
            || (isCheckDue && _newest is not null && !_store.Exists(_newest.Name, cancel)))
        {
            Audit(timeline, epoch, cancel);
        }

        if (prunes)
        {
            _isPruneDue = true;
            _prunedAt = target.Time.GetTimestamp();
        }

        var isRestorable = false;
        try
        {
            if (isCheckDue || !_isPostponed)
            {
                TakeIfDue(timeline, epoch, isCheckDue ? OpenRequest(timeline, cancel) : null, cancel);
            }

            isRestorable = _newest is not null;
        }
        finally
        {
            // Prune even if the backup failed, because an archive that is out of space cannot take a backup until old
            // files are deleted.
            Prune(timeline, isRestorable, cancel);
        }
    }

    private void TakeIfDue(Timeline timeline, long epoch, BackupRequest? request, CancellationToken cancel)
    {
        _isPostponed = false;
        try
        {
            if (_newest is null || request is not null || IsDue(_newest))
            {
                _newest = Take(timeline, cancel);
                _isLogLong = false;
                target.Progress.OnRestorable(epoch, isRestorable: true);

                // Delete the request file, or write a receipt if it cannot be deleted. Do neither if the file now holds
                // a newer request, which needs its own backup.
                if (request is not null && BackupRequest.Read(_store, cancel) == request
                    && !target.TryDelete(BackupRequest.FileName, cancel))
                {
                    timeline.Mark(request.Receipt, cancel);
                }
            }
        }
        catch (MigratingException)
        {
            _isPostponed = true;
        }
        finally
        {
            target.Progress.OnPostponed(_isPostponed);
        }
    }

    /// <returns>The pending backup request for this cluster; null if there is none.</returns>
    private BackupRequest? OpenRequest(Timeline timeline, CancellationToken cancel)
    {
        var request = BackupRequest.Read(_store, cancel);
        if (request is null || request == _settled)
        {
            _settled = request;
            return null;
        }

        var name = request.TimelineName;
        var isOurs = name == timeline.Name || Timeline.Parse(_store, name) is not { } asked
            || (Lineage.ReplacedBy(timeline, cancel).TryGetValue(name, out var until)
                && asked.LastTime(cancel) <= until);

        // A receipt file marks a request as done when the request file could not be deleted. But release 0.3 uses the
        // same receipt name for all requests, so the receipt may be left over from an earlier request. If the receipt
        // can be deleted, treat this request as pending.
        var receipt = $"{timeline.Name}/{request.Receipt}";
        _settled = isOurs && (!_store.Exists(receipt, cancel) || target.TryDelete(receipt, cancel)) ? null : request;
        return _settled is null ? request : null;
    }

    /// <summary>
    /// Deletes expired files if pruning is due. A failure is shown in the status and retried after the next interval.
    /// </summary>
    private void Prune(Timeline timeline, bool isRestorable, CancellationToken cancel)
    {
        var now = target.RetentionClock.Read();
        var began = target.Time.GetTimestamp();
        if (!_isPruneDue)
        {
            return;
        }

        _isPruneDue = false;
        try
        {
            var retention = new Retention(
                now, target.Settings.Retention, () => target.Time.GetElapsedTime(began) < PruneTimeMax, target.Logger,
                cancel);
            var isFinished = retention.Prune(timeline);
            if (isFinished && isRestorable)
            {
                isFinished = retention.PruneOthers(timeline, OnKept);
            }

            _isPruneDue = !isFinished;
            target.Progress.OnPruned(null);
        }
        catch (DeleteRefusedException)
        {
            target.Progress.OnDeleteRefused();
            target.Progress.OnPruned(null);
        }
        catch (Exception e) when (!cancel.IsCancellationRequested)
        {
            target.Progress.OnPruned(e);
        }
    }

    private void OnKept(Timeline other)
    {
        if (_kept.Add(other.Name))
        {
            target.Logger.ArchiveKeepsTimeline(other.Name);
        }
    }

    /// <summary>
    /// Whether a full backup is due. A full backup is taken at every interval even if the store is idle, because a
    /// bucket's lifecycle rules delete files by age.
    /// </summary>
    /// <remarks>
    /// Restores also need a new full backup if the clock was set back by at least a day or one interval. In that case
    /// the backup is not due until there is a new log entry: at the same log index, the old backup would still be
    /// considered the newest, because its timestamp is later.
    /// </remarks>
    private bool IsDue(ArchiveFile newest)
    {
        var index = target.Node.Marks.Last.Index;
        var age = TimeSpan.FromMilliseconds(target.Now - newest.Time);
        return (index >= newest.Last && age >= target.Settings.FullInterval)
            || (index > newest.Last && (_isLogLong || -age >= target.Settings.FullInterval || age.TotalDays <= -1));
    }

    private void Audit(Timeline timeline, long epoch, CancellationToken cancel)
    {
        var survey = timeline.Survey(cancel, isRecentOnly: true);
        if (survey.Breaks.FirstOrDefault(one => !one.IsGap) is { Before: { } before } && !survey.IsComplete)
        {
            target.Progress.OnGap(before, "files are missing", isSurveyed: true);
        }

        _newest = survey.IsComplete ? survey.Periods[^1].Fulls[^1] : null;
        _isLogLong = _newest is not null && survey.Periods[^1].Bytes > Math.Max(LogBytesMin, 5 * _newest.Bytes);
        var spread = survey.Groups * AuditIntervalPerGroup;
        _auditInterval = spread > AuditIntervalMin ? spread : AuditIntervalMin;
        _epoch = epoch;
        _auditedAt = target.Time.GetTimestamp();
        target.Progress.OnRestorable(epoch, _newest is not null);
    }

    private ArchiveFile Take(Timeline timeline, CancellationToken cancel)
    {
        // CatchUp throws while the CORRUPT alarm is raised, so a backup of corrupt state cannot replace a good backup.
        target.CatchUp(cancel);
        using var capture = target.Node.CaptureAsync(cancel).GetAwaiter().GetResult();
        var state = capture.State;
        var now = target.Now;
        var file = new ArchiveFile(
            timeline.FullFolder, ArchiveFileKind.Full, state.AppliedIndex, state.AppliedIndex, state.Revision, now);
        var end = new LogMark(state.AppliedIndex, capture.Term, state.Revision, state.StateHash, now, now, Bytes: 0);
        using var content = target.Prepare(file, end, writer =>
        {
            state.WriteTo(bytes =>
            {
                cancel.ThrowIfCancellationRequested();
                writer.Write(bytes);
            });
            return true;
        });
        capture.Dispose();
        _store.Put(file.Name, content!, cancel); // Prepare returns null only if its callback returns false.
        target.Logger.ArchivedFullBackup(file.Revision);
        return file;
    }
}
