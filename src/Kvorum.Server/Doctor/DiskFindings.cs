namespace Kvorum.Server.Doctor;

/// <summary>Room and speed: alarms, full disks, slow syncs.</summary>
internal static class DiskFindings
{
    /// <summary>Seconds; above a heartbeat's interval every write is felt, and leaders begin to change.</summary>
    public const double SlowSyncSeconds = 0.1;

    /// <summary>One slow sync in so many is no finding.</summary>
    private const int SlowOneIn = 20;

    /// <summary>Fewer syncs say nothing about a disk.</summary>
    private const int SyncsMin = 20;

    /// <summary>Of the quota, in percent.</summary>
    private const int QuotaPercentMax = 90;

    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        var alarms = checkup.Answered.SelectMany(node => node.Now.Alarms).ToHashSet();
        if (alarms.Contains("CORRUPT"))
        {
            yield return new Finding(
                Severity.Broken, "alarm-corrupt",
                "Alarm CORRUPT is active: the nodes' data differed. Reads and writes fail.",
                "Find the divergent node with 'kvorum check consistency', restart it with an empty directory, then run "
                    + "'kvorum alarm disarm'.");
        }

        if (alarms.Contains("NOSPACE"))
        {
            yield return new Finding(
                Severity.Broken, "alarm-nospace",
                "Alarm NOSPACE is active: the store exceeds its quota, and all nodes refuse puts. Reads and deletes "
                    + "still work.",
                "Delete unneeded keys, or restart the nodes with a larger --quota-backend-bytes. If a retention is "
                    + "set, also compact at the latest revision. If the alarm stays, run 'kvorum alarm disarm'.");
        }

        foreach (var node in checkup.Answered.Where(node => node.Now.State != "Stopped"))
        {
            var found = new[] { alarms.Count == 0 ? Quota(node) : null, Room(node), Syncs(checkup, node) };
            foreach (var finding in found.OfType<Finding>())
            {
                yield return finding with { Nodes = [node.Name] };
            }
        }
    }

    private static Finding? Quota(NodeCheckup node) =>
        node.Now.StoreBytesMax is { } max && node.Now.KeptBytes > max / 100 * QuotaPercentMax
            ? new Finding(
                Severity.Weak, "quota-nearly-used",
                $"The store on {node.Name} uses {SizeText.Of(node.Now.KeptBytes)} of its {SizeText.Of(max)} quota; "
                    + "above the quota, all nodes refuse puts.",
                "Delete unneeded keys and compact, or restart the nodes with a larger --quota-backend-bytes.")
            : null;

    /// <summary>
    /// Without room for another segment of its log a node takes no more entries. A snapshot is about as large as the
    /// store, and the one before it stays until the new one is whole.
    /// </summary>
    private static Finding? Room(NodeCheckup node) => node.Now.DiskFreeBytes switch
    {
        { } free when free < node.Now.SegmentBytes => new Finding(
            Severity.Broken, "disk-full",
            $"The disk of {node.Name} is full: {SizeText.Of(free)} free. The node refuses writes once its log needs "
                + "another segment; a leader tries to transfer leadership.",
            "Free space on that file system; the node resumes automatically. Never delete files in the data "
            + "directory."),
        { } free when free < node.Now.StoreBytes + (2 * node.Now.SegmentBytes) => new Finding(
            Severity.Weak, "disk-nearly-full",
            $"The disk of {node.Name} has {SizeText.Of(free)} left: its next snapshot needs about "
                + $"{SizeText.Of(node.Now.StoreBytes)}, and the log grows until that is written.",
            "Free space on that file system."),
        _ => null,
    };

    private static Finding? Syncs(Checkup checkup, NodeCheckup node)
    {
        var isRecent = node.RecentSyncs is { Count: >= SyncsMin };
        if ((isRecent ? node.RecentSyncs : node.AllSyncs) is not { Count: >= SyncsMin } syncs)
        {
            return null;
        }

        var (slow, seconds) = syncs.SlowerThan(SlowSyncSeconds);
        var time = isRecent ? $"in the last {checkup.Seconds:0.#} s" : "since it started";
        return slow * SlowOneIn > syncs.Count
            ? new Finding(
                Severity.Weak, "slow-disk",
                $"The disk of {node.Name} is slow: {slow} of {syncs.Count} log syncs {time} took longer than "
                    + $"{seconds * 1000:0} ms. Every write waits for a sync on a majority.",
                "Put the data directory on a faster disk (a dedicated SSD), or reduce other load on it. If the node is "
                    + "the leader, run 'kvorum leader move'.")
            : null;
    }
}
