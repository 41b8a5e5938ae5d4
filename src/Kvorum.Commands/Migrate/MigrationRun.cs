using Kvorum.Client;
using Kvorum.Commands.Keys;
using Kvorum.Kv;
using Kvorum.Server.Backup.Snapshots;
using KeyRange = Kvorum.Client.KeyRange;

namespace Kvorum.Commands.Migrate;

/// <summary>
/// Runs the steps of a migration. Each step is idempotent and starts by reading the target's state. A migration can
/// therefore be interrupted at any point, and the cut-over can run while another process is copying the source's
/// changes.
/// </summary>
internal sealed class MigrationRun(MigrationSource source, MigrationTarget target, MigrationProgress progress)
{
    private const int PageKeys = 2_000;

    /// <summary>
    /// How many times the cut-over checks that the source's revision has stopped rising. One check is not enough,
    /// because a lease may expire or a last write may arrive just after the clients were stopped.
    /// </summary>
    private const int QuietAttemptsMax = 3;

    private const int PollsPerMaintenance = 10;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(1);

    private ulong _sourceId;

    /// <summary>
    /// Copies the source, compares both clusters, and then replicates the source's changes until another process
    /// completes the cut-over.
    /// </summary>
    public async Task FollowAsync(CancellationToken cancel)
    {
        while (true)
        {
            try
            {
                var status = await CopyAsync(cancel).ConfigureAwait(false);
                using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel);
                Task[] both = status.Migration is { RefusesWrites: true }
                    ? [FollowChangesAsync(long.MaxValue, end.Token), MonitorAsync(end.Token)]
                    : [Task.CompletedTask];
                var first = await Task.WhenAny(both).ConfigureAwait(false);
                await end.CancelAsync().ConfigureAwait(false);
                await Task.WhenAll(both).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                await first.ConfigureAwait(false);
                await ReportFinishedAsync(cancel).ConfigureAwait(false);
                return;
            }
            catch (KvorumUnavailableException e) when (_sourceId != 0)
            {
                progress.PrintLine($"{e.Message} Trying again.");
                await Task.Delay(PollPeriod, cancel).ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Completes the copy and the comparison. If the source's revision then stays unchanged for
    /// <paramref name="quietTime"/>, and no lease is renewed meanwhile, it opens the target for writes.
    /// </summary>
    public async Task CutOverAsync(TimeSpan quietTime, CancellationToken cancel)
    {
        var status = await CopyAsync(cancel).ConfigureAwait(false);
        if (status.Migration is { Phase: MigrationPhase.Following })
        {
            await CompareAsync(cancel).ConfigureAwait(false);
        }

        for (var attempt = 1; status.Migration is { RefusesWrites: true }; attempt++)
        {
            var revision = await SourceRevisionAsync(cancel).ConfigureAwait(false);
            var quiet = ReadLeasesAndWaitAsync(quietTime, cancel);
            await Task.WhenAll(quiet, CatchUpAsync(revision, cancel), UpdateAuthAsync(mustBeExact: true, cancel))
                .ConfigureAwait(false);
            var leases = await source.ReadLeasesAsync(cancel).ConfigureAwait(false);

            // Do not try again after a renewal, because the next attempt could fall between two of them.
            if (MigrationAdvice.OfRenewals(await quiet.ConfigureAwait(false), leases) is { } refusal)
            {
                throw new CommandFailedException(ExitCode.Failed, refusal);
            }

            // Changes of users and roles do not raise the revision, so check them again.
            await UpdateAuthAsync(mustBeExact: false, cancel).ConfigureAwait(false);
            var newest = await SourceRevisionAsync(cancel).ConfigureAwait(false);
            if (newest == revision)
            {
                var finish = new SetMigration(new(_sourceId, MigrationPhase.Finished, revision))
                {
                    Leases = Array.ConvertAll(leases, lease => (lease.Id, lease.GrantedSeconds)),
                };
                status = await target.ApplyAsync(finish, cancel).ConfigureAwait(false);
            }
            else if (attempt == QuietAttemptsMax)
            {
                throw new CommandFailedException(
                    ExitCode.Failed,
                    $"The source is not quiet: its revision rose from {revision} to {newest}. The target stays closed. "
                    + "Stop all of the source's clients and run the cut-over again.");
            }
        }

        await ReportFinishedAsync(cancel).ConfigureAwait(false);
        progress.PrintLine(MigrationAdvice.StopSource);
    }

    /// <returns>The leases as they were before the wait; none if there is no time in which to see a renewal.</returns>
    private async Task<LeaseReading[]> ReadLeasesAndWaitAsync(TimeSpan time, CancellationToken cancel)
    {
        var leases = time > TimeSpan.Zero ? await source.ReadLeasesAsync(cancel).ConfigureAwait(false) : [];
        await Task.Delay(time, cancel).ConfigureAwait(false);
        return leases;
    }

    /// <summary>Starts the migration and copies a snapshot, skipping the work that is already done.</summary>
    private async Task<TargetStatus> CopyAsync(CancellationToken cancel)
    {
        var status = await target.ReadAsync(cancel).ConfigureAwait(false);
        if (status.Migration is { RefusesWrites: false } finished)
        {
            _sourceId = finished.Source;
            return status;
        }

        var (id, revision) = await source.ReadPositionAsync(cancel).ConfigureAwait(false);
        if (id == status.Cluster || id != (status.Migration?.Source ?? id))
        {
            throw new CommandFailedException(ExitCode.Failed, id == status.Cluster
                ? "--from and --endpoints name the same cluster."
                : $"--from: expected cluster {status.Migration?.Source:x16}, which the target copies, found {id:x16}.");
        }

        _sourceId = id;
        if (status.Migration is not null && revision < status.Revision)
        {
            throw MigrationTarget.StartAgain($"The source went back from revision {status.Revision} to {revision}.");
        }

        if (status.Migration is { Phase: not MigrationPhase.Copying })
        {
            return status;
        }

        progress.PrintLine(
            status.Migration is null ? "Copying a snapshot." : $"Resuming after revision {status.Revision}.");
        using var snapshot = await source.OpenSnapshotAsync(progress, cancel).ConfigureAwait(false);
        var compacted = snapshot.CompactedRevision;
        status = await SetAsync(MigrationPhase.Copying, compacted, cancel).ConfigureAwait(false);

        // Give up if a resumed copy gets a snapshot that was compacted beyond the target's revision, because the
        // snapshot may lack deletions that the target has not received.
        if (status.Revision > 1 && compacted > Math.Max(status.Revision, status.Migration?.Revision ?? 0))
        {
            throw await AbandonAsync(status.Revision, cancel).ConfigureAwait(false);
        }

        // Import users first, so that keys are never unprotected.
        await ImportAuthAsync(snapshot, cancel).ConfigureAwait(false);
        var rows = new RowSender(target, status.Revision, cancel);
        foreach (var (at, row) in snapshot.Rows().Where(row => row.At.Main > status.Revision))
        {
            var key = row.Key.Memory;
            var value = row.Value.Memory;
            await rows.AddAsync(new(key, value, row.CreateRevision, at.Main, row.Version, row.Lease))
                .ConfigureAwait(false);
        }

        await rows.FlushAsync().ConfigureAwait(false);
        return await SetAsync(MigrationPhase.Following, Math.Max(rows.Revision, compacted), cancel)
            .ConfigureAwait(false);
    }

    private async Task FollowChangesAsync(long untilRevision, CancellationToken cancel)
    {
        var rows = new RowSender(target, (await target.ReadAsync(cancel).ConfigureAwait(false)).Revision, cancel);

        // Check for compaction before watching. etcd 3.4 accepts a watch from its compacted revision, but omits the
        // deletions of that revision.
        if (rows.Revision < untilRevision)
        {
            await RequireChangesAfterAsync(rows.Revision, cancel).ConfigureAwait(false);
        }

        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        var watch = source.Watch(rows.Revision + 1).GetAsyncEnumerator(end.Token);
        Task next = Task.CompletedTask;
        try
        {
            while (rows.Revision < untilRevision)
            {
                // Changes accumulate into a batch while the target applies the previous one.
                next = watch.MoveNextAsync().AsTask();
                while (await Task.WhenAny(rows.Sending, next).ConfigureAwait(false) != next && rows.HasWork)
                {
                    await rows.SendAsync().ConfigureAwait(false);
                }

                await next.ConfigureAwait(false);
                foreach (var change in watch.Current.Changes)
                {
                    await rows.AddAsync(change.IsDelete ? change.Current with { Version = 0 } : change.Current)
                        .ConfigureAwait(false);
                }
            }

            await rows.FlushAsync().ConfigureAwait(false);
        }
        catch (KvorumCompactedException)
        {
            throw await AbandonAsync(rows.Revision, cancel).ConfigureAwait(false);
        }
        finally
        {
            await end.CancelAsync().ConfigureAwait(false);
            await next.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await watch.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Compares the two clusters once. From then until the cut-over, it displays the replication lag, and periodically
    /// copies the source's compacted revision, users and roles to the target.
    /// </summary>
    private async Task MonitorAsync(CancellationToken cancel)
    {
        // Warn before the comparison ends, because a script may then start the cut-over at once.
        progress.PrintLine(MigrationAdvice.StartScripts);
        if ((await target.Client.Auth.GetStatusAsync(cancel).ConfigureAwait(false)).IsEnabled
            && await source.ListsMembersWithoutLoginAsync(cancel).ConfigureAwait(false) is not false and var lists)
        {
            progress.PrintLine(MigrationAdvice.OfLateLogins(isCertain: lists is true));
        }

        if ((await target.ReadAsync(cancel).ConfigureAwait(false)).Migration is { Phase: MigrationPhase.Following })
        {
            await CompareAsync(cancel).ConfigureAwait(false);
        }

        var copied = (await target.ReadAsync(cancel).ConfigureAwait(false)).Revision;
        await RequireChangesAfterAsync(copied, cancel).ConfigureAwait(false);
        progress.PrintLine("Ready. Stop the source's clients, then run 'kvorum migrate cut-over'.");
        for (var poll = 0;
            await target.ReadAsync(cancel).ConfigureAwait(false) is { Migration.RefusesWrites: true } status; poll++)
        {
            var lag = Math.Max(0, await SourceRevisionAsync(cancel).ConfigureAwait(false) - status.Revision);
            progress.Show(() => $"following: revision {status.Revision}, {lag} behind the source");
            if (poll % PollsPerMaintenance == 0)
            {
                await UpdateAuthAsync(mustBeExact: false, cancel).ConfigureAwait(false);
                await UpdateCompactionAsync(status.CompactedRevision, cancel).ConfigureAwait(false);
            }

            await Task.Delay(PollPeriod, cancel).ConfigureAwait(false);
        }
    }

    private async Task CompareAsync(CancellationToken cancel)
    {
        while (true)
        {
            var revision = (await target.ReadAsync(cancel).ConfigureAwait(false)).Revision;
            try
            {
                var keys = await CompareKeysAsync(revision, cancel).ConfigureAwait(false);
                await SetAsync(MigrationPhase.Compared, revision, cancel).ConfigureAwait(false);
                progress.PrintLine($"Compared {keys} keys at revision {revision}: both sides are equal.");
                return;
            }
            catch (KvorumCompactedException)
            {
                progress.PrintLine($"Revision {revision} was compacted during the comparison. Comparing a newer one.");
                await FollowChangesAsync(await SourceRevisionAsync(cancel).ConfigureAwait(false), cancel)
                    .ConfigureAwait(false);
            }
        }
    }

    /// <summary>
    /// Compares all keys page by page. It reads each page from the target first, and then asks the source for only that
    /// page's key range, because etcd scans the whole requested range even if a limit is set.
    /// </summary>
    private async Task<long> CompareKeysAsync(long revision, CancellationToken cancel)
    {
        var done = 0L;
        var total = await source.CountAsync(revision, cancel).ConfigureAwait(false);
        var list = new ListOptions { AtRevision = revision, Limit = PageKeys, SkipsCount = true };
        for (var rest = KeyRange.All; ;)
        {
            var copy = await target.Client.ListAsync(rest, list, cancel).ConfigureAwait(false);
            var range = copy.HasMore ? rest with { End = (byte[])[.. copy.Items[^1].Key.Span, 0] } : rest;
            var original = await source.ListAsync(range, list with { Limit = copy.Items.Count + 1 }, cancel)
                .ConfigureAwait(false);
            if (!copy.Items.SequenceEqual(original.Items))
            {
                var key = copy.Items.Except(original.Items).Concat(original.Items.Except(copy.Items)).First().Key;
                await FailAsync($"The key {ByteText.Short(key)} differs.", revision, cancel).ConfigureAwait(false);
            }

            done += copy.Items.Count;
            progress.Show("comparing", done, total);
            if (!copy.HasMore)
            {
                return done;
            }

            rest = rest with { From = range.End };
        }
    }

    /// <summary>
    /// Copies the remaining changes, and compares the key counts to detect a missed deletion. Counting is enough,
    /// because the target has validated every other change since the full comparison.
    /// </summary>
    private async Task CatchUpAsync(long revision, CancellationToken cancel)
    {
        var counting = source.CountAsync(revision, cancel);
        await FollowChangesAsync(revision, cancel).ConfigureAwait(false);
        var keys = await target.Client.CountAsync(KeyRange.All, new() { AtRevision = revision }, cancel)
            .ConfigureAwait(false);
        var expected = await counting.ConfigureAwait(false);
        if (keys != expected)
        {
            await FailAsync($"The source has {expected} keys and the target {keys}.", revision, cancel)
                .ConfigureAwait(false);
        }
    }

    private async Task UpdateCompactionAsync(long copied, CancellationToken cancel)
    {
        var revision = await source.ReadCompactedRevisionAsync(copied, cancel).ConfigureAwait(false);
        if (revision > copied)
        {
            await target.ApplyAsync(new ImportRows(0, default) { CompactRevision = revision }, cancel)
                .ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Copies users and roles again if they may have changed. This downloads a snapshot of the source, because password
    /// hashes cannot be read in any other way.
    /// </summary>
    private async Task UpdateAuthAsync(bool mustBeExact, CancellationToken cancel)
    {
        var copied = await target.Client.Auth.GetStatusAsync(cancel).ConfigureAwait(false);
        var mayDiffer = await source.ReadAuthStatusAsync(cancel).ConfigureAwait(false) is { } status
            ? status != copied
            : mustBeExact && (copied.Revision > 1 || await source.HasUsersOrRolesAsync(cancel).ConfigureAwait(false));
        if (mayDiffer)
        {
            using var snapshot = await source.OpenSnapshotAsync(progress, cancel).ConfigureAwait(false);
            await ImportAuthAsync(snapshot, cancel).ConfigureAwait(false);
        }
    }

    private async Task ImportAuthAsync(SnapshotContent snapshot, CancellationToken cancel)
    {
        var auth = snapshot.Auth ?? AuthState.Empty;
        var copied = await target.Client.Auth.GetStatusAsync(cancel).ConfigureAwait(false);
        if (copied != new AuthStatus(auth.IsEnabled, (long)auth.Revision))
        {
            await target.ApplyAsync(new ImportAuth(auth), cancel).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Reports that the cut-over is complete, and throws if the source has received writes since then. If the source
    /// does not respond, it only prints a note, because the source may already have been stopped.
    /// </summary>
    private async Task ReportFinishedAsync(CancellationToken cancel)
    {
        var revision = (await target.ReadAsync(cancel).ConfigureAwait(false)).Migration?.Revision;
        progress.PrintLine($"The target is open. It took over at revision {revision}.");
        try
        {
            var newest = await SourceRevisionAsync(cancel).ConfigureAwait(false);
            if (newest > revision)
            {
                throw new CommandFailedException(
                    ExitCode.Failed,
                    $"The source has since reached revision {newest}, by writes or expired leases that were not "
                    + $"copied. List them with 'etcdctl watch \"\" --prefix --rev {revision + 1}'.");
            }
        }
        catch (KvorumUnavailableException)
        {
            progress.PrintLine(
                "The source does not respond, so it was not checked for later writes. "
                + "That is expected if you have stopped it after the cut-over.");
        }
    }

    private async Task<long> SourceRevisionAsync(CancellationToken cancel)
    {
        var (id, revision) = await source.ReadPositionAsync(cancel).ConfigureAwait(false);
        return id == _sourceId
            ? revision
            : throw new CommandFailedException(
                ExitCode.Failed, $"--from: expected cluster {_sourceId:x16}, which the target copies, found {id:x16}.");
    }

    private Task<TargetStatus> SetAsync(MigrationPhase phase, long revision, CancellationToken cancel) =>
        target.ApplyAsync(new SetMigration(new(_sourceId, phase, revision)), cancel);

    /// <summary>
    /// Prints the difference and marks the migration as failed. The returned task always throws, because the target's
    /// response then shows a failed migration.
    /// </summary>
    private Task<TargetStatus> FailAsync(string difference, long revision, CancellationToken cancel)
    {
        progress.PrintLine(difference);
        return SetAsync(MigrationPhase.Failed, revision, cancel);
    }

    /// <summary>Fails unless the source still has every change that the target lacks.</summary>
    private async Task RequireChangesAfterAsync(long revision, CancellationToken cancel)
    {
        var compacted = await source.ReadCompactedRevisionAsync(revision, cancel).ConfigureAwait(false);
        if (compacted > revision && compacted > (await target.ReadAsync(cancel).ConfigureAwait(false)).Revision)
        {
            throw await AbandonAsync(revision, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Marks the migration as failed because the source has compacted changes that were not copied, and returns the
    /// error to report. The migration is not marked if another process has copied those changes meanwhile.
    /// </summary>
    private async Task<CommandFailedException> AbandonAsync(long revision, CancellationToken cancel)
    {
        var copied = (await target.ReadAsync(cancel).ConfigureAwait(false)).Revision;
        if (await source.ReadCompactedRevisionAsync(copied, cancel).ConfigureAwait(false) > copied)
        {
            // SetAsync throws a generic error when the phase is Failed. Suppress it, so that the specific error below
            // is reported instead.
            await ((Task)SetAsync(MigrationPhase.Failed, copied, cancel))
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return MigrationTarget.StartAgain(
            $"The source has compacted changes after revision {revision} that were not copied.");
    }
}
