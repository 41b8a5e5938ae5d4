namespace Kvorum.Server.Grpc;

/// <summary>
/// Sends gRPC clients on to another member while this node has a <see cref="Detachment"/>, or is warming up. A call
/// is refused before it has any effect, with a status after which its client tries the next endpoint. Thread-safe.
/// </summary>
internal sealed class Referral(ServerContext context)
{
    /// <summary>etcd's Go client gives up a unary call after this many attempts (client/v3/options.go).</summary>
    private const int GoAttemptsMax = 100;

    /// <summary>If each of those attempts waits for 1/25 of the time that is left, they use 98% of it.</summary>
    private const int DeadlineShares = 25;

    /// <summary>Up to a deadline of this many election timeouts, no wait needs to exceed one of them.</summary>
    private const int UsualDeadlineTimeoutsMax = 60;

    /// <summary>The wait of all other calls, which only keeps clients from retrying in a tight loop.</summary>
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long a call stays open at least after the GOAWAY that it has caused. The client should know of it by then,
    /// so that its next attempt uses a new connection. grpc-go repeats a call that crosses a GOAWAY only once.
    /// </summary>
    private static readonly TimeSpan GoAwayTime = TimeSpan.FromMilliseconds(50);

    private readonly ReferredConnections _connections = new(context.Gate.DetachedAfter, context.Time);

    private RequestGate Gate => context.Gate;

    private bool CannotServe => Gate.IsOverdue || Gate.Detachment is not Detachment.None;

    /// <summary>
    /// Returns how long one attempt of etcd's Go client waits for a leader. The cluster may only be starting, so the
    /// client's attempts together must last until its deadline, and at least for the request timeout.
    /// </summary>
    /// <param name="isRepeatable">Whether the client would also repeat the call after a timeout in the node.</param>
    public static TimeSpan WaitOf(TimeSpan? deadline, bool isRepeatable, ServerOptions options)
    {
        var left = deadline ?? (isRepeatable ? TimeSpan.MaxValue : TimeSpan.Zero);
        var longest = left > UsualDeadlineTimeoutsMax * options.ElectionTimeout
            ? options.RequestTimeout
            : options.ElectionTimeout;
        var shortest = deadline is null ? options.RequestTimeout / GoAttemptsMax : TimeSpan.Zero;
        return new(Math.Max(shortest.Ticks, Math.Min(left.Ticks / DeadlineShares, longest.Ticks)));
    }

    /// <summary>
    /// Returns how much of its deadline a call keeps when it waits for a warm node. It is little, because the node
    /// will probably serve the call, and some clients make only one attempt. It is not less than a short wait, because
    /// a retry has only that rest as its deadline, and may reach this node again.
    /// </summary>
    public static TimeSpan ReserveOf(TimeSpan deadline) => deadline / 10 > ShortWait ? deadline / 10 : ShortWait;

    /// <summary>Checks a new call, before its caller is authorized and its request is read.</summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task CheckAsync(GrpcMethod method, GrpcCall call) =>
        Gate.Detachment is not Detachment.None and var detachment && IsReferred(method, call, detachment)
            ? WaitOrReferAsync(method, call)
            : Task.CompletedTask;

    /// <summary>Checks a call again, once its request has shown that it needs a leader.</summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task CheckLeaderAsync(GrpcMethod method, GrpcCall call) =>
        CannotServe ? WaitForLeaderAndWarmUpAsync(method, call) : WaitForWarmUpAsync(method, call);

    /// <summary>
    /// Holds a unary call of etcd's Go client until the node is warm. In the node it could only time out, and that
    /// client retries no such write. Streams pass, so a node that replays its log keeps its watches and renewals.
    /// </summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task WaitForWarmUpAsync(GrpcMethod method, GrpcCall call)
    {
        if (!Gate.IsWarmingUp || Gate.Status.IsRefusing || Gate.Detachment is not Detachment.None || method.IsStreaming
            || !call.IsGoClient || !Retries(call))
        {
            return Task.CompletedTask;
        }

        return WaitOrReferAsync(call, WarmUpWaitOf(call), () => Gate.IsWarmingUp);
    }

    /// <summary>Asks the client for a new connection, if this node cannot serve and that is due.</summary>
    public Task CloseIfDueAsync(GrpcCall call) =>
        CannotServe && !(call.ClientTimeLeft < 2 * GoAwayTime) && _connections.TryClose(call.Memory.Connection)
            ? Task.Delay(GoAwayTime, context.Time)
            : Task.CompletedTask;

