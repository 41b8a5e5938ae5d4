namespace Kvorum.Server.Grpc;

/// <summary>
/// Decides whether a node serves a gRPC call, makes it wait, or refuses it. These are pure functions. DESIGN.md gives
/// the reason for each rule, and docs/behaviour.md shows the resulting table.
/// </summary>
internal static class ReferralRules
{
    /// <summary>The wait of most calls, which only keeps clients from retrying in a tight loop.</summary>
    public static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(100);

    /// <summary>etcd's Go client gives up a unary call after this many attempts (client/v3/options.go).</summary>
    private const int GoAttemptsMax = 100;

    /// <summary>If each of those attempts waits for 1/25 of the time that is left, they use 98% of it.</summary>
    private const int DeadlineShares = 25;

    /// <summary>Up to a deadline of this many election timeouts, no wait needs to exceed one of them.</summary>
    private const int UsualDeadlineTimeoutsMax = 60;

    public static ReferralDecision Decide(Moment moment, NodeFacts node, CallFacts call, ServerOptions options) =>
        moment switch
        {
            Moment.Arrival => OnArrival(node, call, options),
            Moment.Authorization when call.Method.IsForOperators => ReferralDecision.Serve,
            Moment.Authorization when node.Detachment is Detachment.Withdrawn && call.Method.Name is "Authenticate" =>
                ReferralDecision.Serve,
            Moment.Authorization when !node.HasLeader => OnEntry(node, call, options),
            Moment.Authorization or Moment.Request when node.CannotServe =>
                Retries(node, call) ? Refer(node, call, options) : new(Verdict.CloseAndServe),
            _ => OnEntry(node, call, options),
        };

    /// <summary>
    /// Returns how long one attempt of etcd's Go client waits for a first leader. The cluster may only be starting, so
    /// the client's attempts together must last until its deadline, and at least for the request timeout.
    /// </summary>
    /// <param name="isRepeatable">Whether the client would also repeat the call after a timeout in the node.</param>
    public static TimeSpan ColdStartWaitOf(TimeSpan? deadline, bool isRepeatable, ServerOptions options)
    {
        var left = deadline ?? (isRepeatable ? TimeSpan.MaxValue : TimeSpan.Zero);
        var longest = left > UsualDeadlineTimeoutsMax * options.ElectionTimeout
            ? options.RequestTimeout
            : options.ElectionTimeout;
        var shortest = deadline is null ? options.RequestTimeout / GoAttemptsMax : TimeSpan.Zero;
        return new(Math.Max(shortest.Ticks, Math.Min(left.Ticks / DeadlineShares, longest.Ticks)));
    }

    /// <summary>A detached node refers what it cannot serve alone.</summary>
    private static ReferralDecision OnArrival(NodeFacts node, CallFacts call, ServerOptions options)
    {
        var name = call.Method.Name;
        if (!node.IsDetached || call.Method.IsForOperators || (name is "Authenticate" && ServesLogins(node)))
        {
            return ReferralDecision.Serve;
        }

        if (node.Detachment is not Detachment.NoLeaderSinceStart)
        {
            return Refer(node, call, options);
        }

        // The node may be the only survivor. A request that turns out to need a leader is checked again.
        var servesLocalReads = node is { HasLocalData: true, IsAuthKnown: true };
        if (name is "Range" or "RangeStream" or "Txn" && servesLocalReads)
        {
            return ReferralDecision.Serve;
        }

        var countsWatches = call.IsGoClient || (call.IsKvorumClient && node.HasHadLeader);
        if (name is "Watch" && countsWatches && (servesLocalReads || call.RequiresLeader))
        {
            return Refer(node, call, options) with { IsCounted = true };
        }

        return Retries(node, call) ? Refer(node, call, options) : ReferralDecision.Serve;
    }

    /// <summary>
    /// Holds a unary call of etcd's Go client until the node is warm. In the node it could only time out, and that
    /// client retries no such write. Streams pass, so a node that replays its log keeps its watches and renewals.
    /// </summary>
    private static ReferralDecision OnEntry(NodeFacts node, CallFacts call, ServerOptions options) =>
        node is { IsWarmingUp: true, IsRefusing: false, IsDetached: false }
        && call is { IsGoClient: true, Method.IsStreaming: false } && Retries(node, call)
            ? new(Verdict.WaitWhileWarmingUp, WarmUpWaitOf(call, options))
            : ReferralDecision.Serve;

    /// <summary>Chooses how long a call waits on a detached node before it is refused.</summary>
    private static ReferralDecision Refer(NodeFacts node, CallFacts call, ServerOptions options)
    {
        if (node.Detachment is Detachment.Paused or Detachment.Withdrawn)
        {
            return new(Verdict.WaitWhileDetached, ShortWait);
        }

        // Kvorum's client pauses between its attempts, and a counted watch needs many of them.
        if (call is { IsKvorumClient: true, IsGoClient: false, Method.Name: "Watch" } && node.HasHadLeader)
        {
            return new(Verdict.Refuse);
        }

        if (!call.IsGoClient || call.Method.IsStreaming)
        {
            return new(Verdict.WaitWhileDetached, ShortWait);
        }

        var wait = node.HasHadLeader
            ? WarmUpWaitOf(call, options)
            : ColdStartWaitOf(call.Timeout, IsRepeatable(call), options);
        return new(Verdict.WaitWhileDetached, wait);
    }

    /// <summary>
    /// Returns the request timeout, or less if the call would not keep a reserve of its deadline. The reserve is small,
    /// because the node will probably serve the call, and some clients make only one attempt. It is at least a short
    /// wait, because a retry has only the reserve as its deadline, and may reach this node again.
    /// </summary>
    private static TimeSpan WarmUpWaitOf(CallFacts call, ServerOptions options)
    {
        if (call is not { Timeout: { } deadline, TimeLeft: { } left })
        {
            return options.RequestTimeout;
        }

        var reserve = deadline / 10 > ShortWait ? deadline / 10 : ShortWait;
        return left - reserve < options.RequestTimeout ? left - reserve : options.RequestTimeout;
    }

    /// <summary>A client that hears "authentication is not enabled" would call a rival without a token too.</summary>
    private static bool ServesLogins(NodeFacts node) => node.HasPasswords
        ? node.Detachment is not Detachment.Paused
        : node is { Detachment: Detachment.NoLeaderSinceStart, IsAuthKnown: true };

    /// <summary>Whether the client is known to retry, and has not asked to fail for lack of a leader.</summary>
    private static bool Retries(NodeFacts node, CallFacts call) =>
        call.IsKvorumClient || (call.IsGoClient && (!call.RequiresLeader || node.HasLeader));

    /// <summary>
    /// Whether etcd's Go client repeats the call after a timeout (retry.go), so that it outlasts the cluster's start.
    /// Of the calls that require a leader, only a read is given that time.
    /// </summary>
    private static bool IsRepeatable(CallFacts call) => call.Method.Name switch
    {
        "Range" => true,
        "LeaseGrant" or "LeaseRevoke" or "LeaseTimeToLive" or "LeaseLeases" or "MemberList" or "Alarm" or "UserGet"
            or "UserList" or "RoleGet" or "RoleList" => !call.RequiresLeader,
        _ => false,
    };
}
