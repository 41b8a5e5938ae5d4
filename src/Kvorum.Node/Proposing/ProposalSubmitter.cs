using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// The last step of a write on its caller's thread: queues the command for the replica, or relays a lease renewal to
/// the leader. Thread-safe.
/// </summary>
internal sealed class ProposalSubmitter(
    KvMachine machine, Proposals proposals, RenewalRelay relay, StatusPublisher status, Deadlines deadlines,
    TimeProvider time, IWorker replica)
{
    private bool CanRelay => machine.ClusterVersion >= ClusterVersion.Unattended;

    public Task<CommandResult> SubmitAsync(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        var pending = proposals.Submit(
            command, deadlines.TickOf(timeout), time.GetTimestamp(), MayRereadRows(command), timeline,
            deadlines.IsShort(timeout));
        if (command is LeaseRenew renewal && CanRelay && status.Current.Role is not NodeRole.Leader)
        {
            pending.IsRelayed = relay.TryAdd(renewal, pending, isProposed: true);
        }

        replica.Wake(Handoff.AfterCallers);
        return Cancellable.WaitAsync(pending, cancel);
    }

    /// <summary>Relays a renewal to the leader without proposing it here; null if it cannot be relayed.</summary>
    public Task<CommandResult>? TryRelay(LeaseRenew renewal, TimeSpan timeout, CancellationToken cancel)
    {
        if (!CanRelay)
        {
            return null;
        }

        var pending = new PendingProposal(deadlines.TickOf(timeout), time.GetTimestamp(), deadlines.IsShort(timeout));
        return relay.TryAdd(renewal, pending, isProposed: false) ? Cancellable.WaitAsync(pending, cancel) : null;
    }

    /// <summary>
    /// Whether the keys and values in a retried command's result may be read from the store again, when the client
    /// session did not cache them. A retry is not executed again, so it skips the usual permission check. This method
    /// therefore checks the sender's permissions.
    /// </summary>
    private bool MayRereadRows(Command command) =>
        command is not { Session: not null, Identity: { IsTrusted: false } sender } || !CommandCost.NeedsView(command)
        || machine.Auth.FindUser(sender.User)?.Permits(command) == true;
}
