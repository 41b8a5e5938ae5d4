using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Metrics;

/// <summary>Writes the cluster version, and the highest version that each member supports.</summary>
internal static class VersionMetrics
{
    public static void Write(PrometheusWriter page, NodeStatus status, MemberDirectory directory)
    {
        page.Gauge("kvorum_cluster_version", "The cluster version that this node has applied.", status.ClusterVersion);
        page.Gauge(
            "kvorum_rollback_possible", "1 while an older build can replace this one.",
            status.IsRollbackPossible ? 1 : 0);
        const string Supported = "kvorum_member_supported_version";
        page.Header(Supported, "The highest cluster version that a member supports; 0 if unknown.", "gauge");
        foreach (var member in status.Members)
        {
            page.Sample(Supported, member.SupportedVersion ?? 0, ("member", directory.NameOf(member.Node)));
        }
    }
}
