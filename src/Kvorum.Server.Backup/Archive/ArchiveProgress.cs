using Kvorum.Node;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// The state that the archive's three background jobs share, and from which its status is reported. Thread-safe.
/// </summary>
internal sealed class ArchiveProgress(string location, TimeProvider time, ILogger logger)
{
    private const int GapsKeptMax = 10;

    // Indexes into _problems.
    private const int Shipping = 0;
    private const int FullBackup = 1;
    private const int Pruning = 2;

    /// <summary>After a deletion is denied, how long other deletions are assumed to be denied too.</summary>
    private static readonly TimeSpan RefusalTime = TimeSpan.FromMinutes(10);

    /// <summary>A follower's check of the archive is reported as hung after this time.</summary>
    private static readonly TimeSpan CheckTimeMax = TimeSpan.FromSeconds(40);

    private readonly Lock _lock = new();

    /// <summary>The current error of each activity: log shipping, full backups and pruning.</summary>
    private readonly string?[] _problems = new string?[3];
    private bool _isWriting;
    private Timeline? _timeline;
    private long _revision;
    private long _epoch;
    private bool _isRestorable;
    private long _currentAt;
    private long _failures;
    private long _gaps;
    private ArchiveGap[]? _missing;
    private ArchiveFile? _newest;
    private bool _isPostponed;
    private string? _otherWriter;
    private string? _lostTimeline;
    private long? _deleteRefusedAt;

    // The results of the checks in which this node, as a follower, tests whether it can read the archive.
    private bool _isUnshared;
    private string? _accessProblem;
    private long? _checkingSince;

    /// <summary>
    /// The timeline (archive folder) being written, and a counter that is incremented whenever the timeline's files
    /// must be checked again.
    /// </summary>
    public (Timeline? Timeline, long Epoch) Current
    {
        get
        {
            lock (_lock)
            {
                return (_timeline, _epoch);
            }
        }
    }

    public bool MayDelete
    {
        get
        {
            lock (_lock)
            {
                return _deleteRefusedAt is not { } at || time.GetElapsedTime(at) >= RefusalTime;
            }
        }
    }

    public ArchiveStatus Status()
    {
        lock (_lock)
        {
            var status = new ArchiveStatus(
                location, _isWriting, _timeline?.Name, _isRestorable ? _revision : null, 0, null, _failures, _gaps)
            { Newest = _newest is null ? null : MomentOf(_newest), Missing = _missing };
            var isHung = _checkingSince is { } since && time.GetElapsedTime(since) > CheckTimeMax;
            return _isWriting
                ? status with
                {
                    LagSeconds = (long)time.GetElapsedTime(_currentAt).TotalSeconds,
                    Problem = _problems[Shipping] ?? _problems[FullBackup] ?? _problems[Pruning],
                    IsPostponed = _isPostponed,
                    OtherWriter = _otherWriter,
                    LostTimeline = _lostTimeline,
                }
                : status with
                {
                    IsUnshared = _isUnshared,
                    AccessProblem = isHung
                        ? $"It has not responded for {CheckTimeMax.TotalSeconds} s."
                        : _accessProblem,
                };
        }
    }

    public void OnRole(bool isLeader)
    {
        lock (_lock)
        {
            if (isLeader != _isWriting)
            {
                _isWriting = isLeader;
                _currentAt = time.GetTimestamp();
                _isPostponed = false;
                _otherWriter = null;
                _lostTimeline = null;
                Array.Clear(_problems);
                Reset(null);
            }
        }
    }

    /// <summary>
    /// Sets the timeline being written. It is considered not restorable until <see cref="OnRestorable"/> confirms that
    /// it is.
    /// </summary>
    public void Reset(Timeline? timeline)
    {
        lock (_lock)
        {
            _timeline = timeline;
            _isRestorable = false;
            _epoch++;
        }
    }

    public void OnRestorable(long epoch, bool isRestorable)
    {
        lock (_lock)
        {
            _isRestorable = epoch == _epoch ? isRestorable : _isRestorable;
        }
    }

