using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Sends gRPC clients on to another member while this node is detached or warming up. <see cref="ReferralRules"/>
/// decides, and this class waits, closes connections and refuses. A call is refused before it has any effect, with a
/// status after which its client tries the next endpoint. Thread-safe.
/// </summary>
internal sealed class Referral(ServerContext context)
{
    /// <summary>
    /// How long a call stays open at least after the GOAWAY that it has caused. The client should know of it by then,
    /// so that its next attempt uses a new connection. grpc-go repeats a call that crosses a GOAWAY only once.
    /// </summary>
    private static readonly TimeSpan GoAwayTime = TimeSpan.FromMilliseconds(50);

    private readonly ReferredConnections _connections = new(context.Gate.DetachedAfter, context.Time);

    private RequestGate Gate => context.Gate;

    private StartPhase Phase => Gate.StartState.Phase;

    /// <summary>Completes when the call may go on. A warm node serves every call.</summary>
    /// <exception cref="ReferredException">The client must use another member.</exception>
    public Task CheckAsync(Moment moment, GrpcMethod method, GrpcCall call) =>
        Phase is StartPhase.Warm ? Task.CompletedTask : CheckSlowlyAsync(moment, method, call);

    /// <summary>
    /// Asks the client for a new connection, if this node cannot serve and that is due. A client that has dialled this
    /// very member would only return here.
    /// </summary>
    public Task CloseIfDueAsync(GrpcCall call)
    {
        var hasTime = call.ClientTimeLeft is not { } left || left >= 2 * GoAwayTime;
        var isUseful = ReferralRules.ClosesConnections(Phase) && hasTime && !call.IsAddressedHere;
        return isUseful && _connections.TryClose(call.Memory.Connection)
            ? Task.Delay(GoAwayTime, context.Time)
            : Task.CompletedTask;
    }

    /// <summary>
    /// Turns a denial beside a rival cluster into a referral, because the credentials may be valid in that cluster.
    /// </summary>
    public Exception Explain(Exception failure, GrpcMethod method) =>
        failure is CallerRefusedException { Refusal: Refusal.WrongPassword } && method.Need is Need.Passwords
        && Phase is StartPhase.BesideRival
            ? new ReferredException(StartPhase.BesideRival)
            : failure;

    private async Task CheckSlowlyAsync(Moment moment, GrpcMethod method, GrpcCall call)
    {
        var decision = ReferralRules.Decide(moment, NodeFacts.Of(Gate), CallFacts.Of(method, call), context.Options);
        await FollowAsync(decision, call).ConfigureAwait(false);
        if (moment is not Moment.Arrival && decision.Verdict is not (Verdict.Serve or Verdict.WaitWhileWarmingUp))
        {
            // The call is about to wait for a leader, and a node that is no longer detached can still be warming up.
            decision = ReferralRules.DuringWarmUp(NodeFacts.Of(Gate), CallFacts.Of(method, call), context.Options);
            await FollowAsync(decision, call).ConfigureAwait(false);
        }
    }

    private async Task FollowAsync(ReferralDecision decision, GrpcCall call)
    {
        var isReferred = decision.Verdict is Verdict.CountWatch
            ? _connections.CountWatch(call.Memory.Connection)
            : decision.Verdict is not Verdict.Serve;
        if (!isReferred)
        {
            return;
        }

        var start = context.Time.GetTimestamp();
        await CloseIfDueAsync(call).ConfigureAwait(false);
        while (Holds(decision.Verdict))
        {
            var left = decision.Wait - context.Time.GetElapsedTime(start);
            if (left < TimeSpan.FromMilliseconds(1))
            {
                throw ReferredException.Of(Gate);
            }

            await PauseAsync(left, call.Cancel).ConfigureAwait(false);
        }
    }

    /// <summary>Whether the node is still in the state that the verdict is about.</summary>
    private bool Holds(Verdict verdict) => verdict switch
    {
        Verdict.WaitWhileDetached or Verdict.CountWatch => Phase.IsDetached,
        Verdict.WaitWhileWarmingUp => Gate.IsWarmingUp,
        _ => false,
    };

    /// <summary>Waits for the next look at the node's state. Only the end of the warm-up is signalled.</summary>
    private Task PauseAsync(TimeSpan left, CancellationToken cancel)
    {
        var pause = Task.Delay(left < ReferralRules.ShortWait ? left : ReferralRules.ShortWait, context.Time, cancel);
        return Gate.WarmedUp is { IsCompleted: false } warm ? Task.WhenAny(pause, warm).Unwrap() : pause;
    }
}
