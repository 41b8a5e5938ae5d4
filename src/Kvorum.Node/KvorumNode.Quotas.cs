using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Exposes quotas and holders, and keeps what a quota would refuse away from the log.</summary>
public sealed partial class KvorumNode
{
    public QuotaState Quotas => _recovery.Machine.Quotas;

    public IReadOnlyList<Holder> Holders => _recovery.Machine.Holders;

    public async Task<IReadOnlyList<long>> LeasesOfAsync(
        string user, int limit, TimeSpan timeout, CancellationToken cancel)
    {
        await ConfirmAsync(timeout, cancel).ConfigureAwait(false);
        return await AskApplierAsync(machine => machine.LeaseIdsOf(user, limit), cancel).ConfigureAwait(false);
    }

    /// <summary>Whether a quota is so full that only the applier can tell if a put or a grant fits.</summary>
    private bool IsNearQuota(Command command) => Quotas is { Count: > 0 } quotas && _options.WaitsForRoom
        && ((command is Put put && !quotas.HasRoomFor(put.Key.Span, put.Value.Length))
            || (command is LeaseGrant or Put { TtlSeconds: not 0 }
                && _proposalGate.SenderOf(command) is { IsRoot: false, Name: var user }
                && (_recovery.Machine.FindHolder(user)?.Leases ?? 0) >= quotas.LimitsOf(user).LeasesMax));

    /// <summary>Only the applier can tell whether such a command is a retry, which is owed its first result.</summary>
    private bool IsLargeAndDenied(Command command, in CommandCost cost) => command.Session is not null
        && ProposalGate.IsReserved(cost) && _options.WaitsForRoom
        && _recovery.Machine.ClusterVersion >= ClusterVersion.Quotas
        && _proposalGate.SenderOf(command)?.Permits(command) == false;

    /// <returns>Null unless a permission or a quota refuses the command.</returns>
    private CommandResult? PreviewRefusal(KvMachine machine, Command command)
    {
        var user = _proposalGate.SenderOf(command);
        var isPermitted = !machine.Auth.IsEnabled || command.Identity is { IsTrusted: true }
            || user?.Permits(command) == true;

        // A retry is owed the result of its first attempt.
        return command.Session is { } stamp && !machine.IsNew(stamp) ? null
            : isPermitted ? machine.PreviewQuotas(command, user)
            : user is null ? null
            : new CommandResult(CommandStatus.PermissionDenied, machine.Revision);
    }

    /// <summary>The keys of a lease are charged to its owner, so only the owner may take them from a reserve.</summary>
    private Task<bool> UsesOthersLeaseAsync(Command command, CancellationToken cancel)
    {
        return _proposalGate.SenderOf(command) is { IsRoot: false } user
            ? AskApplierAsync(machine => UsesOthers(machine, command, user.Name), cancel)
            : Task.FromResult(false);

        static bool UsesOthers(KvMachine machine, Command? part, string user) => part is Txn txn
            ? txn.Then.Concat(txn.Else).Any(step => UsesOthers(machine, step.Put ?? (Command?)step.Txn, user))
            : part is Put put && machine.FindLease(put.Lease, withKeys: false) is { } lease && lease.Owner != user;
    }
}
