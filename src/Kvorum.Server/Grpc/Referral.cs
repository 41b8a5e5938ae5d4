using System.Runtime.CompilerServices;

namespace Kvorum.Server.Grpc;

/// <summary>
/// Sends gRPC clients on to another member while this node has a <see cref="Detachment"/>. A call is refused before it
/// has any effect, with a status after which its client tries the next endpoint. Thread-safe.
/// </summary>
internal sealed class Referral(ServerContext context)
{
    /// <summary>How many watch streams of one connection are sent on before the node accepts one.</summary>
    public const int WatchesInARowMax = 10;

    /// <summary>etcd's Go client gives up a unary call after this many attempts (client/v3/options.go).</summary>
    private const int GoAttemptsMax = 100;

    /// <summary>If each of those attempts waits for 1/25 of the time that is left, they use 98% of it.</summary>
    private const int DeadlineShares = 25;

    /// <summary>Up to a deadline of this many election timeouts, no wait needs to exceed one of them.</summary>
    private const int UsualDeadlineTimeoutsMax = 60;

    /// <summary>The wait of all other calls, which only keeps clients from retrying in a tight loop.</summary>
    private static readonly TimeSpan ShortWait = TimeSpan.FromMilliseconds(100);

    private readonly ConditionalWeakTable<OpenConnection, ReferredWatches> _watches = [];

    private RequestGate Gate => context.Gate;

    /// <summary>
    /// Returns how long one attempt of etcd's Go client waits for a leader. The cluster may only be starting, so the
    /// client's attempts together must last until its deadline, and at least for the request timeout.
    /// </summary>
    public static TimeSpan WaitOf(TimeSpan? deadline, bool isRead, ServerOptions options)
    {
        var left = deadline ?? (isRead ? TimeSpan.MaxValue : TimeSpan.Zero);
        var longest = left > UsualDeadlineTimeoutsMax * options.ElectionTimeout
            ? options.RequestTimeout
            : options.ElectionTimeout;
        var shortest = deadline is null ? options.RequestTimeout / GoAttemptsMax : TimeSpan.Zero;
        return new(Math.Max(shortest.Ticks, Math.Min(left.Ticks / DeadlineShares, longest.Ticks)));
    }

    /// <summary>Checks a new call, before its caller is authorized and its request is read.</summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task CheckAsync(GrpcMethod method, GrpcCall call) =>
        Gate.Detachment is not Detachment.None and var detachment && IsReferred(method, call, detachment)
            ? WaitOrReferAsync(method, call)
            : Task.CompletedTask;

    /// <summary>Checks a call again, once its request has shown that it needs a leader.</summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task CheckLeaderAsync(GrpcMethod method, GrpcCall call) =>
        Gate.Detachment is not Detachment.None && Retries(call) ? WaitOrReferAsync(method, call) : Task.CompletedTask;

    /// <summary>
    /// Turns a denial beside a rival cluster into a referral, because the credentials may be valid in that cluster.
    /// </summary>
    public Exception Explain(Exception failure, GrpcMethod method) =>
        failure is CallerRefusedException { Refusal: Refusal.WrongPassword } && method.Name is "Authenticate"
        && Gate.Detachment is Detachment.BesideRival
            ? new ReferredException(Detachment.BesideRival)
            : failure;

    /// <summary>Whether the client is known to retry, and has not asked to fail if there is no leader.</summary>
    private static bool Retries(GrpcCall call) => call.IsKvorumClient || (call.IsGoClient && !call.RequiresLeader);

    private bool IsReferred(GrpcMethod method, GrpcCall call, Detachment detachment)
    {
        var servesLocalReads = Gate is { IsBlank: false, IsOutdated: false, IsAuthKnown: true };

        // A client that hears "authentication is not enabled" would call a rival cluster without a token too.
        var servesLogins = Gate.LoggedAuth is { IsEnabled: true }
            ? detachment is not Detachment.Paused
            : detachment is Detachment.NoLeaderSinceStart && Gate.IsAuthKnown;
        return (method.Service[(method.Service.LastIndexOf('.') + 1)..], method.Name) switch
        {
            // Operators need these to examine the node, and to save its data.
            ("Health" or "ServerReflection", _) or ("Maintenance", not "Alarm") or (_, "MemberList") => false,
            (_, "Authenticate") when servesLogins => false,
            _ when detachment is not Detachment.NoLeaderSinceStart => true,
            (_, "Range" or "RangeStream" or "Txn") when servesLocalReads => false,
            (_, "Watch") when call.IsGoClient && (servesLocalReads || call.RequiresLeader) => CountWatch(call),
            _ => Retries(call),
        };
    }

    /// <summary>
    /// Decides on a watch that this node can serve from its history, or must end with "no leader". Another member
    /// would serve it better, but a client that keeps coming back has none.
    /// </summary>
    /// <returns>Whether to send the watch on.</returns>
    private bool CountWatch(GrpcCall call)
    {
        if (call.Memory.Connection is not { } connection)
        {
            return false;
        }

        var watches = _watches.GetValue(connection, _ => new());
        lock (watches)
        {
            var isRecent = context.Time.GetElapsedTime(watches.LastAt) < Gate.DetachedAfter;
            watches.Count = isRecent ? (watches.Count + 1) % (WatchesInARowMax + 1) : 1;
            watches.LastAt = context.Time.GetTimestamp();
            return watches.Count > 0;
        }
    }

    private async Task WaitOrReferAsync(GrpcMethod method, GrpcCall call)
    {
        var wait = call.IsGoClient && !method.IsStreaming && !Gate.IsSuspended
            ? WaitOf(call.ClientTimeout, isRead: method.Name is "Range", context.Options)
            : ShortWait;
        var start = context.Time.GetTimestamp();
        while (Gate.Detachment is not Detachment.None and var detachment)
        {
            var left = wait - context.Time.GetElapsedTime(start);
            if (left < TimeSpan.FromMilliseconds(1))
            {
                throw new ReferredException(detachment);
            }

            await Task.Delay(left < ShortWait ? left : ShortWait, context.Time, call.Cancel).ConfigureAwait(false);
        }
    }

    private sealed class ReferredWatches
    {
        public int Count { get; set; }

        public long LastAt { get; set; }
    }
}
