using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Snapshots;

internal static partial class SnapshotLog
{
    [LoggerMessage(2190, LogLevel.Warning,
        "The backup at revision {Revision} has all keys but no history: in etcd's format, old versions of lists would "
        + "take more than {BytesMax} bytes. Set or shorten --auto-compaction-retention to keep history in backups.")]
    public static partial void BackupOmitsHistory(this ILogger logger, long revision, long bytesMax);
}