    /// <summary>Records the newest file that the log shipper has archived.</summary>
    /// <param name="behind">The age of the oldest change that is not archived.</param>
    public void OnShipped(ArchiveFile tip, TimeSpan behind)
    {
        lock (_lock)
        {
            _revision = tip.Revision;
            _newest = _isRestorable ? tip : _newest;
            var at = time.GetTimestamp() - (long)(behind.TotalSeconds * time.TimestampFrequency);
            _currentAt = _isRestorable || _isPostponed ? Math.Max(_currentAt, at) : _currentAt;
        }
    }

    /// <summary>Records whether a full backup is due but must wait for the end of a migration.</summary>
    public void OnPostponed(bool isPostponed)
    {
        bool isNew;
        lock (_lock)
        {
            isNew = isPostponed && !_isPostponed;
            _isPostponed = isPostponed;
        }

        if (isNew)
        {
            logger.BackupPostponed();
        }
    }

    /// <summary>Records that this node, as leader, has started writing to a timeline of the archive.</summary>
    /// <param name="lost">
    /// The timeline that this node expected in the archive but did not find; null if none is missing.
    /// </param>
    /// <returns>
    /// True if this node, while it was a follower, was unable to read the previous leader's archive files.
    /// </returns>
    public bool OnOpened(string? lost)
    {
        lock (_lock)
        {
            var wasUnreadable = _isUnshared || _accessProblem is not null;
            _lostTimeline = lost;
            _isUnshared = false;
            _accessProblem = null;
            _newest = lost is null ? _newest : null;
            return wasUnreadable;
        }
    }

    /// <param name="timeline">The timeline that another cluster is writing; null if there is none.</param>
    public void OnOtherWriter(string? timeline)
    {
        lock (_lock)
        {
            _otherWriter = timeline;
        }
    }

    public void OnChecking(bool isChecking)
    {
        lock (_lock)
        {
            _checkingSince = isChecking ? time.GetTimestamp() : null;
        }
    }

    public void OnFollowed(bool isShared, string? accessProblem)
    {
        lock (_lock)
        {
            _isUnshared = !isShared;
            _accessProblem = accessProblem;
        }
    }

    public void OnDeleteRefused()
    {
        bool isFirst;
        lock (_lock)
        {
            isFirst = _deleteRefusedAt is null;
            _deleteRefusedAt = time.GetTimestamp();
        }

        if (isFirst)
        {
            logger.ArchiveKeepsEverything(location);
        }
    }

    /// <summary>Records and logs a gap: a range of changes that cannot be restored.</summary>
    /// <param name="before">The last file before the gap.</param>
    /// <param name="isSurveyed">
    /// True if listing the archive has confirmed that the file <c>before</c> can be restored.
    /// </param>
    public void OnGap(ArchiveFile before, string reason, bool isSurveyed = false)
    {
        lock (_lock)
        {
            _gaps++;
            _newest = isSurveyed || _isRestorable ? before : _newest;
            var gap = new ArchiveGap(MomentOf(before), reason);
            _missing = [.. (_missing ?? []).Append(gap).Distinct().TakeLast(GapsKeptMax)];
        }

        logger.ArchiveHasGap(before.Revision, reason);
    }

    /// <summary>Records the outcome of a step of log shipping or of the full backups.</summary>
    /// <param name="failure">Null after a success.</param>
    public void OnAttempt(bool isFullBackup, Exception? failure) =>
        Record(isFullBackup ? FullBackup : Shipping, failure);

    /// <summary>Records the outcome of deleting expired files.</summary>
    /// <param name="failure">Null after a success.</param>
    public void OnPruned(Exception? failure) => Record(Pruning, failure);

    private static ArchiveMoment MomentOf(ArchiveFile file) =>
        new(file.Folder.Split('/')[0], file.Revision, DateTimeOffset.FromUnixTimeMilliseconds(file.Time));

    private void Record(int work, Exception? failure)
    {
        var cause = failure is KvorumException ? $"{ArchiveFindings.NotServing}: " : "";
        var problem = failure is null ? null : cause + UserInputText.Excerpt(failure.Message, 500);
        bool isFirst;
        lock (_lock)
        {
            isFirst = _problems[work] is null;
            _problems[work] = problem;
            _failures += problem is null ? 0 : 1;
        }

        if (isFirst && problem is not null)
        {
            logger.ArchiveFailed(problem);
        }
    }
}
