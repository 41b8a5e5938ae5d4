using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Decides whether a command is proposed, waits or is refused, and reserves memory for it and its response. A committed
/// entry must be applied, so this is the last place to refuse one. Thread-safe.
/// </summary>
internal sealed class ProposalGate(KvMachine machine, ReadableEngine readable, NodeOptions options, TrimRequest trim)
{
    /// <summary>
    /// Memory is reserved for a command only if it grows the store, or has a response, of at least this many bytes.
    /// Smaller commands need no reservation, because the proposal queue's limits already bound their total.
    /// </summary>
    private const int ReservedBytesMin = 512;

    /// <summary>
    /// An upper bound on the bytes that an ordinary transaction adds to the store in addition to its keys and values.
    /// </summary>
    private const int OverheadBytesMax = 16 * 1024;

    /// <summary>
    /// The writes in flight may grow the state by at most the free quota divided by this number, because other nodes
    /// propose writes at the same time.
    /// </summary>
    private const int SpaceDivisor = 4;

    /// <summary>
    /// The key in <c>_growthBytes</c> that is shared by all commands which rewrite stored values. The other keys are
    /// user names. No user name contains a line break, so this key cannot collide with one.
    /// </summary>
    private const string SharedAccount = "\n";

    private readonly Lock _lock = new();

    /// <summary>It stays as at the start, like the limit on results that the state machine applies.</summary>
    private readonly long _responseBytesMax = options.Memory.ResponseBytes;

    /// <summary>
    /// The bytes by which the writes in flight will grow the state, per account (see <see cref="AccountOf"/>).
    /// </summary>
    private readonly SortedDictionary<string, long> _growthBytes = new(StringComparer.Ordinal);

    private long _responseBytes;
    private long _tombstoneBytes;

    /// <summary>
    /// Whether a delete must be checked against the available memory. A delete adds one tombstone per key, which can
    /// double the size of an in-memory store.
    /// </summary>
    private bool CountsTombstones => !machine.Engine.KeepsRecords && Quota < Memory.DeletingStateBytes
        && HeldBytes > Memory.DeletingStateBytes / 2;

    private MemoryShares Memory => options.Memory;

    private long Quota => options.QuotaOf(machine);

    private long HeldBytes => machine.Engine.BytesUsed + machine.LeaseBytes;

    private long TombstoneSpace => Math.Max(Memory.DeletingStateBytes - HeldBytes, KvLimits.CommandBytesMax);

    /// <summary>
    /// Whether writes must wait because the in-memory engine is over its memory limit and much of that memory is
    /// garbage. Open readers or background maintenance have yet to release it.
    /// </summary>
    private bool AwaitsMemory => machine.Engine is { KeepsRecords: false, BytesUsed: var held } engine
        && held > Memory.At(machine.ClusterVersion).StateBytes
        && held > MemoryArbiter.WithWaste(engine.DataBytes);

    /// <inheritdoc cref="RevisionJump.IsPending"/>
    public bool AwaitsRestore => RevisionJump.IsPending(machine);

    /// <summary>
    /// Whether the store is over its quota only because of history that cannot be compacted yet. Compaction never
    /// removes the tombstones of the latest revision. One more write must therefore be admitted, to create a newer
    /// revision, before compaction can free that space.
    /// </summary>
    private bool IsTrimmingStuck => options.TrimsHistory(machine)
        && machine.Engine.CompactedRevision == machine.Engine.Revision
        && machine.BytesUsed - machine.Engine.HistoryBytes <= Quota;

    public static bool IsReserved(in CommandCost cost) =>
        Math.Max(cost.GrowthBytes + cost.TombstoneBytes, cost.ResponseBytes) >= ReservedBytesMin;

