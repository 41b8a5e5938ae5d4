using Kvorum.Server.Documents;
using Kvorum.Server.Health;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>Diagnoses scheduled backups that fail or are late.</summary>
internal static class BackupFindings
{
    /// <summary>
    /// Extra time before a backup is reported as overdue. If the backup interval is short, writing a backup may take
    /// longer than the interval.
    /// </summary>
    private const long GraceSeconds = 60;

    public static IEnumerable<Finding> Of(Checkup checkup) => checkup.Responding.Select(Of).OfType<Finding>();

    private static Finding? Of(NodeCheckup node) => node.Now.Backup switch
    {
        { Problem: { } problem } backup => new Finding(
            Severity.Weak, "backup-failed",
            $"The scheduled backup of {node.Name} failed ({backup.Summary}): {problem}",
            $"Check the node's quorum, and the mount, permissions and free space of {backup.Directory}. The node "
                + "retries automatically.")
        { Nodes = [node.Name] },
        { IsPostponed: false } backup when backup.AgeSeconds > (2 * backup.IntervalSeconds) + GraceSeconds =>
            new Finding(
                Severity.Weak, "backup-overdue",
                $"The scheduled backup of {node.Name} is overdue ({backup.Summary}).",
                $"Check whether the disk of {backup.Directory} is slow or hung, or raise --backup-interval.")
            { Nodes = [node.Name] },
        _ => null,
    };
}
