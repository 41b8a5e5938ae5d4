using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Archive;

internal static partial class ArchiveLog
{
    [LoggerMessage(2610, LogLevel.Information, "Archiving to timeline {Timeline} of {Location}.")]
    public static partial void ArchiveOpened(this ILogger logger, string timeline, string location);

    [LoggerMessage(2611, LogLevel.Information, "Archived a full backup at revision {Revision}.")]
    public static partial void ArchivedFullBackup(this ILogger logger, long revision);

    [LoggerMessage(2612, LogLevel.Warning, "Writing the archive failed and will be retried: {Reason}")]
    public static partial void ArchiveFailed(this ILogger logger, string reason);

    [LoggerMessage(2613, LogLevel.Warning,
        "The archive has a gap after revision {Revision}: {Reason}. A new full backup follows.")]
    public static partial void ArchiveHasGap(this ILogger logger, long revision, string reason);

    [LoggerMessage(2614, LogLevel.Warning,
        "Cannot continue this cluster's history in the archive, and started the timeline {Timeline}: {Reason}.")]
    public static partial void ArchiveStartedAgain(this ILogger logger, string timeline, string reason);

    [LoggerMessage(2615, LogLevel.Information,
        "Deleted {Fulls} full backups and {Logs} log files of the timeline {Timeline}, which expired, up to {Time}.")]
    public static partial void ArchivePruned(this ILogger logger, int fulls, int logs, string timeline, string time);

    [LoggerMessage(2616, LogLevel.Information,
        "Keeping the expired timeline {Timeline}, because this cluster is not known to have replaced its writer. "
        + "Remove its folder when nobody needs it.")]
    public static partial void ArchiveKeepsTimeline(this ILogger logger, string timeline);

    [LoggerMessage(2617, LogLevel.Information,
        "This node may not delete in {Location}, so --archive-retention has no effect and the archive keeps growing.")]
    public static partial void ArchiveKeepsEverything(this ILogger logger, string location);
}