    /// <summary>
    /// Turns a denial beside a rival cluster into a referral, because the credentials may be valid in that cluster.
    /// </summary>
    public Exception Explain(Exception failure, GrpcMethod method) =>
        failure is CallerRefusedException { Refusal: Refusal.WrongPassword } && method.Name is "Authenticate"
        && Gate.Detachment is Detachment.BesideRival
            ? new ReferredException(Detachment.BesideRival)
            : failure;

    /// <summary>Whether the client is known to retry, and has not asked to fail for lack of a leader.</summary>
    private static bool Retries(GrpcCall call) =>
        call.IsKvorumClient || (call.IsGoClient && (!call.RequiresLeader || call.HasLeader));

    /// <summary>Besides Range, the calls that need a leader and that etcd's Go client repeats (retry.go).</summary>
    private static bool IsRepeatable(GrpcMethod method) => method.Name is "LeaseGrant" or "LeaseRevoke"
        or "LeaseTimeToLive" or "LeaseLeases" or "MemberList" or "Alarm" or "UserGet" or "UserList" or "RoleGet"
        or "RoleList";

    private bool IsReferred(GrpcMethod method, GrpcCall call, Detachment detachment)
    {
        var servesLocalReads = Gate is { IsBlank: false, IsOutdated: false, IsAuthKnown: true };
        var countsWatches = call.IsGoClient || (call.IsKvorumClient && Gate.Status.HasHadLeader);

        // A client that hears "authentication is not enabled" would call a rival cluster without a token too.
        var servesLogins = Gate.LoggedAuth is { IsEnabled: true }
            ? detachment is not Detachment.Paused
            : detachment is Detachment.NoLeaderSinceStart && Gate.IsAuthKnown;
        return method.Name switch
        {
            _ when method.IsForOperators => false,
            "Authenticate" when servesLogins => false,
            _ when detachment is not Detachment.NoLeaderSinceStart => true,
            "Range" or "RangeStream" or "Txn" when servesLocalReads => false,
            "Watch" when countsWatches && (servesLocalReads || call.RequiresLeader) =>
                _connections.CountWatch(call.Memory.Connection),
            _ => Retries(call),
        };
    }

    private async Task WaitForLeaderAndWarmUpAsync(GrpcMethod method, GrpcCall call)
    {
        // A client that is never sent on may give the call up before it fails here, so its connection closes now.
        await (Retries(call) ? WaitOrReferAsync(method, call) : CloseIfDueAsync(call)).ConfigureAwait(false);
        await WaitForWarmUpAsync(method, call).ConfigureAwait(false);
    }

    private Task WaitOrReferAsync(GrpcMethod method, GrpcCall call)
    {
        // A call that requires a leader does not mean to outlast the cluster's start.
        var isRepeatable = method.Name is "Range" || (IsRepeatable(method) && !call.RequiresLeader);

        // Kvorum's client pauses between its attempts, and a counted watch needs many of them.
        var isPaced = call is { IsKvorumClient: true, IsGoClient: false } && method.Name is "Watch"
            && Gate.Status.HasHadLeader && !Gate.IsSuspended;
        var wait = isPaced ? TimeSpan.Zero
            : !call.IsGoClient || method.IsStreaming || Gate.IsSuspended ? ShortWait
            : Gate.Status.HasHadLeader ? WarmUpWaitOf(call)
            : WaitOf(call.ClientTimeout, isRepeatable, context.Options);
        return WaitOrReferAsync(call, wait, () => Gate.Detachment is not Detachment.None);
    }

    /// <summary>Returns the request timeout, or less if the call would otherwise not keep its reserve.</summary>
    private TimeSpan WarmUpWaitOf(GrpcCall call)
    {
        var spare = call.ClientTimeout is { } deadline ? call.ClientTimeLeft - ReserveOf(deadline) : null;
        return spare < Gate.Timeout ? spare.Value : Gate.Timeout;
    }

    private async Task WaitOrReferAsync(GrpcCall call, TimeSpan wait, Func<bool> mustWait)
    {
        var start = context.Time.GetTimestamp();
        await CloseIfDueAsync(call).ConfigureAwait(false);
        while (mustWait())
        {
            var left = wait - context.Time.GetElapsedTime(start);
            if (left < TimeSpan.FromMilliseconds(1))
            {
                throw new ReferredException(Gate.Detachment);
            }

            var pause = Task.Delay(left < ShortWait ? left : ShortWait, context.Time, call.Cancel);
            await (Gate.WarmedUp is { IsCompleted: false } warm ? Task.WhenAny(pause, warm).Unwrap() : pause)
                .ConfigureAwait(false);
        }
    }
}
