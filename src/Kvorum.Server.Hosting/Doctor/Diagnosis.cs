using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;

namespace Kvorum.Server.Hosting.Doctor;

/// <summary>Derives a cluster's problems from the collected node reports. Makes no network calls.</summary>
internal static class Diagnosis
{
    /// <summary>
    /// Returns the summary for a cluster in which no problem was found. Some nodes may not know a leader, because an
    /// election may be in progress.
    /// </summary>
    public static string Summary(Checkup checkup) =>
        checkup.Responding.Select(node => node.Now.Leader).FirstOrDefault(name => name is not null) is { } leader
            ? $"Nothing is wrong: {leader} is the leader; "
                + $"{string.Join(", ", checkup.Responding.Select(node => node.Name))} responded."
            : "A leader is being elected. Nothing else is wrong.";

    /// <summary>Returns the cluster's findings, the most severe first; empty when nothing is wrong.</summary>
    public static IReadOnlyList<Finding> Of(Checkup checkup)
    {
        if (!checkup.Responding.Any())
        {
            return
            [
                new Finding(
                    Severity.Broken, "no-answer",
                    "No node responds: "
                        + $"{string.Join("; ", checkup.Nodes.Select(node => $"{node.Name}: {node.Now.Problem}"))}.",
                    checkup.Nodes.Any(node => node.Now.Causes is Client.FailureCauses.NotANode)
                        ? EmbeddedAdvice.Text
                        : "Check --endpoints, and that the nodes are running ('kvorum up', 'kvorum serve')."),
            ];
        }

        var clusters = checkup.Responding.GroupBy(node => node.Now.ClusterId).ToArray();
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
                        + "separately. To return a node to its cluster, stop it and move its data directory away, "
                        + "which keeps any writes that it took alone. Start it with that cluster's --initial-cluster "
                        + "and --initial-cluster-token, and with --initial-cluster-state existing. If the others were "
                        + "restored and still wait for that node, restore the same backup on it instead."),
            ];
        }

        var before = checkup.Responding.Select(node => node.Before).OfType<NodeReport>();
        if (LeaderFindings.TwoLeaders(before, checkup.Responding.Select(node => node.Now)) is { } split)
        {
            // Skip the other rules, because they assume that all nodes share one membership and one log.
            return Merge([split], checkup.Responding.Select(node => node.Now));
        }

        Finding[] observed =
        [
            .. QuorumFindings.Of(checkup)
                .Concat(NodeFindings.Of(checkup))
                .Concat(DiskFindings.Of(checkup))
                .Concat(HistoryFindings.Of(checkup))
                .Concat(MirrorFindings.Of(checkup))
                .Concat(UpgradeFindings.Of(checkup))
                .Concat(BackupFindings.Of(checkup))
                .Concat(ArchiveFindings.Of(checkup))
                .Concat(AuthFindings.Of(checkup))
                .Concat(SettingFindings.Of(checkup)),
        ];
        return Merge(observed, checkup.Responding.Select(node => node.Now));
    }

    /// <summary>
    /// Merges the given findings with the problems from the nodes' own self-checks. A finding that is only a symptom of
    /// another finding in the result is dropped.
    /// </summary>
    public static IReadOnlyList<Finding> Merge(IReadOnlyList<Finding> observed, IEnumerable<NodeReport> nodes)
    {
        var reported = nodes.SelectMany(node => node.SelfCheck?.Problems ?? [])
            .OrderBy(problem => problem.Severity).DistinctBy(problem => problem.Key)
            .Where(problem => !observed.Any(known => known.Code == problem.Code && Covers(known, problem)));
        Finding[] all = [.. observed, .. reported];
        return
        [
            .. all.Where(finding => !finding.IsSymptom || !all.Any(cause => Explains(cause, finding)))
                .OrderBy(finding => finding.Severity),
        ];
    }

    private static bool Covers(Finding known, Finding problem) =>
        known.Nodes.Count == 0 || !problem.Nodes.Except(known.Nodes).Any();

    /// <summary>
    /// Whether one finding is the cause of another. A lost quorum explains symptoms on every node, and an archive that
    /// fails, lags or is missing on some nodes explains why a follower sees no new files. Any other cause must be on
    /// the same node as the symptom.
    /// </summary>
    private static bool Explains(Finding cause, Finding symptom) => cause.Code is "no-quorum"
        || (symptom.Code is ArchiveFindings.NotShared
            && cause.Code is "archive-failed" or "archive-lag" or "archive-partial")
        || (cause.Code is "node-down" or "not-reached" or "node-stopped" or "no-link" or "no-leader-heard"
            or "disk-full" or "disk-hung" or "far-behind" or "apply-stalled" or "replica-stalled"
                or Finding.MustJoin or Finding.DataLost or "state-differs" or Finding.ForeignDirectory
            && cause.Nodes.Intersect(symptom.Nodes).Any());
}
