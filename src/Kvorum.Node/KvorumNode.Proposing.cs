using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The way of a command from its caller to the replica: validation, the <see cref="LogWindow"/>, the
/// <see cref="ProposalGate"/>, and the queue of proposals.
/// </summary>
public sealed partial class KvorumNode
{
    private readonly ProposalGate _proposalGate;

    /// <summary>Called with the user of each write that has to wait, and what it waits for.</summary>
    internal Action<LoadResource, string>? OnWait { get; set; }

    internal SharedMemory SharedMemory { get; }

    private LogWindow Window { get; }

    /// <summary>Does nothing: no limit depends on which users are active.</summary>
    [System.ComponentModel.EditorBrowsable(System.ComponentModel.EditorBrowsableState.Never)]
#pragma warning disable CA1822, IDE0060 // A released member keeps its signature.
    public void NoteActiveUser(string user)
#pragma warning restore CA1822, IDE0060
    {
    }

    public Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancel) =>
        ProposeAsync(command, timeline: null, timeout, cancel);

    /// <summary>As <see cref="IKvorum.ProposeAsync"/>, and notes when the command reaches each stage.</summary>
    public Task<CommandResult> ProposeAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var isLarge = Validate(command);
        if (MissingFeature(command, isLarge) is var (version, feature))
        {
            return ProposeOnceSupportedAsync(command, timeline, version, feature, timeout, cancel);
        }

        if (!SupportsAuth && command.Identity is not null)
        {
            // Older builds cannot decode a sender. If this node lags and authentication is on, applying refuses it.
            command = command with { Identity = null };
        }

        if (TryRelay(command, timeout, cancel) is { } relayed)
        {
            return relayed;
        }

        // A renewal keeps its lease once it is in the log, even if this node cannot report the result.
        if (command is not LeaseRenew
            && _judge.Refusal(isWrite: true, timeout.Ticks / _options.TickInterval.Ticks) is { } refusal)
        {
            return Task.FromException<CommandResult>(refusal);
        }

        return Window.CostOf(command, WorkOf(command), Volatile.Read(ref Metrics.ProposalsPending)) is > 0 and var bytes
            ? AdmitInWindowAsync(command, bytes, timeline, timeout, cancel)
            : AdmitAsync(command, timeline, timeout, cancel);
    }

    /// <returns>Whether the command is beyond the default limits, but within this node's.</returns>
    private bool Validate(Command command)
    {
        var isLarge = CommandValidation.Check(command) is not null;
        var problem = (isLarge ? CommandValidation.Check(command, _options.Limits) : null) ?? command switch
        {
            SetClusterVersion => "Use FinalizeUpgradeAsync to raise the cluster version.",
            Compact { IsTrim: true } or ExpireSessions { IsFair: true } =>
                "Only a node proposes a command with IsTrim or IsFair.",
            _ => null,
        };
        return problem is null ? isLarge : throw new ArgumentException(problem, nameof(command));
    }

    /// <returns>Null if the cluster's version supports the command.</returns>
    private (int Version, string Name)? MissingFeature(Command command, bool isLarge) =>
        _recovery.Machine.ClusterVersion switch
        {
            < ClusterVersion.Migration when isLarge =>
                (ClusterVersion.Migration, "A request above 1.5 MiB or 128 operations"),
            < ClusterVersion.Migration when command is MigrationCommand => (ClusterVersion.Migration, "A migration"),
            < ClusterVersion.Unattended when Put.HasTtl(command) =>
                (ClusterVersion.Unattended, "A put with a time to live"),
            < ClusterVersion.Quotas when command is SetQuota => (ClusterVersion.Quotas, "A quota"),
            _ when command is AuthChange or TokenChange && !SupportsAuth =>
                (ClusterVersion.Authentication, "Authentication"),
            _ => null,
        };

    /// <summary>How long a command would occupy the apply thread, as far as the window needs to know.</summary>
    private long WorkOf(Command command)
    {
        if (!WorkEstimate.IsNeeded(command) || _readable.IsLoading || IsDenied(command))
        {
            return 0;
        }

        using var view = _readable.TryOpenView();
        return view is null ? 0 : WorkEstimate.Of(command, view, Quotas, LogWindow.UnitsMeasured).Units;
    }

    private async Task<CommandResult> AdmitInWindowAsync(
        Command command, long bytes, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        // Renewals do not queue behind their user's other writes. No user's name contains a line break.
        var user = LogWindow.UserOf(command);
        var place = Window.Enter(command is LeaseRenew ? user + '\n' : user, bytes, DeadlineTick(timeout / 4 * 3));
        var lastIndex = 0UL;
        try
        {
            if (place.MustWait)
            {
                var start = _time.GetTimestamp();
                Interlocked.Increment(ref Metrics.ProposalsPaced);
                OnWait?.Invoke(LoadResource.Log, user);
                await place.Task.WaitAsync(cancel).ConfigureAwait(false);
                timeout -= _time.GetElapsedTime(start);
            }

            return await AdmitAsync(command, timeline, timeout, cancel).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OutcomeUnknownException or OperationCanceledException)
        {
            lastIndex = Status.LastLogIndex;
            throw;
        }
        finally
        {
            Window.Leave(place, lastIndex);
        }
    }

    private Task<CommandResult> AdmitAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        if (!CommandCost.ReturnsDeletedRange(command) && !IsNearQuota(command) && CostOf(command) is var cost
            && !IsLargeAndDenied(command, cost) && _proposalGate.HasSessionRoom(command, cost)
            && !_proposalGate.NeedsReserveForKeys(command, cost)
            && _proposalGate.TryAdmit(command, cost) is CommandStatus.Ok)
        {
            return SubmitAsync(command, cost, timeline, timeout, cancel);
        }

        return ProposeOrRefuseAsync(command, timeline, timeout, cancel);
    }

    /// <summary>Decides on the current state: a node that lags would refuse, or admit, by one that is gone.</summary>
    private async Task<CommandResult> ProposeOrRefuseAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var start = _time.GetTimestamp();
        await ConfirmAsync(timeout, cancel).ConfigureAwait(false);
        var cost = CostOf(command);
        if ((IsNearQuota(command) || IsLargeAndDenied(command, cost))
            && await AskApplierAsync(machine => PreviewRefusal(machine, command), cancel)
                .ConfigureAwait(false) is { } refusal)
        {
            return refusal;
        }

        var hasWaited = false;
        while (command.Session is not { } stamp
            || !await AskApplierAsync(machine => machine.HasApplied(stamp), cancel).ConfigureAwait(false))
        {
            if (!_proposalGate.HasSessionRoom(command, cost))
            {
                throw new OverloadedException("the memory for cached results of retryable writes")
                {
                    Resource = LoadResource.Retries,
                };
            }

            if (_proposalGate.NeedsReserveForKeys(command, cost)
                && await UsesOthersLeaseAsync(command, cancel).ConfigureAwait(false))
            {
                return new CommandResult(CommandStatus.SpaceExceeded, Revision);
            }

            if (_proposalGate.TryAdmit(command, cost) is { } status)
            {
                return status is CommandStatus.Ok
                    ? await SubmitAsync(command, cost, timeline, Left(), cancel).ConfigureAwait(false)
                    : new CommandResult(status, Revision);
            }

            if (!hasWaited)
            {
                hasWaited = true;
                OnWait?.Invoke(LoadResource.State, LogWindow.UserOf(command));
            }

            await WaitAtGateAsync(hasTime: Left() > timeout / 4, cancel).ConfigureAwait(false);
        }

        // A retry is owed the result of its first attempt, and adds nothing to the state.
        return await SubmitAsync(command, default, timeline, Left(), cancel).ConfigureAwait(false);

        TimeSpan Left() => timeout - _time.GetElapsedTime(start);
    }

    private async Task WaitAtGateAsync(bool hasTime, CancellationToken cancel)
    {
        if (Stopped.IsCompleted)
        {
            throw new NodeStoppedException(Stopped.IsFaulted ? ByItself : Asked);
        }

        if (!hasTime)
        {
            Interlocked.Increment(ref Metrics.ProposalsFailed);
            throw new OverloadedException("the memory for the state and results") { Resource = LoadResource.State };
        }

        await Stopped.WaitAsync(_options.TickInterval, _time, cancel)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancel.ThrowIfCancellationRequested();
    }

    private CommandCost CostOf(Command command)
    {
        var countsTombstones = command is DeleteRange or Txn && _proposalGate.CountsTombstones;
        if (!countsTombstones && !CommandCost.NeedsView(command))
        {
            return CommandCost.Of(command, view: null);
        }

        if (IsDenied(command))
        {
            return default; // Applying refuses or replays it. A refusal by size would reveal what its compares find.
        }

        _readable.ThrowIfLoading();
        using var view = _readable.TryOpenView();
        return CommandCost.Of(command, view, countsTombstones);
    }

    private bool IsDenied(Command command) => command.Identity is { IsTrusted: false } caller
        && Auth is { IsEnabled: true } auth && auth.FindUser(caller.User)?.Permits(command) != true;

    private Task<CommandResult> SubmitAsync(
        Command command, CommandCost cost, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        PendingProposal pending;
        try
        {
            pending = _proposals.Submit(
                command, DeadlineTick(timeout), _time.GetTimestamp(), MayRereadRows(command), timeline);
        }
        catch when (ProposalGate.IsReserved(cost))
        {
            _proposalGate.Release(ProposalGate.AccountOf(command, cost), cost);
            throw;
        }

        if (command is LeaseRenew renewal && CanRelay && _board.Current.Role is not NodeRole.Leader)
        {
            pending.IsRelayed = _relay.TryAdd(renewal, pending, isProposed: true);
        }

        if (ProposalGate.IsReserved(cost))
        {
            var outgrowsEntry = cost.TombstoneBytes > 0 || CommandCost.NeedsView(command);
            ReleaseAfter(pending.Task, ProposalGate.AccountOf(command, cost), cost, outgrowsEntry);
        }

        _replicaWorker.Wake(Handoff.AfterCallers);
        return cancel.CanBeCanceled ? Cancellable(pending, cancel) : pending.Task;
    }

    /// <param name="outgrowsEntry">
    /// The log's limits do not bound the command's effect, which may still come after its caller has given up.
    /// </param>
    private void ReleaseAfter(Task end, string account, CommandCost cost, bool outgrowsEntry) => _ = end.ContinueWith(
        _ =>
        {
            if (end.IsCompletedSuccessfully || !outgrowsEntry)
            {
                _proposalGate.Release(account, cost);
                return;
            }

            var last = Status.LastLogIndex;
            var applied = WaitForAsync(status => status.AppliedIndex >= Math.Min(last, status.LastLogIndex));
            ReleaseAfter(applied, account, cost, outgrowsEntry: false);
        },
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
}
