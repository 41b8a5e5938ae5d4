using Kvorum.Node;

namespace Kvorum.Server.Archive;

/// <summary>
/// Keeps the cluster's history in the archive restorable while this node is leader: checks that no files are missing,
/// adds full backups, and deletes expired files.
/// </summary>
internal sealed class FullBackups(ArchiveTarget target)
{
    /// <summary>
    /// A new full backup is due when a restore would have to read (the last full backup plus the log after it) more
    /// than this many bytes, and more than five times that backup's size.
    /// </summary>
    private const long LogBytesMin = 256 << 20;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PruneIntervalMax = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The interval between checks for missing files grows by this much for each log folder. A check lists every folder
    /// since the last full backup, and object stores charge for each listing.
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

    /// <summary>The full backup from which the newest changes can be restored; null if a new one is needed.</summary>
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

                // Mark the request as done, unless a newer one has replaced it meanwhile and needs its own backup.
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

        // A request with a receipt is done. But all requests of release 0.3 share one receipt name, so the receipt may
        // be stale: if it can be deleted, treat the request as pending.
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
    /// Whether a full backup is due. One is taken at each interval even if the store is idle, because a bucket's
    /// lifecycle rules delete files by age. Restores also need a new one after the clock was set back by a day or by
    /// the interval. That backup waits for a new log entry, because at the same index the old backup, with its later
    /// timestamp, would still be considered the newest.
    /// </summary>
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
        // Catching up throws under the CORRUPT alarm, so corrupt state cannot replace a good backup.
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
