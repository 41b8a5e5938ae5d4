using System.Runtime.CompilerServices;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Kvorum.Server.Tracing;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Requests;

/// <summary>
/// A network request that the <see cref="RequestGate"/> has admitted. The API handlers (front ends) call the node
/// through this object. Each of its operations applies the caller's identity, memory reservation, timeout and
/// cancellation.
/// </summary>
internal partial class ClientRequest : IRequestDeadline, IDisposable
{
    /// <summary>
    /// The maximum number of attempts at a read. A read is repeated if its result has grown while it waited for memory.
    /// </summary>
    private const int TriesMax = 4;

    private readonly RequestGate _gate;
    private RequestTiming _timing;

    /// <param name="timeout">The client's timeout for the whole request. It can only shorten the server's.</param>
    public ClientRequest(RequestGate gate, HttpContext http, FrontEnd frontEnd, MemoryUse use, TimeSpan? timeout = null)
    {
        _gate = gate;
        Http = http;
        _timing = new RequestTiming(gate, timeout, isTimed: use is MemoryUse.Requests);
        var credentials = Credentials.Of(http, isGateway: frontEnd is FrontEnd.Json, gate.TrustsCertificates);
        Caller = new RequestAuthorizer(
            gate, this, credentials, frontEnd, http.Request.Method, http.Connection.RemoteIpAddress);
        Memory = new RequestMemory(gate.Budget, http, use, timeout);
    }

    public RequestAuthorizer Caller { get; }

    public Login Login => new(_gate, Caller, this);

    public RequestMemory Memory { get; }

    public RequestLimits Limits => _gate.Limits;

    public long TtlSecondsMin => _gate.TtlSecondsMin;

    public Migration? Migration => Node.Migration;

    public virtual CancellationToken Cancel => Http.RequestAborted;

    public TimeSpan Remaining => _timing.Remaining;

    /// <inheritdoc cref="RequestTiming.Elapsed"/>
    public TimeSpan Elapsed => _timing.Elapsed;

    /// <inheritdoc cref="RequestTiming.Duration"/>
    public TimeSpan Duration => _timing.Duration;

    /// <summary>Whether range reads skip the keys that the caller may not read, instead of failing.</summary>
    public bool IsListing { get; set; }

    /// <summary>Set by the front end once the request has ended without an error.</summary>
    public bool Succeeded { get; set; }

    /// <summary>Whether a command was applied, so that the request had an effect even if it fails afterwards.</summary>
    public bool IsApplied { get; private set; }

    /// <summary>Whether the request is served even while the node is withdrawn.</summary>
    public bool IgnoresWithdrawal { get; init; }

    protected HttpContext Http { get; }

    private INode Node => IgnoresWithdrawal ? _gate.InspectedNode : _gate.RunningNode;

    public static ClientRequest Of(HttpContext http) => http.Features.GetRequiredFeature<ClientRequest>();

    public virtual Task BeforeAskingLeaderAsync() => Task.CompletedTask;

    public virtual void Dispose()
    {
        Caller.Dispose();
        Leave();
        Caller.Audit?.End(Succeeded);
        _timing.End(Caller, Succeeded);
    }

