using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Decides whether a command is proposed, waits or is refused, and reserves memory for it and its response. A committed
/// entry must be applied, so this is the last place to refuse one. Thread-safe.
/// </summary>
internal sealed class ProposalGate(KvMachine machine, ReadableEngine readable, NodeOptions options)
{
    /// <summary>Smaller amounts are not reserved: the limits of the queues bound their sum.</summary>
    private const int ReservedBytesMin = 512;

    /// <summary>More than the rows of an ordinary transaction take beyond their keys and values.</summary>
    private const int OverheadBytesMax = 16 * 1024;

    /// <summary>Other nodes propose too, so each takes only a part of the room that it sees.</summary>
    private const int RoomDivisor = 4;

    private readonly Lock _lock = new();
    private readonly MemoryShares _memory = options.Memory;

    /// <summary>By <see cref="AccountOf"/>.</summary>
    private readonly SortedDictionary<string, long> _growthBytes = new(StringComparer.Ordinal);

    private long _responseBytes;
    private long _tombstoneBytes;
    private long _wantedBytes = long.MaxValue;

    /// <summary>A delete adds a tombstone for each key, which can double a state that is in memory.</summary>
    private bool CountsTombstones => !machine.Engine.KeepsRecords && Quota < _memory.DeletingStateBytes
        && HeldBytes > _memory.DeletingStateBytes / 2;

    private long Quota => options.QuotaOf(machine);

    private long HeldBytes => machine.Engine.BytesUsed + machine.LeaseBytes;

    private long TombstoneRoom => Math.Max(_memory.DeletingStateBytes - HeldBytes, KvLimits.CommandBytesMax);

    /// <summary>An engine in memory holds too much waste, until readers or maintenance free it.</summary>
    private bool AwaitsMemory => machine.Engine is { KeepsRecords: false, BytesUsed: var held } engine
        && held > _memory.At(machine.ClusterVersion).StateBytes
        && held > SharedMemory.WithWaste(engine.DataBytes);

    /// <summary>The newest revision's tombstones outlast any compaction, so only a write lets trimming go on.</summary>
    private bool IsTrimmingStuck => options.TrimsHistory(machine)
        && machine.Engine.CompactedRevision == machine.Engine.Revision
        && machine.BytesUsed - machine.Engine.HistoryBytes <= Quota;

    public static bool IsReserved(in CommandCost cost) =>
        Math.Max(cost.GrowthBytes + cost.TombstoneBytes, cost.ResponseBytes) >= ReservedBytesMin;

    /// <summary>
    /// Each user's growth in flight is bounded separately, so that a flood leaves room to others; the window bounds the
    /// sum. It does not see stored values that a command writes again, so such commands share one account.
    /// </summary>
    public static string AccountOf(Command command, in CommandCost cost) =>
        cost.GrowthBytes > (2L * WorkEstimate.BytesOf(command)) + OverheadBytesMax ? "\n" : LogWindow.UserOf(command);

    /// <summary>How long a command would occupy the apply thread, as far as the window needs to know.</summary>
    public long WorkOf(Command command)
    {
        var isMeasured = WorkEstimate.IsNeeded(command) && !readable.IsLoading && !IsDenied(command);
        using var view = isMeasured ? readable.TryOpenView() : null;
        return view is null ? 0 : WorkEstimate.Of(command, view, machine.Quotas, LogWindow.UnitsMeasured).Units;
    }

    public CommandCost CostOf(Command command)
    {
        var countsTombstones = command is DeleteRange or Txn && CountsTombstones;
        if (!countsTombstones && !CommandCost.NeedsView(command))
        {
            return CommandCost.Of(command, view: null);
        }

        if (IsDenied(command))
        {
            return default; // Applying refuses or replays it. A refusal by size would reveal what its compares find.
        }

        readable.ThrowIfLoading();
        using var view = readable.TryOpenView();
        return CommandCost.Of(command, view, countsTombstones);
    }

    /// <summary>The first rule that matches decides.</summary>
    public GateDecision Decide(Command command, in CommandCost cost, CommandPreview? preview) => preview switch
    {
        null when IsRefusalLikely(command, cost) || NeedsReserveForKeys(command, cost) => new(GateAction.Preview),
        { Refusal: { } refusal } => new(GateAction.Refuse, refusal),
        { IsRetry: true } => new(GateAction.AdmitRetry),
        _ when !HasSessionRoom(command, cost) => new(GateAction.RefuseSession),
        { TakesOthersReserve: true } => Refuse(CommandStatus.SpaceExceeded),
        _ when !cost.ResponseFits(_memory.ResponseBytes) => Refuse(CommandStatus.ResponseTooLarge),
        _ when cost.TombstoneBytes > TombstoneRoom => TrimOrRefuse(
            SharedMemory.WithoutWaste(_memory.DeletingStateBytes - cost.TombstoneBytes), CommandStatus.DeleteTooLarge),
        _ when cost.LeaseBytes > 0 && !HasLeaseRoom(command) =>
            Refuse(IsGrant(command) ? CommandStatus.TooManyLeases : CommandStatus.SpaceExceeded),
        _ => DecideOnGrowth(command, cost),
    };

