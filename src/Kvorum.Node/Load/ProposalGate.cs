using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Decides whether this node has the memory for a command and its response. A committed entry must be applied, so this
/// is the last place to refuse one. Thread-safe.
/// </summary>
internal sealed class ProposalGate(KvMachine machine, NodeOptions options)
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
    public bool CountsTombstones => !machine.Engine.KeepsRecords && Quota < _memory.DeletingStateBytes
        && HeldBytes > _memory.DeletingStateBytes / 2;

    private long Quota => options.QuotaOf(machine);

    private long HeldBytes => machine.Engine.BytesUsed + machine.LeaseBytes;

    private long TombstoneRoom => Math.Max(_memory.DeletingStateBytes - HeldBytes, KvLimits.CommandBytesMax);

    private bool HasQuota => options is { EngineBytesMax: not long.MaxValue, WaitsForRoom: true };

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

    /// <summary>Null unless authentication is on and the command names a user with current credentials.</summary>
    public AuthUser? SenderOf(Command command) =>
        command.Identity is { IsTrusted: false } sender && machine.Auth is { IsEnabled: true } auth
        && auth.FindUser(sender.User) is { } user && user.CredentialRevision <= sender.Revision
            ? user
            : null;

    public bool HasSessionRoom(Command command, in CommandCost cost) => command.Session is null
        || machine.SessionBytes
            <= (cost.ResponseBytes >= ReservedBytesMin ? _memory.SessionPressureBytes : _memory.SessionBytes)
        || HasReserve(command, machine.SessionBytes, _memory.SessionBytes, static holder => holder.SessionBytes);

    /// <summary>Whether a command attaches keys to leases although their memory has reached its limit.</summary>
    public bool NeedsReserveForKeys(Command command, in CommandCost cost) =>
        cost.LeaseBytes > 0 && command is Put or Txn && machine.LeaseBytes > _memory.LeaseBytes;

    /// <returns>
    /// Ok: propose it, and <see cref="Release"/> it afterwards if <see cref="IsReserved"/>. Null: ask again soon. Else
    /// the reason to refuse it.
    /// </returns>
    public CommandStatus? TryAdmit(Command command, in CommandCost cost)
    {
        if (!cost.ResponseFits(_memory.ResponseBytes))
        {
            return CommandStatus.ResponseTooLarge;
        }

        if (cost.TombstoneBytes > TombstoneRoom)
        {
            var dataBytes = SharedMemory.WithoutWaste(_memory.DeletingStateBytes - cost.TombstoneBytes);
            return TryMakeRoom(dataBytes) ? null : CommandStatus.DeleteTooLarge;
        }

        var isGrant = cost.LeaseBytes > 0 && (command is LeaseGrant || Put.HasTtl(command));
        if (cost.LeaseBytes > 0 && machine.LeaseBytes > (isGrant ? _memory.LeaseGrantBytes : _memory.LeaseBytes)
            && !HasReserve(command, machine.LeaseBytes, _memory.LeaseBytes, static holder => holder.LeaseBytes))
        {
            return isGrant ? CommandStatus.TooManyLeases : CommandStatus.SpaceExceeded;
        }

        var room = HasQuota && cost.GrowthBytes > 0 ? Quota - machine.BytesUsed : long.MaxValue;
        if (room < 0 && IsTrimmingStuck)
        {
            room = 0;
        }
        else if (room < 0)
        {
            if (!machine.Alarms.Any(static alarm => alarm.Kind is AlarmKind.SpaceExceeded))
            {
                return null; // Soon either history is dropped or SpaceAlarm raises the alarm.
            }

            if (command.Session is not { Sequence: 1 })
            {
                return CommandStatus.SpaceExceeded;
            }

            room = 0; // Applying it refuses it too, and opens the session for the delete that may follow.
        }

        if (room < long.MaxValue && AwaitsMemory)
        {
            return null;
        }

        // The last command may pass the quota, which raises the alarm, but not by rewriting many stored values.
        var growth = cost.GrowthBytes - (2L * options.Limits.CommandBytes);
        if (growth > room)
        {
            return TryMakeRoom(Quota - growth) ? null : CommandStatus.SpaceExceeded;
        }

        return !IsReserved(cost) || TryReserve(AccountOf(command, cost), cost, room) ? CommandStatus.Ok : null;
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
    private bool TryMakeRoom(long dataBytes)
    {
        var engine = machine.Engine;
        var droppable = engine.CompactedRevision < engine.Revision ? engine.HistoryBytes : 0;
        if (!options.WaitsForRoom || !options.TrimsHistory(machine) || machine.BytesUsed - droppable > dataBytes)
        {
            return false;
        }

        lock (_lock)
        {
            _wantedBytes = Math.Min(_wantedBytes, dataBytes);
            return true;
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
