using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Runs the three archiving jobs: copying the Raft log to the archive, taking full backups, and monitoring the archive.
/// Each job has its own thread, because I/O on a network mount can block forever. Their failures never affect the node.
/// </summary>
/// <param name="isPaused">Whether the node's data must not be archived at the moment.</param>
internal sealed class Archiver(ArchiveTarget target, JobRunner jobs, Func<bool>? isPaused = null)
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan FullBackupPoll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ShipRetryMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan FullRetryMax = TimeSpan.FromMinutes(5);

    /// <summary>How long a stopping node waits for its last entries to be archived.</summary>
    private static readonly TimeSpan FinishMax = TimeSpan.FromSeconds(2);

    public IArchiveStore Store => target.Store;

    private bool IsPaused => isPaused?.Invoke() == true;

    public static Archiver? Of(ServerContext context, Func<KvorumNode> node, ILogger logger)
    {
        var options = context.Options;
        if (ArchiveSettings.Of(options) is not { } settings)
        {
            return null;
        }

        var store = ArchiveSettings.IsBucket(settings.Location) && ArchivingOptions.Of(options).OpenBucket is { } open
            ? open(BucketUrl.Parse(settings.Location))
            : new DirectoryStore(settings.Location);
        return new Archiver(
            new ArchiveTarget(options, settings, store, node, context.Time, logger) { Members = context.Members },
            context.Jobs, () => context.Gate.StartState.Phase.ServesNoData);
    }

    public ArchiveStatus Status()
    {
        // Refresh the node's Raft role here too, because LogShipper cannot report a role change while it hangs.
        target.Progress.OnRole(target.Node.Status.Role is NodeRole.Leader);
        return target.Progress.Status();
    }

    public async Task RunAsync(CancellationToken stop)
    {
        using var abandon = new CancellationTokenSource();
        var shipper = new LogShipper(target);
        var backups = new FullBackups(target);
        var cancel = abandon.Token;
        var running = Task.WhenAll(
            StartAsync(Job.ArchiveLog, () =>
            {
                Repeat(() => shipper.Step(cancel), isFullBackup: false, stop);
                if (!IsPaused)
                {
                    shipper.Stop(cancel);
                }
            }),
            StartAsync(Job.ArchiveCheck, () =>
            {
                for (var watch = new ArchiveMonitor(target); !stop.WaitHandle.WaitOne(Tick);)
                {
                    if (!IsPaused)
                    {
                        watch.Step(stop);
                    }
                }
            }),
            StartAsync(Job.ArchiveFullBackup, () => Repeat(StepBackups, isFullBackup: true, stop)));
        await Task.Delay(Timeout.Infinite, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await running.WaitAsync(FinishMax, CancellationToken.None)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await abandon.CancelAsync().ConfigureAwait(false);
        target.Store.Dispose();

        Task StartAsync(Job job, Action work) => jobs.RunAsync(job, _ => OnThreadAsync(work), stop);

        TimeSpan StepBackups()
        {
            backups.Step(stop);
            return FullBackupPoll;
        }
    }

    private static Task OnThreadAsync(Action work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private void Repeat(Func<TimeSpan> step, bool isFullBackup, CancellationToken stop)
    {
        var backoff = Tick;
        var backoffMax = isFullBackup ? FullRetryMax : ShipRetryMax;
        while (!stop.IsCancellationRequested)
        {
            var epoch = target.Progress.Current.Epoch;
            TimeSpan wait;
            try
            {
                wait = IsPaused ? Tick : step();
                backoff = Tick;
                target.Progress.OnAttempt(isFullBackup, null);
            }
            catch (Exception e) when (!stop.IsCancellationRequested)
            {
                // Retry soon if the attempt failed while waiting for a quorum, because such attempts are cheap. After
                // other failures, back off exponentially, because each attempt at a full backup copies the whole store.
                target.Progress.OnAttempt(isFullBackup, e);
                backoff = e is KvorumException ? Tick : 2 * backoff;
                backoff = backoff < backoffMax ? backoff : backoffMax;
                wait = backoff;
            }

            // Wait before the next attempt. The full-backup loop stops waiting early if LogShipper finds that the
            // archive has changed, which it signals by a new Epoch.
            while (wait > TimeSpan.Zero && !stop.WaitHandle.WaitOne(wait < Tick ? wait : Tick))
            {
                wait = isFullBackup && epoch != target.Progress.Current.Epoch ? TimeSpan.Zero : wait - Tick;
            }
        }
    }
}