    /// <param name="copies">The memory to reserve for the returned rows, as a multiple of their size.</param>
    public async Task<CommandResult> ProposeAsync(Command command, int copies = 1)
    {
        // Check the key permissions before proposing. Two kinds of command are checked only later, by the state
        // machine. One is a command with a client session, because a retry must get its recorded result even if the
        // permission has been revoked since. The other is a small put, which is cheap to write to the log.
        var need = new AccessRequirement(Access.User, command);
        var isScreened = command is { Session: null } and not Put { ReturnPrevious: false, Value.Length: <= 1_024 };
        await Caller.RequireAsync(isScreened ? need : new AccessRequirement(Access.User)).ConfigureAwait(false);
        WriteCost? cost = null;
        if (command.Session is null || await Caller.CheckAsync(need).ConfigureAwait(false) is Refusal.None)
        {
            // Reserve memory only for a permitted caller, because the reservation's size could reveal the outcome of
            // the transaction's compares.
            cost = Estimate(command, static (node, write, view) => node.Estimate(write, view));
            var reserving = ReserveResponseAsync(command, cost?.Memory.ResponseBytes ?? 0, copies);
            cost = reserving.IsCompleted ? cost : null; // The store changes while the request waits.
            await reserving.ConfigureAwait(false);
        }

        var identity = Caller.Principal?.Identity;
        var audit = Caller.Audit;
        var auditBytes = audit?.Reserve(command) ?? 0;
        CommandResult result;
        try
        {
            result = await _gate.LostWrites.TrackAsync(command, WriteSpans.ProposeAsync(
                Node, identity is null ? command : command with { Identity = identity },
                _timing.EnterNode(KeyOf(command)), Cancel, _timing.StartTimeline(), cost)).ConfigureAwait(false);
        }
        catch (Exception e) when (audit is not null && auditBytes > 0)
        {
            var outcome = e is KvorumException { IsSafeToRetry: true } or ArgumentException ? "error" : "unknown";
            await audit.RecordAsync(outcome, need, auditBytes).ConfigureAwait(false);
            throw;
        }

        if (result.Status is CommandStatus.UserEmpty or CommandStatus.PermissionDenied or CommandStatus.AuthRevisionOld)
        {
            audit?.Release(auditBytes);
        }

        switch (result.Status)
        {
            case CommandStatus.UserEmpty when identity is null && Caller.Auth.IsEnabled:
                return await ProposeAsync(command, copies).ConfigureAwait(false); // Authentication was just enabled.
            case CommandStatus.UserEmpty: throw Caller.Refuse(Refusal.NoCredentials, need);
            case CommandStatus.PermissionDenied: throw Caller.Refuse(Refusal.PermissionDenied, need);
            case CommandStatus.AuthRevisionOld: throw Caller.Refuse(Refusal.CredentialsChanged, need);
            default: break;
        }

        if (audit is not null && auditBytes > 0)
        {
            await audit.RecordAsync(result, need, auditBytes).ConfigureAwait(false);
        }

        _timing.LeaveNode(Memory.HoldsResponse);
        if (result.Detail is QuotaExcess excess)
        {
            throw new QuotaExceededException(excess);
        }

        if (result.Status is CommandStatus.TooManyLeases
            || (result.Status is CommandStatus.SpaceExceeded && _gate.Status.Alarms.Count == 0))
        {
            var resource = result.Status is CommandStatus.TooManyLeases ? LoadResource.Leases : LoadResource.State;
            _gate.Shortages.CountRefusal(resource, Tenant.Name); // Refusals during an alarm are not counted here.
        }

        IsApplied = true;
        Memory.MustRespond = true;
        return result;
    }

    /// <summary>
    /// Proposes a transaction that undoes a write of this request. Used when the client has stopped waiting or has lost
    /// its permission.
    /// </summary>
    /// <remarks>
    /// Does nothing while this node is unhealthy and refuses requests. The undo could then be delayed, and be applied
    /// after the client has retried the write on another member.
    /// </remarks>
    public async Task CleanUpAsync(Txn command)
    {
        if (_gate.Status.IsRefusing)
        {
            return;
        }

        Caller.Audit?.RecordCleanUp(command);
        await _gate.ForServer().ProposeAsync(command, _gate.Timeout, CancellationToken.None).ConfigureAwait(false);
    }

    public async Task<CommandResult> ReadAsync(Txn txn, Consistency consistency, int copies = 1)
    {
        await Caller.CatchUpAfterStartAsync(consistency).ConfigureAwait(false);
        await Caller.RequireAsync(new AccessRequirement(Access.User, txn)).ConfigureAwait(false);
        var rowBytes = Estimate(txn, static (_, read, view) => CommandCost.Of(read, view).ResponseBytes);
        await ReserveResponseAsync(txn, rowBytes, copies).ConfigureAwait(false);
        var result = await Node.ReadAsync(txn, consistency, _timing.EnterNode(KeyOf(txn)), Cancel)
            .ConfigureAwait(false);
        _gate.Metrics.Operations.CountIfTxn(result);
        _timing.LeaveNode(Memory.HoldsResponse);
        await Caller.RequireAsync(new AccessRequirement(Access.User, txn)).ConfigureAwait(false);
        return result;
    }

