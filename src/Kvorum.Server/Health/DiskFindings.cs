using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Diagnoses storage problems: alarms, full disks and slow syncs.</summary>
internal static class DiskFindings
{
    public const string FreeSpace =
        "Free space on that file system, or delete keys and compact; the node resumes automatically. Never delete "
        + "files in the data directory.";

    /// <summary>The minimum number of syncs needed to judge a disk.</summary>
    private const int SyncsMin = 20;

    /// <summary>The percentage of the quota above which a finding is reported.</summary>
    private const int QuotaPercentMax = 90;

    public static IEnumerable<Finding> Of(Checkup checkup)
    {
        var alarms = checkup.Responding.SelectMany(node => node.Now.Alarms).ToHashSet();
        if (alarms.Contains("CORRUPT"))
        {
            yield return new Finding(
                Severity.Broken, "alarm-corrupt",
                "Alarm CORRUPT is active: the nodes' data differed. Reads and writes fail.",
                $"{ReplicaFindings.Advice} Once the nodes agree, run 'kvorum alarm disarm'.");
        }

        if (alarms.Contains("NOSPACE"))
        {
            yield return new Finding(
                Severity.Broken, "alarm-nospace",
                "Alarm NOSPACE is active: the store has reached its quota, and all nodes refuse puts. Reads and "
                    + "deletes still work.",
                "Delete keys until more than 3% of the quota is free, or restart the nodes with a larger "
                    + "--quota-backend-bytes. If a retention is set, also compact at the latest revision. If the alarm "
                    + "stays, run 'kvorum alarm disarm'.");
        }

        foreach (var node in checkup.Responding.Where(node => node.Now.State != "Stopped"))
        {
            Finding?[] found =
            [
                alarms.Count > 0 ? null : Quota(node) ?? Filling(
                    node, Severity.Advice, "quota-filling", "quota", node.Now.SelfCheck?.Quota,
                    "If the growth is intended, raise --quota-backend-bytes and the memory limit, or use --engine "
                        + "rocksdb. Otherwise find the writer and delete its keys."),
                DiskSpaceFinding(node) ?? Filling(
                    node, Severity.Advice, "disk-filling", "disk", node.Now.SelfCheck?.Disk,
                    "Free or add space on that file system."),
                Syncs(checkup, node),
            ];
            foreach (var finding in found.OfType<Finding>())
            {
                yield return finding with { Nodes = [node.Name] };
            }
        }
    }

    /// <summary>
    /// Predicts when the storage quota and the disk will be full, each for the node on which that will happen first. A
    /// prediction is omitted if it is soon enough to be reported as a finding instead.
    /// </summary>
    public static IEnumerable<string> Outlook(Checkup checkup) => checkup.Responding
        .SelectMany(node => new[] { ("quota", node.Now.SelfCheck?.Quota), ("disk", node.Now.SelfCheck?.Disk) }
            .Where(one => one.Item2 is not null).Select(one => (Kind: one.Item1, Forecast: one.Item2!, node.Name)))
        .OrderBy(one => one.Forecast.FullInSeconds).DistinctBy(one => one.Kind).Where(one => !one.Forecast.IsDue)
        .Select(one => Prediction($"the {one.Kind} of {one.Name}", one.Forecast));

    public static Finding Slow(string node, SyncTimes syncs, string period)
    {
        var (slow, seconds) = syncs.SlowerThan(SyncTimes.SlowSeconds);
        return new Finding(
            Severity.Weak, "slow-disk",
            $"The disk of {node} is slow: {slow} of {syncs.Count} log syncs {period} took longer than "
                + $"{seconds * 1000:0} ms. Every write waits for a sync on a majority.",
            "Put the data directory on a faster disk (a dedicated SSD), or reduce other load on it.");
    }

    private static Finding? Quota(NodeCheckup node) =>
        node.Now.StoreBytesMax is { } max && node.Now.KeptBytes > max / 100 * QuotaPercentMax
            ? new Finding(
                Severity.Weak, "quota-nearly-used",
                $"The store on {node.Name} uses {SizeText.Of(node.Now.KeptBytes)} of its {SizeText.Of(max)} quota; "
                    + "above the quota, all nodes refuse puts.",
                $"Delete unneeded keys{(node.Now.TrimsHistory ? "" : " and compact")}, or restart the nodes with a "
                    + "larger --quota-backend-bytes.")
            : null;

    /// <summary>
    /// Checks the free disk space. Without space for another log segment, a node accepts no entries. A snapshot needs
    /// about the store's size, because the previous one is kept until the new one is complete.
    /// </summary>
    private static Finding? DiskSpaceFinding(NodeCheckup node) => node.Now.DiskFreeBytes switch
    {
        { } free when free < node.Now.SegmentBytes => new Finding(
            Severity.Broken, "disk-full",
            $"The disk of {node.Name} is full: {SizeText.Of(free)} free. The node refuses writes once its log needs "
                + "another segment; a leader tries to transfer leadership.",
            FreeSpace),
        { } free when free < node.Now.StoreBytes + (2 * node.Now.SegmentBytes) => new Finding(
            Severity.Weak, "disk-nearly-full",
            $"The disk of {node.Name} has {SizeText.Of(free)} left: its next snapshot needs about "
                + $"{SizeText.Of(node.Now.StoreBytes)}, and the log grows until that is written.",
            "Free space on that file system."),
        _ => null,
    };

    private static Finding? Filling(
        NodeCheckup node, Severity severity, string code, string what, Forecast? forecast, string toDo) =>
        forecast is { IsDue: true }
            ? new Finding(severity, code, Prediction($"the {what} of {node.Name}", forecast), toDo)
            : null;

    private static string Prediction(string what, Forecast forecast) =>
        $"At the growth rate of the last {TimeText.Of(forecast.WindowSeconds)}, {what} will be full in about "
            + $"{TimeText.Of(forecast.FullInSeconds)}.";

    /// <summary>
    /// Reports a slow disk, based on the node's recent syncs. If there are too few of those, and the node's release has
    /// no self-check of its own, it uses all syncs since the node started.
    /// </summary>
    private static Finding? Syncs(Checkup checkup, NodeCheckup node) => node switch
    {
        { RecentSyncs: { Count: >= SyncsMin } recent } =>
            recent.IsSlow ? Slow(node.Name, recent, $"in the last {checkup.Seconds:0.#} s") : null,
        { Now.SelfCheck: null, AllSyncs: { Count: >= SyncsMin, IsSlow: true } all } =>
            Slow(node.Name, all, "since it started"),
        _ => null,
    };
}