    /// <summary>
    /// Returns the key in <c>_growthBytes</c> under which a command's growth of the store is counted. Normally this is
    /// the user's name, so that a flood of writes from one user cannot starve the others; <see cref="LogWindow"/>
    /// limits the total over all users. However, <c>LogWindow</c> does not count the stored values that a command
    /// rewrites, so all such commands share the key <c>SharedAccount</c>.
    /// </summary>
    public static string AccountOf(Command command, in CommandCost cost) =>
        cost.GrowthBytes > (2L * WorkEstimate.BytesOf(command)) + OverheadBytesMax
            ? SharedAccount
            : LogWindow.UserOf(command);

    /// <summary>Estimates a command's cost, unless its caller has already done so.</summary>
    /// <returns>
    /// Null if the cost does not depend on the store, the sender lacks permission, or the store cannot be read now.
    /// <see cref="CostOf"/> handles these cases.
    /// </returns>
    public WriteCost? Estimate(Command command, WriteCost? known)
    {
        var needsView = WorkEstimate.IsNeeded(command) || CommandCost.NeedsView(command);
        if (!needsView || IsDenied(command))
        {
            return null;
        }

        using var view = known is null && !readable.IsLoading ? readable.TryOpenView() : null;
        return view is null ? known : Measure(command, view);
    }

    /// <summary>Estimates a command's cost from a new view, whoever sends it.</summary>
    public WriteCost Measure(Command command, IEngineView view)
    {
        // The work comes first, because it includes the tombstones that the view has skipped so far.
        var units = WorkEstimate.IsNeeded(command)
            ? WorkEstimate.Of(command, view, machine.Quotas, LogWindow.UnitsMeasured).Units
            : 0;
        return new WriteCost(units, CommandCost.Of(command, CommandCost.NeedsView(command) ? view : null));
    }

    /// <summary>
    /// Returns the memory that a command needs now. Counting tombstones scans the whole range, so it happens only here,
    /// after the log's window has paced the write.
    /// </summary>
    public CommandCost CostOf(Command command, WriteCost? estimate = null)
    {
        var countsTombstones = CountsTombstonesOf(command);
        if (!countsTombstones && estimate is not null)
        {
            return estimate.Memory;
        }

        if (!countsTombstones && !CommandCost.NeedsView(command))
        {
            return CommandCost.Of(command, view: null);
        }

        if (IsDenied(command))
        {
            // Report no cost for a command that lacks permission: the applier will deny it, or return the cached result
            // if it is a retry. Refusing it for its size would reveal the results of its comparisons.
            return default;
        }

        readable.ThrowIfLoading();
        using var view = readable.TryOpenView();
        return CommandCost.Of(command, view, countsTombstones);
    }

    /// <summary>Decides whether to admit, delay or refuse a command. The first matching rule wins.</summary>
    public GateDecision Decide(Command command, in CommandCost cost, CommandPreview? preview) => preview switch
    {
        null when IsRefusalLikely(command, cost) || NeedsReserveForKeys(command, cost) => new(GateAction.Preview),
        { Refusal: { } refusal } => new(GateAction.Refuse, refusal),
        { IsRetry: true } => new(GateAction.AdmitRetry),
        _ when !HasSessionSpace(command, cost) => new(GateAction.RefuseSession),
        { TakesOthersReserve: true } => Refuse(CommandStatus.SpaceExceeded),
        _ when !cost.ResponseFits(_responseBytesMax) => Refuse(CommandStatus.ResponseTooLarge),
        _ when cost.TombstoneBytes > TombstoneSpace => TrimOrRefuse(
            MemoryArbiter.WithoutWaste(Memory.DeletingStateBytes - cost.TombstoneBytes), CommandStatus.DeleteTooLarge),
        _ when cost.LeaseBytes > 0 && !HasLeaseSpace(command) =>
            Refuse(IsGrant(command) ? CommandStatus.TooManyLeases : CommandStatus.SpaceExceeded),
        _ => DecideOnGrowth(command, cost),
    };

    /// <summary>
    /// Checks a command, before it is proposed, against the sessions, permissions, quotas and leases in the state
    /// machine. Runs on the apply thread.
    /// </summary>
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
            if (cost.GrowthBytes > 0)
            {
                _growthBytes[account] -= cost.GrowthBytes;
                if (_growthBytes[account] == 0)
                {
                    _growthBytes.Remove(account);
                }
            }

