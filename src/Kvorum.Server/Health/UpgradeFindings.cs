using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Diagnoses unfinished upgrades, and builds that are too old for their cluster.</summary>
internal static class UpgradeFindings
{
    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        NodeReport[] nodes = [.. checkup.Responding.Select(node => node.Now)];
        var version = nodes.Max(node => node.ClusterVersion);
        var required = nodes.Max(node => node.RequiredVersion);
        string[] old = [.. nodes.Where(node => node.SupportedVersion < required).Select(node => node.Title)];
        if (old.Length > 0)
        {
            yield return new Finding(
                Severity.Weak, "build-too-old",
                $"The build on {string.Join(", ", old)} does not support cluster version {required}.",
                "Start a newer build there, on the same data directory.")
            {
                Nodes = old,
            };
        }
        else if (!checkup.IsForming && nodes.Any(node => node.SupportedVersion > required))
        {
            yield return new Finding(
                Severity.Advice, "upgrade-not-finalized", $"The upgrade is not finalized. {Summary(nodes)}",
                "Once every member runs the new build, run 'kvorum upgrade finalize' to enable its features.");
        }
        else if (version < required && checkup.Responding.Any(
            node => node.IsLasting(report => report.IsLeader && report.ClusterVersion < report.RequiredVersion)))
        {
            yield return new Finding(
                Severity.Advice, "upgrade-finalizing",
                $"Not every member has confirmed cluster version {required}. {Summary(nodes)}",
                "Run 'kvorum upgrade status' to see which members must be started or upgraded.");
        }
    }

    /// <summary>Describes the cluster version and, during an upgrade, whether a rollback is possible.</summary>
    /// <param name="nodes">The reports of the nodes that responded; must not be empty.</param>
    public static string Summary(IReadOnlyList<NodeReport> nodes)
    {
        var version = nodes.Max(node => node.ClusterVersion);
        if (nodes.All(node => node.SupportedVersion == version))
        {
            return $"Cluster version {version}.";
        }

        var supported = nodes.GroupBy(node => node.SupportedVersion).OrderBy(group => group.Key)
            .Select(group => $"{group.Key} on {string.Join(", ", group.Select(node => node.Title))}");
        var canRollBack = nodes.Max(node => node.RequiredVersion) < nodes.Max(node => node.SupportedVersion);
        return $"Cluster version {version} (supported: {string.Join("; ", supported)}). " + RollbackText(canRollBack);
    }

    public static string RollbackText(bool isPossible) =>
        isPossible ? "Rollback is possible." : "Rollback to an earlier version is not possible.";
}
