using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Scheduled;

internal static partial class BackupLog
{
    [LoggerMessage(2600, LogLevel.Information, "Saved and verified the backup {File}.")]
    public static partial void BackupSaved(this ILogger logger, string file);

    [LoggerMessage(2601, LogLevel.Warning, "The scheduled backup failed and will be retried: {Reason}")]
    public static partial void BackupFailed(this ILogger logger, string reason);

    [LoggerMessage(2602, LogLevel.Information, "Deleted the old backup {File}.")]
    public static partial void BackupDeleted(this ILogger logger, string file);

    [LoggerMessage(2603, LogLevel.Information, "A backup is due, and waits for the end of the migration.")]
    public static partial void BackupPostponed(this ILogger logger);
}
