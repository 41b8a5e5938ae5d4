using Kvorum.Node;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Metrics;

/// <summary>Writes the leader priority and the counts of automatic leadership transfers.</summary>
internal static class LeaderMetrics
{
    private static readonly (LeaderMoveReason Reason, string Label)[] Reasons =
    [
        (LeaderMoveReason.FullDisk, "full_disk"), (LeaderMoveReason.SlowDisk, "slow_disk"),
        (LeaderMoveReason.Priority, "priority"), (LeaderMoveReason.Latency, "latency"),
    ];

    public static void Write(PrometheusWriter page, NodeStatus status, NodeMetrics metrics)
    {
        const string Moves = "kvorum_leader_moves_total";
        page.Header(Moves, "Leadership transfers that this node began by itself.", "counter");
        foreach (var (reason, label) in Reasons)
        {
            page.Sample(Moves, metrics.LeaderMovesFor(reason), ("reason", label));
        }

        page.Gauge("kvorum_leader_priority", "This node's leader priority.", status.LeaderPriority);
    }
}
