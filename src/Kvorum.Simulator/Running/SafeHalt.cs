using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks a cluster that has lost more data than it tolerates. The cluster must either continue with an intact
/// majority, or halt and report the reason.
/// </summary>
internal static class SafeHalt
{
    /// <summary>The condition of a node after the data loss.</summary>
    private enum NodeCondition
    {
        /// <summary>The node runs and may vote, because it has detected no loss.</summary>
        Remembers = 0,

        /// <summary>The node runs without voting, and reports what it lost or which peer it waits for.</summary>
        Waits = 1,

        /// <summary>The node refuses to start, and names the damaged file.</summary>
        Refuses = 2,

        /// <summary>The node is down or not voting, and reports no reason.</summary>
        Silent = 3,
    }

    /// <summary>
    /// Whether the nodes that may still vote form a majority of the membership in the most up-to-date of their logs. If
    /// so, the cluster must keep serving, with all invariants in force. A joint membership needs a majority of both
    /// voter sets.
    /// </summary>
    public static bool HasIntactMajority(IReadOnlyList<SimNode> nodes)
    {
        var intact = nodes.Where(node => ConditionOf(node) is NodeCondition.Remembers).ToList();
        var newest = intact.MaxBy(node => (node.Process!.Raft!.LastEntry.Term, node.Process.Raft.LastEntry.Index));
        return newest?.Process?.Raft?.Membership is { } membership
            && IsMajority(intact, membership.Voters)
            && (!membership.IsJoint || IsMajority(intact, membership.OutgoingVoters));
    }

    /// <returns>
    /// Null if the cluster has halted safely: no node is the leader, and every node that does not vote reports why.
    /// Otherwise, a description of the violation.
    /// </returns>
    public static string? Check(IReadOnlyList<SimNode> nodes)
    {
        foreach (var node in nodes.Where(node => node.IsInUse))
        {
            if (ConditionOf(node) is NodeCondition.Silent)
            {
                return $"Node {node.NodeSlot} is not voting and reports no "
                    + $"reason{(node.Process is null ? ": it is down" : "")}.";
            }

            if (node.Process?.Raft is { Role: Role.Leader } raft)
            {
                return $"Node {node.NodeSlot} leads term {raft.Term} although no majority has intact state: "
                    + $"{Describe(nodes)}";
            }
        }

        return null;
    }

    /// <summary>Summarizes each node's condition and reported reason in one line.</summary>
    public static string Describe(IReadOnlyList<SimNode> nodes) => string.Join(
        "; ", nodes.Where(node => node.IsInUse).Select(node =>
            $"{node.NodeSlot} {ConditionOf(node).ToString().ToLowerInvariant()}"
            + ((node.Refusal ?? ReasonOf(node)) is { } reason ? $" ({reason})" : "")));

    private static bool IsMajority(List<SimNode> intact, ReadOnlySpan<NodeId> voters)
    {
        var count = 0;
        foreach (var voter in voters)
        {
            count += intact.Exists(node => (ulong)node.NodeSlot == voter.Value) ? 1 : 0;
        }

        return count > voters.Length / 2;
    }

    private static NodeCondition ConditionOf(SimNode node) => node.Process switch
    {
        null => node.Refusal is { Length: > 0 } ? NodeCondition.Refuses : NodeCondition.Silent,
        { Raft.MayVote: true } => NodeCondition.Remembers,
        { } => ReasonOf(node) is { Length: > 0 } ? NodeCondition.Waits : NodeCondition.Silent,
    };

    private static string? ReasonOf(SimNode node) =>
        node.Process is { IsOpen: true } process ? process.Kvorum.Status.NoVoteReason : null;
}