    /// <summary>
    /// Reads a range, reserving memory row by row. If the result does not fit, it is measured, and the read is repeated
    /// once that much memory is free.
    /// </summary>
    /// <exception cref="OverloadedException">The memory did not become free in time.</exception>
    public async Task<RangeResult> ReadAsync(RangeQuery query, Consistency consistency, int copies = 1)
    {
        var reservation = Memory.Response;
        var missingBytes = 0L;
        query = query with
        {
            TryReserve = (rows, rowBytes) =>
            {
                var bytes = (rowBytes * copies) + ((long)rows * MemoryCosts.RowBytes);
                missingBytes = missingBytes == 0 && reservation.TryGrow(bytes) ? 0 : bytes;
                return missingBytes == 0;
            },
        };
        for (var tries = 1; ; tries++)
        {
            // A local read never waits, so it needs no cancellation token. Not accessing the token saves an allocation,
            // because Kestrel creates it on first use.
            var cancel = consistency is Consistency.Local ? CancellationToken.None : Cancel;
            var result = await ReadPermittedAsync(query, consistency, _timing.EnterNode(query.Key), cancel)
                .ConfigureAwait(false);
            if (missingBytes == 0)
            {
                _gate.Metrics.Operations.CountRange();
                _timing.LeaveNode(Memory.HoldsResponse);
                return result;
            }

            if (tries == TriesMax)
            {
                throw reservation.Refuse(missingBytes);
            }

            await reservation.GrowAsync(missingBytes, MemoryCosts.WaiterBytes, Cancel).ConfigureAwait(false);
            missingBytes = 0;
            consistency = Consistency.Local; // The first attempt has already confirmed that this node is up to date.
        }
    }

    /// <summary>
    /// Checks that the caller may read a range, and opens a view of the store. Used by API handlers that read the range
    /// incrementally.
    /// </summary>
    public async ValueTask<IEngineView> OpenViewAsync(RangeQuery query, Consistency consistency)
    {
        var need = AccessRequirement.Read(query.Key, query.RangeEnd);
        await Caller.CatchUpAfterStartAsync(consistency).ConfigureAwait(false);
        await Caller.RequireAsync(need).ConfigureAwait(false);
        // Do a dummy read that returns no keys, only to wait until this node meets the requested consistency level.
        var probe = new RangeQuery(query.Key, default) { AtRevision = long.MaxValue };
        await Node.ReadAsync(probe, consistency, _timing.EnterNode(query.Key), Cancel).ConfigureAwait(false);
        var view = Node.OpenView();
        try
        {
            await Caller.RequireAsync(need).ConfigureAwait(false);
            return view;
        }
        catch
        {
            view.Dispose();
            throw;
        }
    }

    /// <summary>Opens another view, to continue a read that <see cref="OpenViewAsync"/> has authorized.</summary>
    /// <exception cref="OverloadedException">A snapshot is being loaded.</exception>
    public IEngineView OpenView()
    {
        // Start a local read first, because it throws at once while a snapshot is being loaded. Opening a view would
        // block this thread until the load ends.
        _ = Node.ReadAsync(RequestGate.AnyKey, Consistency.Local, _gate.Timeout, Cancel);
        return Node.OpenView();
    }

    /// <summary>
    /// Reserves memory for a response that the API handler builds by reading directly from a view of the store.
    /// </summary>
    /// <exception cref="OverloadedException">The memory did not become free in time.</exception>
    public ValueTask ReserveResultAsync(long bytes)
    {
        _timing.LeaveNode(bytes > MemoryCosts.IncludedBytes);
        return Memory.Response.GrowAsync(bytes, MemoryCosts.WaiterBytes, Cancel);
    }

    /// <summary>Performs one step of a larger read. It reserves no memory, so the query must limit its rows.</summary>
    public Task<RangeResult> ReadStepAsync(RangeQuery query, Consistency consistency) =>
        ReadPermittedAsync(query, consistency, _gate.Timeout, Cancel).AsTask();

    /// <inheritdoc cref="RequestGate.CatchUpAsync"/>
    /// <exception cref="CallerRefusedException">
    /// After catching up, the node finds that the caller is not authorized.
    /// </exception>
    public async Task CatchUpAsync(Consistency consistency = Consistency.Linearizable)
    {
        if (consistency is not Consistency.Local)
        {
            RefuseIfWithdrawn();
            await _gate.CatchUpAsync(consistency, this).ConfigureAwait(false);
            await Caller.RecheckRuleAsync().ConfigureAwait(false);
        }
    }

    /// <exception cref="WithdrawnException">The node serves no data.</exception>
    public void RefuseIfWithdrawn()
    {
        if (!IgnoresWithdrawal && _gate.DataRefusal is { } refusal)
        {
            throw refusal;
        }
    }

    /// <summary>
    /// Waits briefly for this node to catch up with the leader, so that the response to a membership change can include
    /// that change.
    /// </summary>
    public Task TryCatchUpAsync() => _gate.TryCatchUpAsync(this);

    /// <summary>
    /// Creates a watcher without checking permissions. The API handler must check them before this call, and again
    /// after each batch of events.
    /// </summary>
    public Watcher Watch(WatchOptions options, Action<Watcher> onReady) => Node.Watch(options, onReady);

