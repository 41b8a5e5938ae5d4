using System.Runtime.CompilerServices;
using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Admission control for writes. A command first waits for room in the <see cref="LogWindow"/>, which limits the writes
/// in flight. It is then proposed, delayed or refused, as <see cref="ProposalGate.Decide"/> determines. Thread-safe.
/// The simulator runs this code, so every wait must resume on the executor or on a timer.
/// </summary>
internal sealed class Admission(
    NodeOptions options, ProposalGate gate, IExecutor executor, TimeProvider time, StatusPublisher status,
    NodeMetrics metrics, LogSpace space, Deadlines deadlines, ReplicaQueries queries, ProposalSubmitter submitter)
{
    private readonly LogWindow _window = new(options, executor);
    private volatile string? _stopReason;

    public ProposalGate Gate => gate;

    /// <summary>
    /// Called for each write that has to wait. The arguments are the resource that the write waits for, and the user
    /// who sent it.
    /// </summary>
    public Action<LoadResource, string>? OnWait { get; set; }

    /// <param name="known">The command's cost, if the caller has just estimated it.</param>
    public Task<CommandResult> ProposeAsync(
        Command command, WriteCost? known, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        // The replica refuses a whole batch. So refuse new data here, before it can share a batch with a delete.
        if ((space.IsMajorityFull || (space.IsFull && status.Current.Role is NodeRole.Leader))
            && SpaceUses.Of(command) is SpaceUse.Grows && !space.LeaderAdmits((SpaceUse.Grows, 0)))
        {
            Interlocked.Increment(ref metrics.ProposalsFailed);
            return Task.FromException<CommandResult>(new DiskFullException());
        }

        if (gate.AwaitsRestore)
        {
            return ProposeOnceRestoredAsync(command, timeline, timeout, cancel);
        }

        var estimate = gate.Estimate(command, known);
        var bytes = _window.CostOf(command, estimate?.WorkUnits ?? 0, Volatile.Read(ref metrics.ProposalsPending));
        return bytes > 0
            ? AdmitInWindowAsync(command, estimate, bytes, timeline, timeout, cancel)
            : AdmitAsync(command, estimate, timeline, timeout, cancel);
    }

    public void OnTurn(long tick) => _window.OnTurn(tick, status.Current);

    public void Stop(string reason)
    {
        _stopReason = reason;
        _window.Stop(reason);
    }

    /// <summary>
    /// Returns the name of a separate queue for a user's lease renewals, so that they do not wait behind that user's
    /// other writes. The name cannot collide with a user name, which never contains a line break.
    /// </summary>
    private static string RenewalQueueOf(string user) => user + '\n';

    /// <summary>Waits through a linearizable read, which the replica holds until the revision has jumped.</summary>
    private async Task<CommandResult> ProposeOnceRestoredAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var start = time.GetTimestamp();
        try
        {
            await queries.CatchUpAsync(timeout, cancel).ConfigureAwait(false);
        }
        catch (ReadTimeoutException)
        {
            throw new NoLeaderException();
        }

        return await ProposeAsync(command, known: null, timeline, timeout - time.GetElapsedTime(start), cancel)
            .ConfigureAwait(false);
    }

    private async Task<CommandResult> AdmitInWindowAsync(
        Command command, WriteCost? estimate, long bytes, ProposalTimeline? timeline, TimeSpan timeout,
        CancellationToken cancel)
    {
        var user = LogWindow.UserOf(command);
        var queue = command is LeaseRenew ? RenewalQueueOf(user) : user;
        var slot = _window.Enter(queue, bytes, deadlines.TickOf(timeout / 4 * 3));
        var lastIndex = 0UL;
        try
        {
            if (slot.MustWait)
            {
                var start = time.GetTimestamp();
                Interlocked.Increment(ref metrics.ProposalsPaced);
                OnWait?.Invoke(LoadResource.Log, user);
                await slot.Task.WaitAsync(cancel).ConfigureAwait(false);
                timeout -= time.GetElapsedTime(start);
                estimate = null; // Other writes have been applied meanwhile.
            }

            return await AdmitAsync(command, estimate, timeline, timeout, cancel).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OutcomeUnknownException or OperationCanceledException)
        {
            lastIndex = status.Current.LastLogIndex;
            throw;
        }
        finally
        {
            _window.Leave(slot, lastIndex);
        }
    }

    /// <summary>
    /// Submits the command at once if this node's current state allows it. Otherwise waits for the node to catch up and
    /// decides again, because a lagging node could refuse on the basis of outdated state, or underestimate the size of
    /// a range to delete.
    /// </summary>
    private Task<CommandResult> AdmitAsync(
        Command command, WriteCost? estimate, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        if (!CommandCost.ReturnsDeletedRange(command))
        {
            var cost = gate.CostOf(command, estimate);
            if (gate.Decide(command, cost, preview: null).Action is GateAction.Admit)
            {
                return SubmitAsync(command, cost, timeline, timeout, cancel);
            }
        }

        return AdmitOnceCurrentAsync(command, timeline, timeout, cancel);
    }

    private async Task<CommandResult> AdmitOnceCurrentAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var start = time.GetTimestamp();
        await queries.CatchUpAsync(timeout, cancel).ConfigureAwait(false);
        var cost = gate.CostOf(command);
        for (var hasWaited = false; _stopReason is null; hasWaited = true)
        {
            // If the command has a client session, always ask the applier to preview it against the current state. Only
            // the applier can detect that the command is a retry.
            var decision = command.Session is null ? gate.Decide(command, cost, null) : new(GateAction.Preview);
            if (decision.Action is GateAction.Preview)
            {
                var query = new ApplierQuery<CommandPreview>(_ => gate.Preview(command, cost), executor);
                var preview = await queries.AskApplierAsync(query, cancel).ConfigureAwait(false);
                decision = gate.Decide(command, cost, preview);
            }

            var left = timeout - time.GetElapsedTime(start);
            switch (decision.Action)
            {
                case GateAction.Admit:
                    return await SubmitAsync(command, cost, timeline, left, cancel).ConfigureAwait(false);
                case GateAction.AdmitRetry:
                    return await submitter.SubmitAsync(command, timeline, left, cancel).ConfigureAwait(false);
                case GateAction.Refuse:
                    options.Observer?.WriteRefused(decision.Refusal.Status);
                    return decision.Refusal;
                case GateAction.RefuseSession:
                    throw Overload(LoadResource.Retries, "the memory for cached results of retryable writes");
                case GateAction.Wait when !hasWaited:
                    OnWait?.Invoke(LoadResource.State, LogWindow.UserOf(command));
                    break;
            }

            if (left <= timeout / 4)
            {
                metrics.CountFailedProposal(deadlines.IsShort(timeout));
                throw Overload(LoadResource.State, "the memory for the state and results");
            }

            await SleepOneTick(cancel);
            cancel.ThrowIfCancellationRequested();
        }

        throw new NodeStoppedException(_stopReason);

        static OverloadedException Overload(LoadResource resource, string what) => new(what) { Resource = resource };
    }

    /// <summary>Waits for one tick or until cancellation, without throwing.</summary>
    private ConfiguredTaskAwaitable SleepOneTick(CancellationToken cancel)
    {
        var never = new TaskCompletionSource().Task;
        return never.WaitAsync(options.TickInterval, time, cancel)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task<CommandResult> SubmitAsync(
        Command command, in CommandCost cost, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var result = default(Task<CommandResult>);
        try
        {
            result = submitter.SubmitAsync(command, timeline, timeout, cancel);
            return result;
        }
        finally
        {
            if (ProposalGate.IsReserved(cost))
            {
                var outgrowsEntry = cost.TombstoneBytes > 0 || CommandCost.NeedsView(command);
                ReleaseAfter(result ?? Task.CompletedTask, ProposalGate.AccountOf(command, cost), cost, outgrowsEntry);
            }
        }
    }

    /// <param name="outgrowsEntry">
    /// Whether applying the command can use far more memory than the size of its log entry. If so, and the caller times
    /// out or cancels, the memory stays reserved until all entries that are in the log at that moment have been
    /// applied.
    /// </param>
    private void ReleaseAfter(Task end, string account, CommandCost cost, bool outgrowsEntry) => _ = end.ContinueWith(
        _ =>
        {
            if (end.IsCompletedSuccessfully || !outgrowsEntry)
            {
                gate.Release(account, cost);
                return;
            }

            _window.ReleaseOnceApplied(status.Current.LastLogIndex, () => gate.Release(account, cost));
        },
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
}