    /// <summary>Applier's thread.</summary>
    public CommandPreview Preview(Command command, in CommandCost cost)
    {
        var user = SenderOf(command);
        var isNew = command.Session is not { } stamp || machine.IsNew(stamp);
        var isSenderValid = user is not null || !machine.Auth.IsEnabled || command.Identity is { IsTrusted: true };
        return new CommandPreview(
            Refusal: !isNew || !isSenderValid || !IsRefusalLikely(command, cost) ? null
                : IsDenied(command) ? new CommandResult(CommandStatus.PermissionDenied, machine.Revision)
                : machine.PreviewQuotas(command, user),
            IsRetry: command.Session is { } session && machine.HasApplied(session),
            NeedsReserveForKeys(command, cost) && user is { IsRoot: false } && UsesOthersLease(command, user.Name));
    }

    public void Release(string account, in CommandCost cost)
    {
        lock (_lock)
        {
            if (cost.GrowthBytes > 0 && (_growthBytes[account] -= cost.GrowthBytes) == 0)
            {
                _growthBytes.Remove(account);
            }

            _responseBytes -= cost.ResponseBytes;
            _tombstoneBytes -= cost.TombstoneBytes;
        }
    }

    /// <summary>The most data beside which the writes fit that have waited for a trim since the last call.</summary>
    public long TakeWantedBytes()
    {
        lock (_lock)
        {
            (var bytes, _wantedBytes) = (_wantedBytes, long.MaxValue);
            return bytes;
        }
    }

    private static bool IsGrant(Command command) => command is LeaseGrant || Put.HasTtl(command);

    private GateDecision DecideOnGrowth(Command command, in CommandCost cost)
    {
        var isLimited = options.EngineBytesMax < long.MaxValue && cost.GrowthBytes > 0;
        var room = isLimited ? Quota - machine.BytesUsed : long.MaxValue;
        var isFull = room < 0 && !IsTrimmingStuck;
        room = Math.Max(room, 0);

        // The last command may pass the quota, which raises the alarm, but not by rewriting many stored values.
        var growth = cost.GrowthBytes - (2L * options.Limits.CommandBytes);
        return isFull switch
        {
            // Soon either history is dropped or SpaceAlarm raises the alarm.
            true when !machine.Alarms.Any(alarm => alarm.Kind is AlarmKind.SpaceExceeded) => new(GateAction.Wait),

            // Applying refuses a session's first command too, and opens the session for the delete that may follow.
            true when command.Session is not { Sequence: 1 } => Refuse(CommandStatus.SpaceExceeded),
            _ when isLimited && AwaitsMemory => new(GateAction.Wait),
            _ when growth > room => TrimOrRefuse(Quota - growth, CommandStatus.SpaceExceeded),
            _ when IsReserved(cost) && !TryReserve(AccountOf(command, cost), cost, room) => new(GateAction.Wait),
            _ => new(GateAction.Admit),
        };
    }

    private GateDecision Refuse(CommandStatus status) => new(GateAction.Refuse, new(status, machine.Engine.Revision));

    /// <summary>Such a command stays out of the log if the applier confirms the refusal, and it is no retry.</summary>
    private bool IsRefusalLikely(Command command, in CommandCost cost) => IsNearQuota(command)
        || (command.Session is not null && IsReserved(cost) && machine.ClusterVersion >= ClusterVersion.Quotas
            && IsDenied(command) && SenderOf(command) is not null);

    private bool IsNearQuota(Command command) => machine.Quotas is { Count: > 0 } quotas
        && ((command is Put put && !quotas.HasRoomFor(put.Key.Span, put.Value.Length))
            || (command is LeaseGrant or Put { TtlSeconds: not 0 } && SenderOf(command) is { IsRoot: false } user
                && (machine.FindHolder(user.Name)?.Leases ?? 0) >= quotas.LimitsOf(user.Name).LeasesMax));