            _responseBytes -= cost.ResponseBytes;
            _tombstoneBytes -= cost.TombstoneBytes;
        }
    }

    private static bool IsGrant(Command command) => command is LeaseGrant || Put.HasTtl(command);

    private bool CountsTombstonesOf(Command command) => command is DeleteRange or Txn && CountsTombstones;

    private GateDecision DecideOnGrowth(Command command, in CommandCost cost)
    {
        var isLimited = options.EngineBytesMax < long.MaxValue && cost.GrowthBytes > 0;
        var space = isLimited ? Quota - machine.BytesUsed : long.MaxValue;
        var isFull = space < 0 && !IsTrimmingStuck;
        space = Math.Max(space, 0);

        // One command is allowed to overshoot the quota, which raises the NOSPACE alarm. Limit the overshoot to twice
        // the maximum command size, because a command that rewrites stored values can grow the store by far more than
        // its own size.
        var growth = cost.GrowthBytes - (2L * options.Limits.CommandBytes);
        return isFull switch
        {
            // The quota is exceeded but no alarm is raised yet. Wait until history is dropped or the alarm is raised.
            true when !machine.Alarms.Any(alarm => alarm.Kind is AlarmKind.SpaceExceeded) => new(GateAction.Wait),

            // Refuse the write here, unless it is the first command of a client session. The state machine refuses that
            // command too, but opens the session while doing so. The client needs the session to delete keys.
            true when command.Session is not { Sequence: 1 } => Refuse(CommandStatus.SpaceExceeded),
            _ when isLimited && AwaitsMemory => new(GateAction.Wait),
            _ when growth > space => TrimOrRefuse(Quota - growth, CommandStatus.SpaceExceeded),
            _ when IsReserved(cost) && !TryReserve(AccountOf(command, cost), cost, space) => new(GateAction.Wait),
            _ => new(GateAction.Admit),
        };
    }

    private GateDecision Refuse(CommandStatus status) => new(GateAction.Refuse, new(status, machine.Engine.Revision));

    /// <summary>
    /// Whether a quota or a missing permission will probably cause the command to be refused. If the applier's preview
    /// confirms that and the command is not a retry, it is refused without being proposed.
    /// </summary>
    private bool IsRefusalLikely(Command command, in CommandCost cost) => IsNearQuota(command)
        || (command.Session is not null && IsReserved(cost) && machine.ClusterVersion >= ClusterVersion.Quotas
            && IsDenied(command) && SenderOf(command) is not null);

    private bool IsNearQuota(Command command) => machine.Quotas is { Count: > 0 } quotas
        && ((command is Put put && !quotas.HasRoomFor(put.Key.Span, put.Value.Length))
            || (command is LeaseGrant or Put { TtlSeconds: not 0 } && SenderOf(command) is { IsRoot: false } user
                && (machine.FindHolder(user.Name)?.Leases ?? 0) >= quotas.LimitsOf(user.Name).LeasesMax));

    private bool IsDenied(Command command) => command.Identity is { IsTrusted: false } caller
        && machine.Auth is { IsEnabled: true } auth && auth.FindUser(caller.User)?.Permits(command) != true;

    /// <summary>
    /// Returns the command's user; null unless authentication is on and the user's credentials are current.
    /// </summary>
    private AuthUser? SenderOf(Command command) =>
        command.Identity is { IsTrusted: false } sender && machine.Auth is { IsEnabled: true } auth
        && auth.FindUser(sender.User) is { } user && user.CredentialRevision <= sender.Revision
            ? user
            : null;

    private bool HasSessionSpace(Command command, in CommandCost cost) => command.Session is null
        || machine.SessionBytes
            <= (cost.ResponseBytes >= ReservedBytesMin ? Memory.SessionPressureBytes : Memory.SessionBytes)
        || HasReserve(command, machine.SessionBytes, Memory.SessionBytes, static holder => holder.SessionBytes);

    private bool HasLeaseSpace(Command command) =>
        machine.LeaseBytes <= (IsGrant(command) ? Memory.LeaseGrantBytes : Memory.LeaseBytes)
        || HasReserve(command, machine.LeaseBytes, Memory.LeaseBytes, static holder => holder.LeaseBytes);

    /// <summary>
    /// Whether a command attaches keys to a lease while the memory used by leases is already above its limit.
    /// </summary>
    private bool NeedsReserveForKeys(Command command, in CommandCost cost) =>
        cost.LeaseBytes > 0 && command is Put or Txn && machine.LeaseBytes > Memory.LeaseBytes;

    /// <summary>
    /// Whether the command attaches keys to another user's lease. The keys' memory is charged to the lease's owner, so
    /// only the owner may exceed the lease memory limit to attach them.
    /// </summary>
    private bool UsesOthersLease(Command? part, string user) => part is Txn txn
        ? txn.Then.Concat(txn.Else).Any(step => UsesOthersLease(step.Put ?? (Command?)step.Txn, user))
        : part is Put put && machine.FindLease(put.Lease, withKeys: false) is { } lease && lease.Owner != user;

    /// <summary>
    /// Whether the sender may exceed the memory limit for leases or sessions. A reserve above that limit is kept for
    /// users who currently use little of that memory.
    /// </summary>
    /// <remarks>
    /// Leases and sessions each also have a second, lower limit, which applies to new leases and to large results. The
    /// memory between the two limits cannot serve as a reserve, because a user's other requests can fill it. Requests
    /// in flight can exhaust even the reserve, so root is always admitted while it uses less than 1/16 of the limit.
    /// </remarks>
    private bool HasReserve(Command command, long used, long limit, Func<Holder, long> held)
    {
        var user = SenderOf(command);
        var isRoot = user?.IsRoot ?? (command.Identity is { IsTrusted: true } && machine.Auth.IsEnabled);
        var own = machine.FindHolder(user?.Name ?? "") is { } holder ? held(holder) : 0;
        return machine.ClusterVersion >= ClusterVersion.Quotas && (user is not null || isRoot)
            && ((isRoot && own < limit / 16) || FairShare.Admits(Math.Max(used, limit + 1), limit, own, isRoot));
    }

    /// <summary>
    /// Waits for the <see cref="HistoryTrimmer"/> to shrink the data to <paramref name="dataBytes"/>, or refuses if
    /// dropping history cannot achieve that.
    /// </summary>
    private GateDecision TrimOrRefuse(long dataBytes, CommandStatus refusal)
    {
        var engine = machine.Engine;
        var droppable = engine.CompactedRevision < engine.Revision ? engine.HistoryBytes : 0;
        if (!options.TrimsHistory(machine) || machine.BytesUsed - droppable > dataBytes)
        {
            return Refuse(refusal);
        }

        trim.Ask(dataBytes);
        return new(GateAction.Wait);
    }

    private bool TryReserve(string account, in CommandCost cost, long space)
    {
        // Limit the growth to a fraction of the free quota, and also to a fixed size, because a lagging follower
        // overestimates the free quota.
        var growthMax = space == long.MaxValue ? space : Math.Min(space / SpaceDivisor, Memory.ProposalBytes / 2);
        lock (_lock)
        {
            var growthBytes = _growthBytes.GetValueOrDefault(account);
            if (growthBytes > growthMax || _responseBytes + cost.ResponseBytes > _responseBytesMax
                || (cost.TombstoneBytes > 0 && _tombstoneBytes + cost.TombstoneBytes > TombstoneSpace))
            {
                return false;
            }

            if (cost.GrowthBytes + cost.TombstoneBytes > KvLimits.CommandBytesMax)
            {
                // This large command may have requested a compaction to make room for itself. It fits now, so cancel
                // the request. Other commands that are still waiting will request a compaction again.
                trim.Cancel();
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
