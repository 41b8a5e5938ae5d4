using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Queries of the applied state other than range reads: read-only transactions, leases, captures of the state for
/// backups, and watches.
/// </summary>
internal sealed partial class KvorumNode
{
    public long Revision => _recovery.Machine.Engine.Revision;

    public QuotaState Quotas => _recovery.Machine.Quotas;

    public IReadOnlyList<Holder> Holders => _recovery.Machine.Holders;

    public Migration? Migration => _recovery.Machine.Migration is { IsRestore: false } copy ? copy : null;

    public async Task<CommandResult> ReadAsync(
        Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var problem = CommandValidation.Check(txn, _options.Limits);
        if (problem is not null || !txn.IsReadOnly)
        {
            throw new ArgumentException(
                problem ?? "transaction: expected ranges only, found an operation that writes", nameof(txn));
        }

        if (consistency is Consistency.Linearizable)
        {
            await _queries.CatchUpAsync(timeout, cancellationToken).ConfigureAwait(false);
        }
        else if (IsOutdated)
        {
            await WaitUntilCurrentAsync(timeout, cancellationToken).ConfigureAwait(false);
        }

        using var view = OpenCheckedView();
        return txn.Execute(view, _readable.ResponseBytesMax);
    }

    public async Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel)
    {
        await _queries.CatchUpAsync(timeout, cancel).ConfigureAwait(false);
        return _recovery.Machine.Alarms;
    }

    public async Task<LeaseStatus?> FindLeaseAsync(
        long id, bool withKeys, TimeSpan timeout, CancellationToken cancellationToken)
    {
        await _queries.CatchUpAsync(timeout, cancellationToken).ConfigureAwait(false);
        var lease = await AskApplierAsync(machine => machine.FindLease(id, withKeys), cancellationToken)
            .ConfigureAwait(false);
        return lease is null ? null : new LeaseStatus(id, lease.TtlSeconds, _leases.SecondsLeft(id), lease.Keys);
    }

    public async Task<IReadOnlyList<long>> LeasesAsync(TimeSpan timeout, CancellationToken cancel)
    {
        await _queries.CatchUpAsync(timeout, cancel).ConfigureAwait(false);
        return await AskApplierAsync(machine => machine.LeaseIds(), cancel).ConfigureAwait(false);
    }

    public async Task<IReadOnlyList<long>> LeasesOfAsync(
        string user, int limit, TimeSpan timeout, CancellationToken cancel)
    {
        await _queries.CatchUpAsync(timeout, cancel).ConfigureAwait(false);
        return await AskApplierAsync(machine => machine.LeaseIdsOf(user, limit), cancel).ConfigureAwait(false);
    }

    public Task<string?[]> LeaseOwnersAsync(long[] ids, CancellationToken cancel) =>
        AskApplierAsync(machine => Array.ConvertAll(ids, id => machine.FindLease(id, withKeys: false)?.Owner), cancel);

    public Task<HashResult> HashAsync(HashQuery query, CancellationToken cancel)
    {
        cancel.ThrowIfCancellationRequested();
        using var view = _readable.TryOpenView() ?? throw new NodeStoppedException(StopRequested);
        return Task.FromResult(query.Execute(view, cancel));
    }

    public async Task<NodeCapture> CaptureAsync(CancellationToken cancel)
    {
        var running = _parts.Running ?? throw new NoLeaderException(); // The log is being repaired.
        if (IsOutdated && !_start.LacksDataTarget)
        {
            // Wait for the log replay after a restart, which needs no leader.
            await WaitUntilCurrentAsync(ReplayWaitMax, cancel).ConfigureAwait(false);
        }

        if (StartState is { IsAuthKnown: false } or { Data: LocalData.Outdated })
        {
            // A backup of this state could lack keys, or the permissions that protect them.
            throw new NoLeaderException();
        }

        var pending = new ApplierQuery<NodeCapture>(
            machine => new NodeCapture(running.Applier.LastTerm, machine.Capture()));
        running.Applier.Ask(pending);
        _applierWorker.Wake();
        try
        {
            var capture = await pending.Task.WaitAsync(cancel).ConfigureAwait(false);
            if (capture.State.Migration is { RefusesWrites: true })
            {
                capture.Dispose();

                // A backup during a migration would restore an incomplete copy of the data.
                throw new MigratingException();
            }

            return capture;
        }
        catch (OperationCanceledException)
        {
            // The applier will still create the capture, which would hold memory forever. Dispose it when it arrives.
            _ = pending.Task.ContinueWith(
                static late => late.Result.Dispose(), CancellationToken.None,
                TaskContinuationOptions.OnlyOnRanToCompletion | TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default);
            throw;
        }
    }

    public Watcher Watch(WatchOptions options, Action<Watcher> onReady) => _watches.Add(options, onReady);

    public KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision)
    {
        using var view = _readable.TryOpenView();
        if (view is null || revision <= 1 || revision - 1 < view.CompactedRevision || revision - 1 > view.Revision)
        {
            return null;
        }

        var result = new RangeQuery(key, default) { AtRevision = revision - 1 }.Execute(view);
        return result.Rows.Count > 0 ? result.Rows[0] : null;
    }

    public IEngineView OpenView() => OpenCheckedView();

    public long LeaseSecondsLeft(long id) => _leases.SecondsLeft(id);

    /// <summary>
    /// Starts the expiry timer of every stored lease from the current tick, and subscribes to later lease changes.
    /// </summary>
    private void FollowLeases() => _recovery.Machine.FollowLeases(change =>
    {
        _leases.OnChanged(change);
        _checkpoints.OnChanged(change);
        _parts.Running?.Applier.Renewals.OnChanged(change);
    });

    /// <summary>Opens a view of the state, or throws if the CORRUPT alarm is raised.</summary>
    private IEngineView OpenCheckedView()
    {
        if (_readable.IsCorrupt())
        {
            throw new ClusterCorruptException();
        }

        return _readable.TryOpenView() ?? throw new NodeStoppedException(StopRequested);
    }

    /// <summary>Runs a query of the state machine on the applier's thread, which owns it.</summary>
    internal Task<T> AskApplierAsync<T>(Func<KvMachine, T> question, CancellationToken cancel) =>
        _queries.AskApplierAsync(new ApplierQuery<T>(question), cancel);
}
