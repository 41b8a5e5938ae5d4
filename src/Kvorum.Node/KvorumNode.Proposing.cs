using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>The way of a command from its caller through the <see cref="ProposalGate"/> to the replica.</summary>
public sealed partial class KvorumNode
{
    private readonly ProposalGate _proposalGate;
    private int _waitingAtGate;

    public Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancel) =>
        ProposeAsync(command, timeline: null, timeout, cancel);

    /// <summary>As <see cref="IKvorum.ProposeAsync"/>, and notes when the command reaches each stage.</summary>
    public Task<CommandResult> ProposeAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var isLarge = CommandValidation.Check(command) is not null;
        if (isLarge && CommandValidation.Check(command, _options.Limits) is { } problem)
        {
            throw new ArgumentException(problem, nameof(command));
        }

        if (command is SetClusterVersion)
        {
            throw new ArgumentException("Use FinalizeUpgradeAsync to raise the cluster version.", nameof(command));
        }

        if (command is Compact { IsTrim: true } or ExpireSessions { IsFair: true })
        {
            throw new ArgumentException("Only a node proposes a command with IsTrim or IsFair.", nameof(command));
        }

        if ((isLarge || command is MigrationCommand) && _recovery.Machine.ClusterVersion < ClusterVersion.Migration)
        {
            var feature = isLarge ? "A request above 1.5 MiB or 128 operations" : "A migration";
            return ProposeOnceSupportedAsync(command, timeline, ClusterVersion.Migration, feature, timeout, cancel);
        }

        if (_recovery.Machine.ClusterVersion < ClusterVersion.Unattended && Put.HasTtl(command))
        {
            return ProposeOnceSupportedAsync(
                command, timeline, ClusterVersion.Unattended, "A put with a time to live", timeout, cancel);
        }

        if (command is SetQuota && _recovery.Machine.ClusterVersion < ClusterVersion.Quotas)
        {
            return ProposeOnceSupportedAsync(command, timeline, ClusterVersion.Quotas, "A quota", timeout, cancel);
        }

        if (!SupportsAuth)
        {
            if (command is AuthChange or TokenChange)
            {
                return ProposeOnceSupportedAsync(
                    command, timeline, ClusterVersion.Authentication, "Authentication", timeout, cancel);
            }

            // Older builds cannot decode a sender. If this node lags and authentication is on, applying refuses it.
            command = command.Identity is null ? command : command with { Identity = null };
        }

        return TryPace(command, timeline, timeout, cancel) ?? TryRelay(command, timeout, cancel)
            ?? AdmitAsync(command, timeline, timeout, cancel);
    }

    private Task<CommandResult> AdmitAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        // A renewal keeps its lease once it is in the log, even if this node cannot report the result.
        if (command is not LeaseRenew
            && _judge.Refusal(isWrite: true, timeout.Ticks / _options.TickInterval.Ticks) is { } refusal)
        {
            return Task.FromException<CommandResult>(refusal);
        }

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

        while (command.Session is not { } stamp
            || !await AskApplierAsync(machine => machine.HasApplied(stamp), cancel).ConfigureAwait(false))
        {
            if (!_proposalGate.HasSessionRoom(command, cost))
            {
                throw new OverloadedException("the memory for cached results of retryable writes");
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

        try
        {
            if (Interlocked.Increment(ref _waitingAtGate) > Math.Max(1, _options.InboxMax / 16) || !hasTime)
            {
                Interlocked.Increment(ref Metrics.ProposalsFailed);
                throw new OverloadedException("the memory for the state and for responses");
            }

            await Stopped.WaitAsync(_options.TickInterval, _time, cancel)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancel.ThrowIfCancellationRequested();
        }
        finally
        {
            Interlocked.Decrement(ref _waitingAtGate);
        }
    }

    private CommandCost CostOf(Command command)
    {
        var countsTombstones = command is DeleteRange or Txn && _proposalGate.CountsTombstones;
        if (!countsTombstones && !CommandCost.NeedsView(command))
        {
            return CommandCost.Of(command, view: null);
        }

        if (command.Identity is { IsTrusted: false } caller && Auth is { IsEnabled: true } auth
            && auth.FindUser(caller.User)?.Permits(command) != true)
        {
            return default; // Applying refuses or replays it. A refusal by size would reveal what its compares find.
        }

        _readable.ThrowIfLoading();
        using var view = _readable.TryOpenView();
        return CommandCost.Of(command, view, countsTombstones);
    }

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
            _proposalGate.Release(cost);
            throw;
        }

        if (command is LeaseRenew renewal && CanRelay && _board.Current.Role is not NodeRole.Leader)
        {
            pending.IsRelayed = _relay.TryAdd(renewal, pending, isProposed: true);
        }

        if (ProposalGate.IsReserved(cost))
        {
            ReleaseAfter(pending.Task, cost, outgrowsEntry: cost.TombstoneBytes > 0 || CommandCost.NeedsView(command));
        }

        _replicaWorker.Wake(Handoff.AfterCallers);
        return cancel.CanBeCanceled ? Cancellable(pending, cancel) : pending.Task;
    }

    /// <param name="outgrowsEntry">
    /// The log's limits do not bound the command's effect, which may still come after its caller has given up.
    /// </param>
    private void ReleaseAfter(Task end, CommandCost cost, bool outgrowsEntry) => _ = end.ContinueWith(
        _ =>
        {
            if (end.IsCompletedSuccessfully || !outgrowsEntry)
            {
                _proposalGate.Release(cost);
                return;
            }

            var last = Status.LastLogIndex;
            var applied = WaitForAsync(status => status.AppliedIndex >= Math.Min(last, status.LastLogIndex));
            ReleaseAfter(applied, cost, outgrowsEntry: false);
        },
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
}
