using Kvorum.Node;
using Kvorum.Server.Settings;
using static Kvorum.Node.StartPhase;
using static Kvorum.Server.Api.Grpc.ClientKind;
using static Kvorum.Server.Api.Grpc.Moment;
using static Kvorum.Server.Api.Grpc.Verdict;

namespace Kvorum.Server.Api.Grpc;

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

    /// <summary>The first line that matches decides.</summary>
    public static ReferralDecision Decide(Moment moment, NodeFacts node, CallFacts call, ServerOptions options)
    {
        var need = moment is Request ? Need.Leader : call.Method.Need;
        var isCountable = node.Start.ServesLocalReads || call.RequiresLeader;
        return (node.Start.Phase, call.Client, need, moment) switch
        {
            (Warm, _, _, _) or (_, _, Need.Nothing, _) => new(Serve),

            // A node that is warming up holds only calls that are about to wait for a leader.
            (Starting or HeardLeader or CatchingUp or StillCatchingUp, _, _, Arrival) => new(Serve),
            (Starting or HeardLeader or CatchingUp, _, _, _) => DuringWarmUp(node, call, options),
            (_, _, _, Authorization) when !node.HasLeader => DuringWarmUp(node, call, options),

            // Logins. A client that hears "authentication is not enabled" would call a rival without a token too.
            (not Paused, _, Need.Passwords, Arrival) when node.HasPasswords => new(Serve),
            (NoLeader or OnlyHeartbeats, _, Need.Passwords, Arrival) when node.Start.IsAuthKnown => new(Serve),
            (Withdrawn, _, Need.Passwords, Authorization) => new(Serve),

            // The node may be the only survivor, so it serves what it can alone. Kvorum's client pauses between its
            // attempts, and a counted watch needs many of them, so that one does not wait.
            (NoLeader or OnlyHeartbeats, _, Need.LocalState, Arrival) when node.Start.ServesLocalReads => new(Serve),
            (NoLeader or OnlyHeartbeats, Go, Need.History, Arrival) when isCountable => new(CountWatch, ShortWait),
            (OnlyHeartbeats, DotNet, Need.History, Arrival) when isCountable => new(CountWatch, TimeSpan.Zero),

            // A client that may not retry is refused only on arrival, and only if the node's data may be wrong.
            (NoLeader or OnlyHeartbeats, _, _, Arrival) when !Retries(node, call) => new(Serve),
            (_, _, _, not Arrival) when !Retries(node, call) => new(CloseAndServe),

            // Every other call is sent on, after a wait.
            (OnlyHeartbeats or StillCatchingUp, DotNet, Need.History, _) => new(WaitWhileDetached, TimeSpan.Zero),
            (OnlyHeartbeats or StillCatchingUp, Go, _, _) when !call.Method.IsStreaming =>
                new(WaitWhileDetached, WarmUpWaitOf(call, options)),
            (NoLeader or BesideRival, Go, _, _) when !call.Method.IsStreaming =>
                new(WaitWhileDetached, ColdStartWaitOf(call.Timeout, IsRepeated(call), options)),
            _ => new(WaitWhileDetached, ShortWait),
        };
    }

    /// <summary>
    /// Holds a unary call of etcd's Go client until the node is warm. In the node it could only time out, and that
    /// client retries no such write. Streams pass, so a node that replays its log keeps its watches and renewals.
    /// </summary>
    public static ReferralDecision DuringWarmUp(NodeFacts node, CallFacts call, ServerOptions options) =>
        node is { DelaysWrites: true, Start.Phase.IsDetached: false }
        && call is { Client: Go, Method.IsStreaming: false } && Retries(node, call)
            ? new(WaitWhileWarmingUp, WarmUpWaitOf(call, options))
            : new(Serve);

    /// <summary>Whether the node asks the clients that it holds up or fails to open a new connection.</summary>
    public static bool ClosesConnections(StartPhase phase) => phase.IsDetached || phase is StillCatchingUp;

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

    /// <summary>Whether the client is known to retry, and has not asked to fail for lack of a leader.</summary>
    private static bool Retries(NodeFacts node, CallFacts call) =>
        call.IsKvorumClient || (call.IsGoClient && (!call.RequiresLeader || node.HasLeader));

    /// <summary>
    /// Whether etcd's Go client repeats the call after a timeout, so that it outlasts the cluster's start. Of the calls
    /// that require a leader, only a read of keys is given that time.
    /// </summary>
    private static bool IsRepeated(CallFacts call) =>
        call.Method.IsRepeatedByGo && (call.Method.IsRange || !call.RequiresLeader);
}
