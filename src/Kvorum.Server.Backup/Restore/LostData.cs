using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Documents;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Restore;

/// <summary>
/// Compares a cluster that started on empty directories with its backups and its archive. While those hold data and
/// the store has never taken a write, the node serves no data. A store that has taken writes, but fewer than they hold,
/// is only reported. One wiped member passes as soon as it has caught up.
/// </summary>
internal sealed class LostData(ServerContext context, IArchiveStore? archive)
{
    /// <summary>The file that carries the check over a restart, when the directory is no longer empty.</summary>
    public const string MarkerName = "started-empty";

    /// <summary>How long a start waits for the first listing. A location that hangs must not stop the node.</summary>
    private static readonly TimeSpan ListingWaitMax = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan DirectoryInterval = TimeSpan.FromSeconds(1);

    /// <summary>Object stores charge for each listing.</summary>
    private static readonly TimeSpan BucketInterval = TimeSpan.FromSeconds(15);

    private readonly TaskCompletionSource _listed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile FormerBackup? _lost;

    /// <summary>A paused node reports no loss, because a running cluster has the data. Thread-safe.</summary>
    public IEnumerable<Finding> Findings =>
        _lost is { } backup && Gate.StartState.Phase is not StartPhase.Paused ? [FindingOf(backup)] : [];

    private RequestGate Gate => context.Gate;

    private string? ArchiveLocation => ArchivingOptions.Of(context.Options).Location;

    /// <summary>Whether the node must run the check. Creates the marker file if the directory is new.</summary>
    public static bool IsSuspected(ServerOptions options, MemberMetadata metadata, bool isNew)
    {
        if ((BackupOptions.Of(options).Path is null && ArchivingOptions.Of(options).Location is null)
            || options is { IsExistingCluster: true } or { IsTemporary: true }
            || metadata is { IsJoined: true } or { Snapshot: not null })
        {
            return false;
        }

        if (isNew)
        {
            DirectoryNote.SaveInExisting(options.DataPath, MarkerName, []);
        }

        return File.Exists(Path.Combine(options.DataPath, MarkerName));
    }

    /// <summary>Starts the check. The task completes when the node may accept clients.</summary>
    public async Task StartAsync(CancellationToken cancel)
    {
        context.Jobs.Start(Job.LostData, RunAsync);
        await _listed.Task.WaitAsync(ListingWaitMax, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancel.ThrowIfCancellationRequested();
    }

    private async Task RunAsync(CancellationToken stop)
    {
        var locations = Locations(stop);
        var interval = ArchiveSettings.IsBucket(ArchiveLocation ?? "") ? BucketInterval : DirectoryInterval;
        while (true)
        {
            var (backup, mayBeUnmounted) = await Task.Factory.StartNew(
                () => Find(locations), stop, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                .WaitAsync(stop).ConfigureAwait(false);
            Gate.SetFormerBackups(backup is not null);
            _listed.TrySetResult();
            if (backup is null)
            {
                _lost = null;
                if (!Gate.IsUnwritten || Array.TrueForAll(locations, location => location.WasRead))
                {
                    End(mayBeUnmounted);
                    return;
                }
            }
            else if (_lost is not null)
            {
                _lost = backup;
            }
            else if (await TryReadRevisionAsync(stop).ConfigureAwait(false) is { } revision)
            {
                if (revision >= backup.Revision)
                {
                    End(mayBeUnmounted: false);
                    return;
                }

                _lost = backup;
            }

            await Task.Delay(interval, context.Time, stop).ConfigureAwait(false);
        }
    }

    private Location[] Locations(CancellationToken stop)
    {
        var status = context.Status;
        Location?[] locations =
        [
            BackupSettings.Of(context.Options) is { Directory: var directory }
                ? new(() => FormerBackup.InDirectory(directory, status.ClusterId, status.Incarnation))
                : null,
            archive is not null && ArchiveLocation is { } text && ArchiveSettings.Resolve(text) is var place
                ? new(() => FormerBackup.InArchive(
                    archive, place, status.ClusterId, new LastTimeline(context.Options.DataPath, place).Read(), stop))
                : null,
        ];
        return [.. locations.OfType<Location>()];
    }

    /// <summary>Lists the locations until one has a backup, so that a later one which hangs cannot hide it.</summary>
    private (FormerBackup? Backup, bool MayBeUnmounted) Find(Location[] locations) => (
        locations.Select(location => location.Find()).FirstOrDefault(backup => backup is not null),
        BackupSettings.Of(context.Options) is { } settings && !Directory.Exists(settings.Directory));

    /// <returns>The cluster's revision; null without a quorum.</returns>
    private async Task<long?> TryReadRevisionAsync(CancellationToken stop)
    {
        try
        {
            await Gate.ConfirmCurrentAsync(Gate.Timeout, stop).ConfigureAwait(false);
            return Gate.Revision;
        }
        catch (KvorumException)
        {
            return null;
        }
    }

    /// <param name="mayBeUnmounted">Whether the backup directory is missing, so the next start must look again.</param>
    private void End(bool mayBeUnmounted)
    {
        Gate.SetFormerBackups(false);
        if (!mayBeUnmounted)
        {
            File.Delete(Path.Combine(context.Options.DataPath, MarkerName));
        }
    }

    private Finding FindingOf(FormerBackup backup) => new(
        Severity.Broken, Finding.DataLost,
        $"The cluster started without data that its backup {backup.Place} holds, up to revision {backup.Revision}."
        + (Gate.IsUnwritten ? $" {context.Options.Name} serves no data and takes no backup." : ""),
        "If a data volume is not mounted, mount it and restart. Otherwise stop all nodes, move their data directories "
        + "away, and run 'kvorum snapshot restore' for each. To start afresh instead, move the former backups away, or "
        + "give the nodes another backup location.")
    {
        Nodes = [context.Options.Name],
    };

    /// <summary>A backup directory or an archive. While it cannot be read, its last listing counts.</summary>
    private sealed class Location(Func<FormerBackup[]> list)
    {
        private FormerBackup[]? _first;
        private FormerBackup? _found;

        public bool WasRead => _first is not null;

        public FormerBackup? Find()
        {
            try
            {
                var now = list();
                _first ??= now;
                _found = FormerBackup.Fullest(_first, now);
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The job that writes to this location reports the failure.
            }

            return _found;
        }
    }
}
