using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Shares the log and the apply thread among users. Nothing overtakes an entry, so an expensive write is measured and
/// waits before it is proposed, where it delays nobody else.
/// </summary>
public sealed partial class KvorumNode
{
    /// <summary>Less work costs about as much as a put.</summary>
    private const int FreeUnits = 128;

    /// <summary>The part of each write that is not paced.</summary>
    private const int FreeBytes = 4 * 1024;

    private const int BytesPerUnit = 40;

    /// <summary>Half of all sessions. A user who holds more is charged for each new one.</summary>
    private const int FreeSessions = 50_000;

    private const int UnitsPerSession = 20;

    /// <summary>Work is paced for a lone user too, because a node does not see the readers of other nodes.</summary>
    private const int LoneUserFactor = 20;

    private static readonly TimeSpan ActiveWindow = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan WorkBurst = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan BytesBurst = TimeSpan.FromSeconds(10);

    private readonly RecentUsers _recentUsers;

    // Separate, so that a user's bulk load does not delay its own locks.
    private readonly WorkPace _workPace;
    private readonly WorkPace _bytesPace;

    /// <summary>
    /// Notes a request of a user, such as a read, so that the expensive writes of other users are paced. The node sees
    /// writes by itself.
    /// </summary>
    public void NoteActiveUser(string user) => _recentUsers.Add(user, _running?.Replica.Now ?? 0);

    internal bool HasActiveUserBesides(string user) => _recentUsers.HasOtherThan(user, _running?.Replica.Now ?? 0);

    private static bool KeepsValue(Command? command) => command is Txn txn
        ? txn.Then.Concat(txn.Else).Any(static step => KeepsValue(step.Put ?? (Command?)step.Txn))
        : command is Put { KeepsValue: true };

    /// <returns>Null if the command may go on at once.</returns>
    private Task<CommandResult>? TryPace(
        Command command, ProposalTimeline? timeline, TimeSpan timeout, CancellationToken cancel)
    {
        if (command.Identity is not { User: var name })
        {
            return null;
        }

        var isShared = _options.WaitsForRoom && HasActiveUserBesides(name);
        var isLarge = isShared && (WorkEstimate.BytesOf(command) > FreeBytes || KeepsValue(command));
        var paysForSession = isShared && command.Session is { Sequence: 1 }
            && _recovery.Machine.FindHolder(name)?.Sessions > FreeSessions;
        if (!(isLarge || paysForSession || WorkEstimate.IsNeeded(command))
            || _recovery.Machine.ClusterVersion < ClusterVersion.Quotas
            || _proposalGate.SenderOf(command) is not { IsRoot: false } user)
        {
            return null;
        }

        var max = Quotas.LimitsOf(name).WorkMax ?? UserQuota.WorkDefault;
        var rate = Math.Clamp(max, UserQuota.WorkDefault, int.MaxValue) * (isShared ? 1 : LoneUserFactor);
        var waitMax = TimeSpan.FromTicks(Math.Max(0, timeout.Ticks / 2));
        if (isShared && WorkEstimate.BytesOf(command) > FreeBytes && _bytesPace.WaitOf(name) > waitMax)
        {
            return RefuseTurnAsync("the log"); // Spares the estimate.
        }

        // A denied command reaches the log but does no work. Without a turn, it only matters whether one is free.
        var hasTurn = _workPace.WaitOf(name) <= waitMax;
        var work = user.Permits(command) ? EstimateWork(command, hasTurn ? max : FreeUnits) : default;
        var units = (work.Units < FreeUnits ? 0 : work.Units) + (paysForSession ? UnitsPerSession : 0);
        if (units > 0 && !hasTurn)
        {
            return RefuseTurnAsync("the apply thread");
        }

        var bytes = isLarge ? BytesOf(command, mayRun: work.StoredUnits <= max) - FreeBytes : 0;
        if (_bytesPace.TryCharge(name, bytes, rate * BytesPerUnit, waitMax) is not { } bytesWait)
        {
            return RefuseTurnAsync("the log");
        }

        if (_workPace.TryCharge(name, units, rate, waitMax) is not { } workWait)
        {
            return RefuseTurnAsync("the apply thread"); // A concurrent write took the turn.
        }

        var wait = bytesWait > workWait ? bytesWait : workWait;
        var excess = work.RepeatedUnits > max && _options.WaitsForRoom
            ? new QuotaExcess(QuotaResource.Work, name, work.Units, max)
            : null;
        return wait > TimeSpan.Zero || excess is not null
            ? ProposeInTurnAsync(command, wait, excess, timeline, timeout, cancel)
            : null;
    }

    private Task<CommandResult> RefuseTurnAsync(string resource)
    {
        Interlocked.Increment(ref Metrics.ProposalsPaced);
        return Task.FromException<CommandResult>(
            new OverloadedException($"this user's queue for {resource}, whose pace the quota 'work' can raise,"));
    }

    /// <summary>What a command adds to the log, or to the state if it writes stored values again.</summary>
    private long BytesOf(Command command, bool mayRun) =>
        Math.Max(WorkEstimate.BytesOf(command), mayRun && KeepsValue(command) ? CostOf(command).GrowthBytes : 0);

    private WorkEstimate EstimateWork(Command command, long max)
    {
        if (!WorkEstimate.IsNeeded(command))
        {
            return default;
        }

        _readable.ThrowIfLoading();
        using var view = _readable.TryOpenView();
        return view is null ? default : WorkEstimate.Of(command, view, Quotas, max);
    }

    /// <param name="excess">Refuses the command, unless it is a retry, which is owed its first result.</param>
    private async Task<CommandResult> ProposeInTurnAsync(
        Command command, TimeSpan wait, QuotaExcess? excess, ProposalTimeline? timeline, TimeSpan timeout,
        CancellationToken cancel)
    {
        var start = _time.GetTimestamp();
        Interlocked.Add(ref Metrics.ProposalsPaced, wait > TimeSpan.Zero ? 1 : 0);
        await Stopped.WaitAsync(wait, _time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancel.ThrowIfCancellationRequested();
        if (excess is not null)
        {
            // The first estimate may have seen a state that is gone.
            await ConfirmAsync(timeout - wait, cancel).ConfigureAwait(false);
            if (EstimateWork(command, excess.Limit).RepeatedUnits > excess.Limit && (command.Session is not { } stamp
                || !await AskApplierAsync(machine => machine.HasApplied(stamp), cancel).ConfigureAwait(false)))
            {
                return new CommandResult(CommandStatus.QuotaExceeded, Revision, Detail: excess);
            }
        }

        return await AdmitAsync(command, timeline, timeout - _time.GetElapsedTime(start), cancel).ConfigureAwait(false);
    }
}
