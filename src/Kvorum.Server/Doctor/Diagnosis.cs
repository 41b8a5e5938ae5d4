namespace Kvorum.Server.Doctor;

/// <summary>From what is known of a cluster to what is wrong with it. Asks nobody.</summary>
internal static class Diagnosis
{
    /// <summary>The worst first; empty when nothing is wrong.</summary>
    public static IReadOnlyList<Finding> Of(Checkup checkup)
    {
        if (!checkup.Answered.Any())
        {
            return
            [
                new Finding(
                    Severity.Broken, "no-answer",
                    "No node answers: "
                        + $"{string.Join("; ", checkup.Nodes.Select(node => $"{node.Name}: {node.Now.Problem}"))}.",
                    "Check the --endpoints, and that the nodes run ('kvorum up', 'kvorum serve')."),
            ];
        }

        var clusters = checkup.Answered.GroupBy(node => node.Now.ClusterId).ToArray();
        if (clusters.Length > 1)
        {
            var groups = clusters.Select(
                group => string.Join(", ", group.Select(node => node.Now.Endpoint?.Authority)));
            return
            [
                new Finding(
                    Severity.Broken, "two-clusters",
                    $"These endpoints belong to different clusters: {string.Join(" | ", groups)}.",
                    "Name the endpoints of one cluster. Nodes that should be one began apart: with different "
                        + "--initial-cluster or --initial-cluster-token, or each with a directory of its own."),
            ];
        }

        return
        [
            .. QuorumFindings.Of(checkup)
                .Concat(NodeFindings.Of(checkup))
                .Concat(DiskFindings.Of(checkup))
                .Concat(HistoryFindings.Of(checkup))
                .Concat(MirrorFindings.Of(checkup))
                .Concat(SettingFindings.Of(checkup))
                .OrderBy(finding => finding.Severity),
        ];
    }
}
