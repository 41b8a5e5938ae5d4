using Kvorum.Node;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Grpc;

/// <summary>Sends a call on to another member; see <see cref="Referral"/>.</summary>
internal sealed class ReferredException(StartPhase phase)
    : KvorumException($"This node {CauseOf(phase)}. Nothing was changed; retry on another member.")
{
    public override bool IsSafeToRetry => true;

    /// <summary>The refusal for the node's current state. A withdrawn node has its own, which gives advice.</summary>
    public static KvorumException Of(RequestGate gate) => gate.StartState.Phase switch
    {
        StartPhase.Withdrawn when gate.DataRefusal is { } refusal => refusal,
        var phase => new ReferredException(phase),
    };

    private static string CauseOf(StartPhase phase) => phase switch
    {
        StartPhase.Paused => "is paused, because its data may not be its cluster's",
        StartPhase.BesideRival => "has no leader, and another cluster runs at its members' addresses",
        StartPhase.NoLeader or StartPhase.OnlyHeartbeats =>
            "has had no leader since it started, or only its heartbeats",
        _ => "has not caught up with a leader since it started",
    };
}
