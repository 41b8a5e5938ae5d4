namespace Kvorum.Server.Doctor;

/// <summary>From what is known of a cluster to what is wrong with it. Asks nobody.</summary>
internal static class Diagnosis
{
    /// <summary>Describes a cluster without findings. During an election, some nodes know no leader.</summary>
    public static string Summary(Checkup checkup) =>
        checkup.Answered.Select(node => node.Now.Leader).FirstOrDefault(name => name is not null) is { } leader
            ? $"Nothing is wrong: {leader} is the leader; "
                + $"{string.Join(", ", checkup.Answered.Select(node => node.Name))} responded."
            : "A leader is being elected. Nothing else is wrong.";

    /// <summary>The worst first; empty when nothing is wrong.</summary>
    public static IReadOnlyList<Finding> Of(Checkup checkup)
    {
        if (!checkup.Answered.Any())
        {
            return
            [
                new Finding(
                    Severity.Broken, "no-answer",
                    "No node responds: "
                        + $"{string.Join("; ", checkup.Nodes.Select(node => $"{node.Name}: {node.Now.Problem}"))}.",
                    "Check --endpoints, and that the nodes are running ('kvorum up', 'kvorum serve')."),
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
                    "List the endpoints of one cluster. If these nodes should form one, they were bootstrapped "
                        + "separately: check --initial-cluster, --initial-cluster-token and their data directories."),
            ];
        }

        return
        [
            .. QuorumFindings.Of(checkup)
                .Concat(NodeFindings.Of(checkup))
                .Concat(DiskFindings.Of(checkup))
                .Concat(HistoryFindings.Of(checkup))
                .Concat(MirrorFindings.Of(checkup))
                .Concat(UpgradeFindings.Of(checkup))
                .Concat(BackupFindings.Of(checkup))
                .Concat(AuthFindings.Of(checkup))
                .Concat(SettingFindings.Of(checkup))
                .OrderBy(finding => finding.Severity),
        ];
    }
}