    private bool IsDenied(Command command) => command.Identity is { IsTrusted: false } caller
        && machine.Auth is { IsEnabled: true } auth && auth.FindUser(caller.User)?.Permits(command) != true;

    /// <summary>Null unless authentication is on and the command names a user with current credentials.</summary>
    private AuthUser? SenderOf(Command command) =>
        command.Identity is { IsTrusted: false } sender && machine.Auth is { IsEnabled: true } auth
        && auth.FindUser(sender.User) is { } user && user.CredentialRevision <= sender.Revision
            ? user
            : null;

    private bool HasSessionRoom(Command command, in CommandCost cost) => command.Session is null
        || machine.SessionBytes
            <= (cost.ResponseBytes >= ReservedBytesMin ? _memory.SessionPressureBytes : _memory.SessionBytes)
        || HasReserve(command, machine.SessionBytes, _memory.SessionBytes, static holder => holder.SessionBytes);

    private bool HasLeaseRoom(Command command) =>
        machine.LeaseBytes <= (IsGrant(command) ? _memory.LeaseGrantBytes : _memory.LeaseBytes)
        || HasReserve(command, machine.LeaseBytes, _memory.LeaseBytes, static holder => holder.LeaseBytes);

    /// <summary>Whether a command attaches keys to leases although their memory has reached its limit.</summary>
    private bool NeedsReserveForKeys(Command command, in CommandCost cost) =>
        cost.LeaseBytes > 0 && command is Put or Txn && machine.LeaseBytes > _memory.LeaseBytes;

    /// <summary>The keys of a lease are charged to its owner, so only the owner may take them from a reserve.</summary>
    private bool UsesOthersLease(Command? part, string user) => part is Txn txn
        ? txn.Then.Concat(txn.Else).Any(step => UsesOthersLease(step.Put ?? (Command?)step.Txn, user))
        : part is Put put && machine.FindLease(put.Lease, withKeys: false) is { } lease && lease.Owner != user;

    /// <summary>Whether the sender may use the reserve above a limit of memory.</summary>
    /// <remarks>
    /// Leases and sessions each have a lower limit too. One user's other requests can pass that, so there is only one
    /// reserve, above the higher limit. Requests in flight can overshoot it, so root is admitted while it holds little.
    /// </remarks>
    private bool HasReserve(Command command, long used, long limit, Func<Holder, long> held)
    {
        var user = SenderOf(command);
        var isRoot = user?.IsRoot ?? (command.Identity is { IsTrusted: true } && machine.Auth.IsEnabled);
        var own = machine.FindHolder(user?.Name ?? "") is { } holder ? held(holder) : 0;
        return machine.ClusterVersion >= ClusterVersion.Quotas && (user is not null || isRoot)
            && ((isRoot && own < limit / 16) || FairShare.Admits(Math.Max(used, limit + 1), limit, own, isRoot));
    }

    /// <summary>Asks the <see cref="HistoryTrimmer"/> to leave so much data, if only history is in the way.</summary>
    private GateDecision TrimOrRefuse(long dataBytes, CommandStatus refusal)
    {
        var engine = machine.Engine;
        var droppable = engine.CompactedRevision < engine.Revision ? engine.HistoryBytes : 0;
        if (!options.TrimsHistory(machine) || machine.BytesUsed - droppable > dataBytes)
        {
            return Refuse(refusal);
        }

        lock (_lock)
        {
            _wantedBytes = Math.Min(_wantedBytes, dataBytes);
            return new(GateAction.Wait);
        }
    }

    private bool TryReserve(string account, in CommandCost cost, long room)
    {
        // A follower that lags sees room that is gone, so what it has in flight is bounded in any case.
        var growthMax = room == long.MaxValue ? room : Math.Min(room / RoomDivisor, _memory.ProposalBytes / 2);
        lock (_lock)
        {
            var growthBytes = _growthBytes.GetValueOrDefault(account);
            if (growthBytes > growthMax || _responseBytes + cost.ResponseBytes > _memory.ResponseBytes
                || (cost.TombstoneBytes > 0 && _tombstoneBytes + cost.TombstoneBytes > TombstoneRoom))
            {
                return false;
            }

            if (cost.GrowthBytes + cost.TombstoneBytes > KvLimits.CommandBytesMax)
            {
                _wantedBytes = long.MaxValue; // It may have been this command's. Others that wait ask again.
            }

            if (cost.GrowthBytes > 0)
            {
                _growthBytes[account] = growthBytes + cost.GrowthBytes;
            }

            _responseBytes += cost.ResponseBytes;
            _tombstoneBytes += cost.TombstoneBytes;
            return true;
        }
    }
}
