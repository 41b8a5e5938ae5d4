using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Diagnoses Redis mirrors that are stalled, lag, or differ from their node.</summary>
internal static class MirrorFindings
{
    /// <summary>The smallest lag to report, in revisions. Less is normal in a busy cluster.</summary>
    public const long LagMin = 10_000;

    public static IEnumerable<Finding> Of(Checkup checkup) =>
        checkup.Responding.SelectMany(node => Of(node).Select(finding => finding with { Nodes = [node.Name] }));

    private static IEnumerable<Finding> Of(NodeCheckup node)
    {
        if (node.Now.Mirror is not { } mirror)
        {
            yield break;
        }

        if (mirror.Problem is { } problem && node.IsLasting(report => report.Mirror?.Problem is not null))
        {
            yield return new Finding(
                Severity.Weak, "mirror-down",
                $"The mirror of {node.Name} at {mirror.Url} is stalled: {problem}. Its readers see stale data.",
                "Fix the Redis server or the URL in --mirror; the mirror resumes automatically.");
        }
        else if (mirror.State == "following"
            && node.IsLasting(report => report.Mirror is { State: "following", Lag: >= LagMin }))
        {
            yield return new Finding(
                Severity.Advice, "mirror-behind",
                $"The mirror of {node.Name} at {mirror.Url} is {mirror.Lag:N0} revisions behind.",
                "Nothing, if the lag falls. If it grows, the Redis server is too slow for the write rate.");
        }

        if (mirror.EvictionPolicy is { } policy)
        {
            yield return new Finding(
                Severity.Advice, "mirror-evicted",
                $"The Redis server with the mirror of {node.Name} at {mirror.Url} evicts keys when it is full "
                    + $"(maxmemory-policy {policy}). Mirrored keys could disappear silently.",
                "Run 'redis-cli CONFIG SET maxmemory-policy noeviction', and set it in the server's configuration "
                + "file.");
        }

        if (mirror.LastComparison is { IsEqual: false } last)
        {
            yield return new Finding(
                Severity.Advice, "mirror-written",
                $"Another client writes to the mirror of {node.Name} at {mirror.Url}: the last comparison found "
                    + $"{Counted.Keys(last.Repaired)} changed or deleted and {Counted.Keys(last.Removed)} added. The "
                    + "mirror has been repaired.",
                "Write to the cluster, and give other programs a different Redis database or prefix.");
        }
    }
}
