namespace Kvorum.Server.Doctor;

/// <summary>Warns about uncompacted history while there is still time to restart nodes with a retention.</summary>
internal static class HistoryFindings
{
    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        var nodes = checkup.Answered.Where(node => IsFilling(node.Now)).ToArray();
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

    /// <summary>Older nodes do not report the size of their history, so revisions stand in for it.</summary>
    private static bool IsFilling(NodeReport node) => !node.TrimsHistory && node.StoreBytes > node.StoreBytesMax / 2
        && node.Revision - node.CompactedRevision > (node.CompactedRevision == 0 ? 1 : node.KeyCount);
}
