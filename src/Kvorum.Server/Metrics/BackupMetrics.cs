namespace Kvorum.Server;

internal static class BackupMetrics
{
    public static void Write(PrometheusWriter page, BackupStatus? backup)
    {
        if (backup is null)
        {
            return;
        }

        page.Gauge("kvorum_backup_age_seconds", "Age of the last verified backup; +Inf while there is none.",
            backup.AgeSeconds ?? double.PositiveInfinity);
        page.Gauge("kvorum_backup_interval_seconds", "Configured time between backups.", backup.IntervalSeconds);
        page.Gauge("kvorum_backup_postponed", "1 while a backup waits for the end of a migration.",
            backup.IsPostponed ? 1 : 0);
        page.Counter("kvorum_backup_failures_total", "Failed backup attempts.", backup.Failures);
    }
}
