using Kvorum.Node;

namespace Kvorum.Server.Grpc;

/// <summary>Sends a call on to another member; see <see cref="Referral"/>.</summary>
/// <param name="detachment">None for a node that is still warming up.</param>
internal sealed class ReferredException(Detachment detachment)
    : KvorumException($"This node {CauseOf(detachment)}. Nothing was changed; retry on another member.")
{
    public override bool IsSafeToRetry => true;

    /// <summary>The refusal for the node's current state. A withdrawn node has its own, which gives advice.</summary>
    public static KvorumException Of(RequestGate gate) => gate is { IsSuspended: false, DataRefusal: { } refusal }
        ? refusal
        : new ReferredException(gate.Detachment);

    private static string CauseOf(Detachment detachment) => detachment switch
    {
        Detachment.Paused => "is paused, because its data may not be its cluster's",
        Detachment.BesideRival => "has no leader, and another cluster runs at its members' addresses",
        Detachment.None => "has not caught up with a leader since it started",
        _ => "has had no leader since it started, or only its heartbeats",
    };
}
