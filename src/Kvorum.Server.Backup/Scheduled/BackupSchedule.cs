using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>
/// Takes a backup whenever the last successful backup is older than the configured interval. A failed backup never
/// affects the node.
/// </summary>
internal sealed class BackupSchedule(
    ServerContext context, BackupSettings settings, IDisk disk, TimeProvider time, ILogger logger)
{
    /// <summary>How often the node checks that its last backup is still in the directory.</summary>
    public static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan RetryMin = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The longest wait between two checks of the schedule. It caps the backoff after failures, and the time that it
    /// takes to notice a clock change or that the machine was suspended.
    /// </summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromMinutes(15);

    private static readonly RangeQuery AnyKey = new(new byte[] { 0 }, default) { CountOnly = true };

    private readonly BackupDirectory _directory = new(context, settings, disk);
    private readonly BackupWorker _worker = new(time);
    private volatile BackupFile? _last;
    private volatile BackupFile? _missing;
    private volatile string? _problem;
    private volatile bool _isPostponed;
    private bool _isLooking;
    private long _failures;
    private TimeSpan _backoff = RetryMin;

    /// <summary>The age of the last backup; null if there is none or it is dated in the future.</summary>
    private TimeSpan? Age => _last is { } last && time.GetUtcNow() - last.Time is { Ticks: >= 0 } age ? age : null;

    private TimeSpan UntilDue => settings.Interval - Age is { Ticks: > 0 } left ? left : TimeSpan.Zero;

    public BackupStatus Status() => new(
        settings.Directory, (long)settings.Interval.TotalSeconds, _last?.Name, (long?)Age?.TotalSeconds, _problem,
        Volatile.Read(ref _failures))
    { IsPostponed = _isPostponed, IsMissing = _last is { } last && last == _missing, SizeBytes = _last?.SizeBytes };

    public async Task RunAsync(CancellationToken stop)
    {
        using var looks = time.CreateTimer(_ => LookForLast(), null, LookInterval, LookInterval);
        try
        {
            while (true)
            {
                var wait = await StepAsync(stop).ConfigureAwait(false);
                await Task.Delay(Min(wait, WaitMax), time, stop).ConfigureAwait(false);
            }
        }
        catch (Exception) when (stop.IsCancellationRequested)
        {
            await _worker.DrainAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Takes a backup if one is due, and returns the time until the next attempt.</summary>
    public async Task<TimeSpan> StepAsync(CancellationToken stop)
    {
        try
        {
            if (_last is null)
            {
                await _worker.RunAsync(_ => FindLast(), stop).ConfigureAwait(false);
                _problem = UntilDue > TimeSpan.Zero ? null : _problem;
            }

            if (UntilDue == TimeSpan.Zero)
            {
                await BackUpAsync(stop).ConfigureAwait(false);
                _problem = null;
                _backoff = RetryMin;
                _isPostponed = false;
            }

            return UntilDue;
        }
        catch (MigratingException)
        {
            if (!_isPostponed)
            {
                logger.BackupPostponed();
            }

            _problem = null;
            _isPostponed = true;
            return Min(RetryMin, settings.Interval);
        }
        catch (Exception e) when (!stop.IsCancellationRequested)
        {
            _isPostponed = false;
            Interlocked.Increment(ref _failures);
            var problem = UserInputText.Escape(e.Message);
            if (problem != _problem)
            {
                logger.BackupFailed(problem);
            }

            // Retry soon if the node could not serve the request, as when there is no quorum, because such an attempt
            // is cheap. Back off after other failures, because each attempt may copy the whole store.
            _problem = problem;
            _backoff = e is KvorumException ? RetryMin : Min(2 * _backoff, WaitMax);
            return Min(_backoff, settings.Interval);
        }
    }

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private void FindLast()
    {
        BackupOwners.RenameOldRecords(settings.Directory);
        _last = _directory.List().Where(file => file.Time <= time.GetUtcNow()).MaxBy(file => file.Time);
    }

    /// <summary>
    /// Notes whether the last backup is gone. That does not make a backup due, because a script may move each one away.
    /// A hung disk holds one thread.
    /// </summary>
    private void LookForLast()
    {
        if (_last is { } last && !Interlocked.Exchange(ref _isLooking, true))
        {
            _missing = File.Exists(Path.Combine(settings.Directory, last.Name)) ? null : last;
            Volatile.Write(ref _isLooking, false);
        }
    }

    private async Task BackUpAsync(CancellationToken stop)
    {
        _worker.ThrowIfStalled();

        // Start with a linearizable read. It fails without a quorum or under the CORRUPT alarm, so that stale or
        // corrupt state cannot displace a good backup.
        var node = context.Gate.ForServer();
        var started = time.GetUtcNow();
        await node.ReadAsync(AnyKey, Consistency.Linearizable, context.Gate.Timeout, stop).ConfigureAwait(false);

        var memoryBytes = LiveSnapshot.MemoryBytesOf(context);
        context.Budget.Overdraw(MemoryUse.Streams, memoryBytes);
        try
        {
            // Write the snapshot to a local scratch file first. If it went straight to a slow backup disk, the storage
            // engine's read view would stay open for the whole copy.
            using var snapshot = await LiveSnapshot.TakeAsync(context, () => node.CaptureAsync(stop), logger, stop)
                .ConfigureAwait(false);
            await _worker.RunAsync(onProgress => Save(snapshot, started, onProgress), stop).ConfigureAwait(false);
        }
        finally
        {
            context.Budget.Release(MemoryUse.Streams, memoryBytes);
        }
    }

    private void Save(SnapshotFile snapshot, DateTimeOffset started, Action onProgress)
    {
        var saved = _directory.Save(snapshot, started, onProgress);
        _last = saved;
        logger.BackupSaved(saved.Name);
        _directory.Prune(saved, onProgress, logger.BackupDeleted);
    }
}
