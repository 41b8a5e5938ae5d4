using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Detects nodes that have the same cluster id, but lead separate clusters.</summary>
internal static class LeaderFindings
{
    /// <summary>
    /// Returns a finding if two nodes are leaders of separate clusters in both status samples; otherwise null. A
    /// deposed leader still calls itself leader for an election timeout, but is not reported. It is recognized because
    /// its term is older than its successor's, and the two nodes list each other as members.
    /// </summary>
    /// <param name="before">
    /// An earlier sample of the same nodes. A single sample could show two leaders because leadership moved while it
    /// was taken.
    /// </param>
    public static Finding? TwoLeaders(IEnumerable<NodeReport> before, IEnumerable<NodeReport> now)
    {
        var earlier = before.Where(node => node.IsLeader).Select(node => (node.NodeId, node.Term)).ToHashSet();
        NodeReport[] leaders = [.. now.Where(node => node.IsLeader && earlier.Contains((node.NodeId, node.Term)))];
        string[] names =
            [.. leaders.Where(one => leaders.Any(other => AreSeparate(one, other))).Select(one => one.Title)];
        return names.Length == 0 ? null : new Finding(
            Severity.Broken, "two-leaders",
            $"The cluster is broken: {string.Join(" and ", names)} lead separate clusters with the same id.",
            "Each side may hold writes that the other lacks, so keep both data directories. Stop the side whose disk "
            + "was wiped or rolled back, move its data directories away, and start its nodes with --join URL in place "
            + "of --initial-cluster.")
        {
            Nodes = names,
        };
    }

    private static bool AreSeparate(NodeReport one, NodeReport other) =>
        one.ClusterId == other.ClusterId && one.NodeId != other.NodeId
        && (one.Term == other.Term || Omits(one, other) || Omits(other, one));

    private static bool Omits(NodeReport leader, NodeReport other) =>
        leader.MemberKinds?.ContainsKey(other.Name) == false;
}