    public KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision) => Node.ReadBefore(key, revision);

    public async Task<LeaseStatus?> FindLeaseAsync(long id, bool withKeys)
    {
        var lease = await Node.FindLeaseAsync(id, withKeys, Remaining, Cancel).ConfigureAwait(false);
        await Caller.RequireAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
        return lease?.Keys.FirstOrDefault(key => !Caller.MayRead(key, default)) is { } hidden
            ? throw Caller.Refuse(Refusal.PermissionDenied, AccessRequirement.Read(hidden, default))
            : lease;
    }

    /// <param name="responseBytes">
    /// The memory to reserve before listing. The reservation also limits how many listings can occupy the apply thread.
    /// </param>
    public async Task<IReadOnlyList<long>> LeasesAsync(long responseBytes)
    {
        await Memory.Response.GrowAsync(responseBytes, MemoryCosts.WaiterBytes, Cancel).ConfigureAwait(false);

        // Do not cancel: the apply thread does the work even if the client disconnects, so the memory must stay
        // reserved until it is done.
        var ids = await Node.LeasesAsync(Remaining, CancellationToken.None).ConfigureAwait(false);
        await Caller.RequireAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
        var isPermitted = !Caller.Auth.IsEnabled || (Caller.User is { } user
            && await Node.AreLeasedKeysReadableAsync(user, CancellationToken.None).ConfigureAwait(false));
        return isPermitted ? ids : throw Caller.Refuse(Refusal.PermissionDenied);
    }

    public async Task<IReadOnlyList<long>> LeasesOfAsync(string user, int limit)
    {
        var ids = await Node.LeasesOfAsync(user, limit, Remaining, Cancel).ConfigureAwait(false);
        await Caller.RecheckRuleAsync().ConfigureAwait(false);
        return ids;
    }

    /// <summary>Returns the owner of each lease in this node's applied state; null where it is unknown.</summary>
    public async Task<string?[]> LeaseOwnersAsync(long[] ids)
    {
        var owners = await _gate.LocalNode.LeaseOwnersAsync(ids, Cancel).ConfigureAwait(false);
        await Caller.RecheckRuleAsync().ConfigureAwait(false);
        return owners;
    }

    public async Task<IReadOnlyList<Alarm>> AlarmsAsync()
    {
        var alarms = await Node.AlarmsAsync(Remaining, Cancel).ConfigureAwait(false);
        await Caller.RecheckRuleAsync().ConfigureAwait(false);
        return alarms;
    }

    public async Task<HashResult> HashAsync(long revision)
    {
        await Caller.CatchUpAfterStartAsync().ConfigureAwait(false);
        var hash = await _gate.InspectedNode.HashAsync(new HashQuery(revision), Cancel).ConfigureAwait(false);
        await Caller.RecheckRuleAsync().ConfigureAwait(false);
        return hash;
    }

    /// <param name="consistency">Unless it is local, the capture holds every write acknowledged before.</param>
    public async Task<NodeCapture> CaptureAsync(Consistency consistency)
    {
        await Caller.CatchUpAfterStartAsync(consistency).ConfigureAwait(false);
        if (consistency is not Consistency.Local)
        {
            // Leave a quarter of the time, so that a refusal reaches the client before its own deadline.
            RefuseIfWithdrawn();
            await _gate.ConfirmCurrentAsync(Remaining * 3 / 4, Cancel).ConfigureAwait(false);
        }

        var isRescue = consistency is Consistency.Local && _gate.Withdrawal is Withdrawal.Diverged;
        var capture = await (isRescue ? _gate.InspectedNode : Node).CaptureAsync(Cancel).ConfigureAwait(false);
        try
        {
            // Fail if the authentication state may be out of date. Catching up would not help, because the snapshot has
            // already been captured, and a cluster restored from it might have authentication disabled.
            var refusal = Caller.IsAuthKnown
                ? Caller.Check(new AccessRequirement(Access.Root))
                : throw new AuthUnknownException();
            return refusal is Refusal.None ? capture : throw Caller.Refuse(refusal);
        }
        catch
        {
            capture.Dispose();
            throw;
        }
    }

    public async Task<MemberChangePlan> ChangeMembersAsync(MemberChange change, bool isDryRun)
    {
        Caller.Audit?.Target ??= (NameOf(change.Node) ?? change.New?.Name) + (isDryRun ? " (dry run)" : "");
        await Caller.ConfirmRuleAsync().ConfigureAwait(false);
        if (!isDryRun)
        {
            Caller.Audit?.ReserveAdministration();
        }

        return await Node.ChangeMembersAsync(change, isDryRun, Remaining, Cancel).ConfigureAwait(false);
    }

    public async Task TransferLeadershipAsync(ulong? to)
    {
        Caller.Audit?.Target = NameOf(to);
        await Caller.ConfirmRuleAsync().ConfigureAwait(false);
        Caller.Audit?.ReserveAdministration();
        await Node.TransferLeadershipAsync(to, Remaining, Cancel).ConfigureAwait(false);
    }

    public async Task FinalizeUpgradeAsync()
    {
        await Caller.ConfirmRuleAsync().ConfigureAwait(false);
        Caller.Audit?.ReserveAdministration();
        await Node.FinalizeUpgradeAsync(Remaining, Cancel).ConfigureAwait(false);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<RangeResult> ReadPermittedAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancel)
    {
        var need = AccessRequirement.Read(query.Key, query.RangeEnd);
        await Caller.CatchUpAfterStartAsync(consistency).ConfigureAwait(false);
        if (IsListing && !query.RangeEnd.IsEmpty && Caller.Check(need) is Refusal.PermissionDenied)
        {
            return await ListReadableAsync(query, consistency).ConfigureAwait(false);
        }

        var checkedIn = Caller.Auth;
        await Caller.RequireAsync(need).ConfigureAwait(false);
        var result = await Node.ReadAsync(query, consistency, timeout, cancel).ConfigureAwait(false);
        if (!Caller.IsAuthKnown || Caller.Auth != checkedIn)
        {
            await Caller.RequireAsync(need).ConfigureAwait(false);
        }

        return result;
    }

    private async Task<RangeResult> ListReadableAsync(RangeQuery query, Consistency consistency)
    {
        await CatchUpAsync(consistency).ConfigureAwait(false);
        await Caller.RequireAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
        var readable = query with { Within = Caller.Auth.IsEnabled ? Caller.User?.Readable ?? [] : null };
        var result = await Node.ReadAsync(readable, Consistency.Local, Remaining, Cancel).ConfigureAwait(false);
        await Caller.RequireAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
        return result.Rows.All(row => Caller.MayRead(row.Key, default))
            ? result
            : throw Caller.Refuse(Refusal.PermissionDenied, AccessRequirement.Read(query.Key, query.RangeEnd));
    }

    /// <summary>
    /// Reserves memory for a command's response. This precedes the proposal, because a write cannot be rejected
    /// afterwards.
    /// </summary>
    /// <param name="rowBytes">The estimated size of the response's rows.</param>
    /// <exception cref="OverloadedException">The memory did not become free in time.</exception>
    private ValueTask ReserveResponseAsync(Command command, long rowBytes, int copies)
    {
        var bytes = (long)LogWindow.OperationsOf(command as Txn) * MemoryCosts.OperationBytes;
        var waitingBytes = bytes + MemoryCosts.WaiterBytes;

        // Cap the estimate, so that an oversized result is not rejected here. The node rejects it later, with a message
        // that explains how to request less data.
        bytes += rowBytes == 0 ? 0 : copies * Math.Min(rowBytes, Memory.Budget.ReservationBytesMax / 2);

        // Cap the reservation for a command that has a client session, so that it is never rejected here as too large.
        // The command may be a retry whose result the node has already recorded.
        bytes = command.Session is null ? bytes : Math.Min(bytes, Memory.Budget.ReservationBytesMax);
        return bytes <= MemoryCosts.IncludedBytes ? default : Memory.Response.GrowAsync(bytes, waitingBytes, Cancel);
    }

    /// <summary>Runs an estimate on a new view of the store, if the command may return or rewrite rows.</summary>
    private T? Estimate<T>(Command command, Func<INode, Command, IEngineView, T> estimate)
    {
        try
        {
            using var view = CommandCost.NeedsView(command) ? Node.OpenView() : null;
            return view is null ? default : estimate(Node, command, view);
        }
        catch (KvorumException)
        {
            return default; // The store cannot be read now. The request itself will wait, or report the error.
        }
    }

    private string? NameOf(ulong? node) => _gate.Status.Members.Where(member => member.Node == node)
        .Select(member => member.Address is { Name.Length: > 0 } known ? known.Name : $"{node:x}").FirstOrDefault();

    private static ReadOnlyMemory<byte> KeyOf(Command? command) => command switch
    {
        Put put => put.Key,
        DeleteRange delete => delete.Key,
        Append append => append.Key,
        Txn { Compares: [var compare, ..] } => compare.Key,
        Txn { Then: [var first, ..] } => first.Range?.Key ?? KeyOf(first.Put ?? (Command?)first.DeleteRange),
        _ => default,
    };
}
