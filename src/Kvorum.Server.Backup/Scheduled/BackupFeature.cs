using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Health;
using Kvorum.Server.Jobs;
using Kvorum.Server.Requests;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>Connects scheduled backups to their server.</summary>
internal sealed class BackupFeature(BackupSchedule schedule) : IFeature
{
    public BackupStatus Status => schedule.Status();

    /// <returns>Null for a node without scheduled backups.</returns>
    public static BackupFeature? Of(ServerContext context, ILogger logger) =>
        BackupSettings.Of(context.Options) is { } settings
            ? new(new BackupSchedule(context, settings, new FileDisk(), context.Time, logger))
            : null;

    public void Start(JobRunner jobs) => jobs.Start(Job.ScheduledBackup, schedule.RunAsync);

    public void Describe(NodeReport report, bool isForRoot) => report.Backup = Status;

    public IEnumerable<Finding> Diagnose(NodeReport own) => BackupFindings.Of(Checkup.Of(own));

    public void WriteMetrics(PrometheusWriter page, NodeStatus status)
    {
        var backup = Status;
        page.Gauge("kvorum_backup_age_seconds", "Age of the last verified backup; +Inf while there is none.",
            backup.AgeSeconds ?? double.PositiveInfinity);
        page.Gauge("kvorum_backup_interval_seconds", "Configured time between backups.", backup.IntervalSeconds);
        page.Gauge("kvorum_backup_postponed", "1 while a backup waits for the end of a migration.",
            backup.IsPostponed ? 1 : 0);
        page.Counter("kvorum_backup_failures_total", "Failed backup attempts.", backup.Failures);
    }
}
