using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>
/// Warns about uncompacted history before it fills the quota, and about nodes whose compaction settings differ.
/// </summary>
internal static class HistoryFindings
{
    public static IEnumerable<Finding> Of(Checkup checkup) => Filling(checkup).Concat(Differing(checkup));

    private static IEnumerable<Finding> Differing(Checkup checkup)
    {
        var names = checkup.Responding.Where(node => node.Now.ClusterVersion >= Kv.ClusterVersion.Unattended)
            .ToLookup(node => node.Now.TrimsHistory, node => node.Name);
        if (names.Count == 2)
        {
            yield return new Finding(
                Severity.Advice, "retention-differs",
                $"No retention is set on {string.Join(", ", names[true])}. When space runs out there, the oldest "
                    + $"history is dropped on all members, despite the retention of {string.Join(", ", names[false])}.",
                "Set the same --auto-compaction-retention on every node, or on none. Started as etcd, it is 0.")
            {
                Nodes = [.. names[true]],
            };
        }
    }

    private static IEnumerable<Finding> Filling(Checkup checkup)
    {
        var nodes = checkup.Responding.Where(node => IsFilling(node.Now)).ToArray();
        if (nodes.MinBy(node => node.Now.StoreBytesMax - node.Now.StoreBytes) is not { Now: var now } fullest)
        {
            yield break;
        }

        yield return new Finding(
            Severity.Advice, "history-uncompacted",
            $"{fullest.Name} uses {SizeText.Of(now.StoreBytes)} of its {SizeText.Of(now.StoreBytesMax ?? 0)} quota and "
                + $"retains {now.Revision - now.CompactedRevision:N0} revisions. Old values count toward the quota "
                + "until they are compacted, and writes stop when it is full.",
            "Set or shorten --auto-compaction-retention (for example, 1h) on every node. To discard all history "
                + $"immediately, run 'kvorum compact {now.Revision}'.")
        {
            Nodes = [.. nodes.Select(node => node.Name)],
        };
    }

    /// <summary>
    /// Whether a node risks filling its storage quota with history: it does not compact automatically, uses over half
    /// of the quota, and retains many old revisions. The amount of history is estimated from the number of revisions,
    /// because nodes of older releases do not report its size.
    /// </summary>
    private static bool IsFilling(NodeReport node) => !node.TrimsHistory && node.StoreBytes > node.StoreBytesMax / 2
        && node.Revision - node.CompactedRevision > (node.CompactedRevision == 0 ? 1 : node.KeyCount);
}
