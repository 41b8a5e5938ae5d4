using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>All log messages of the client. Their event ids are 4000–4179, and an id is never reused.</summary>
internal static partial class Log
{
    [LoggerMessage(EventId = 4000, Message = "{Endpoint} failed to serve {Method}: {Problem}. Retrying.")]
    public static partial void AttemptFailed(
        this ILogger logger, LogLevel level, string endpoint, string method, string problem);

    [LoggerMessage(EventId = 4001,
        Message = "The watch of {Range} disconnected: {Problem}. Resuming from revision {Revision}.")]
    public static partial void WatchBroke(
        this ILogger logger, LogLevel level, string range, string problem, long revision);

    [LoggerMessage(4002, LogLevel.Warning, "Lease {Lease} was not renewed: {Problem}. It expires in {Left}.")]
    public static partial void RenewalFailed(this ILogger logger, string lease, string problem, TimeSpan left);

    [LoggerMessage(4003, LogLevel.Error, "Lease {Lease} was lost: {Reason}.")]
    public static partial void LeaseLost(this ILogger logger, string lease, string reason);

    [LoggerMessage(4004, LogLevel.Warning,
        "Lease renewals are late, because the cluster is unavailable or the thread pool is busy. A renewal sent to "
        + "{Endpoint} from a dedicated thread also failed: {Problem}.")]
    public static partial void BusyRenewalFailed(this ILogger logger, string endpoint, string problem);

    [LoggerMessage(4005, LogLevel.Error, "{Endpoint} refused the login of user {User}: {Problem}.")]
    public static partial void LoginRefused(this ILogger logger, string endpoint, string? user, string problem);

    [LoggerMessage(4006, LogLevel.Information,
        "{Endpoint} serves requests again, after {Seconds} s and {Failures} failed attempts.")]
    public static partial void OutageEnded(this ILogger logger, string endpoint, double seconds, int failures);

    [LoggerMessage(4007, LogLevel.Error, "A callback for the end of lease {Lease} failed.")]
    public static partial void CallbackFailed(this ILogger logger, Exception failure, string lease);

    [LoggerMessage(4008, LogLevel.Warning, "{Note}")]
    public static partial void PortGuessed(this ILogger logger, string note);

    [LoggerMessage(4050, LogLevel.Warning,
        "The cluster was restored or replaced: {Evidence}. Watches, leases and locks end; dictionaries reload.")]
    public static partial void ClusterReplaced(this ILogger logger, string evidence);

    [LoggerMessage(4051, LogLevel.Error,
        "The cluster was restored or replaced: {Evidence}. Watches, leases and locks end; dictionaries reload. It was "
        + "at revision {Before} and is at {Now}, so revisions, ETags and fencing tokens will repeat.")]
    public static partial void RevisionsRepeat(this ILogger logger, string evidence, long before, long now);

    [LoggerMessage(4150, LogLevel.Warning,
        "Skipped key {Key} (revision {Revision}), which cannot be deserialized: {Problem}")]
    public static partial void ValueUnreadable(this ILogger logger, string key, long revision, string problem);

    [LoggerMessage(4151, LogLevel.Warning, "Dictionary {Name} has {Count} more unreadable values.")]
    public static partial void MoreUnreadable(this ILogger logger, string name, int count);

    [LoggerMessage(4152, LogLevel.Information,
        "Changes after revision {Revision} are compacted or undone; reloading dictionary {Name}.")]
    public static partial void CopyReadAnew(this ILogger logger, string name, long revision);

    [LoggerMessage(EventId = 4153,
        Message = "Dictionary {Name} cannot update past revision {Revision}; will retry: {Problem}")]
    public static partial void CopyBroke(
        this ILogger logger, LogLevel level, string name, string problem, long revision);

    [LoggerMessage(4154, LogLevel.Error, "Dictionary {Name} stopped updating at revision {Revision}.")]
    public static partial void CopyEnded(this ILogger logger, Exception reason, string name, long revision);

    [LoggerMessage(4155, LogLevel.Warning,
        "Revision {Revision} is committed but has not reached the local copy of dictionary {Name}.")]
    public static partial void WriteNotShown(this ILogger logger, string name, long revision);

    [LoggerMessage(4156, LogLevel.Warning, "A value of type {Type} is stored, but {Problem}")]
    public static partial void ValueChanged(this ILogger logger, Type type, string problem);

    [LoggerMessage(EventId = 4166, Message =
        "The handler of queue {Queue} cannot be constructed. The worker pauses, and uses no attempt. Item: {Key}")]
    public static partial void HandlerNotCreated(
        this ILogger logger, LogLevel level, Exception? failure, string queue, string key);

    [LoggerMessage(4167, LogLevel.Warning,
        "Attempt {Attempt} of a job in queue {Queue} exceeded its JobTimeout of {Limit}. Item: {Key}")]
    public static partial void JobOverdue(this ILogger logger, long attempt, string queue, TimeSpan limit, string key);

    [LoggerMessage(4168, LogLevel.Warning,
        "Attempt {Attempt} of a job in queue {Queue} finished, but its completion was not confirmed, so it may run "
        + "again. Item: {Key}")]
    public static partial void CompletionUnknown(this ILogger logger, long attempt, string queue, string key);

    [LoggerMessage(4169, LogLevel.Warning, "Cannot store the error of the dead letter {Key}: {Problem}")]
    public static partial void ErrorNotStored(this ILogger logger, string key, string problem);

    [LoggerMessage(4170, LogLevel.Warning,
        "The end of attempt {Attempt} of {Key} was not recorded: {Problem} The attempt counts. If any remain, the "
        + "item returns without a delay.")]
    public static partial void FailureNotRecorded(this ILogger logger, long attempt, string key, string problem);

    [LoggerMessage(4171, LogLevel.Warning, "Attempt {Attempt} of a queue's item failed: {Problem}")]
    public static partial void ItemUnreadable(this ILogger logger, long attempt, string problem);

    [LoggerMessage(4172, LogLevel.Warning,
        "After {Attempts} attempts, an item became the dead letter {Key}. Item: {ItemKey}")]
    public static partial void ItemDied(this ILogger logger, long attempts, string key, string itemKey);

    [LoggerMessage(4173, LogLevel.Debug, "A queue does without {What}: {Problem}")]
    public static partial void QueueDoesWithout(this ILogger logger, string what, string problem);

    [LoggerMessage(4174, LogLevel.Warning, "The queue's other items pass {Key}, which cannot be delivered: {Problem}")]
    public static partial void ItemPassed(this ILogger logger, string key, string problem);

    [LoggerMessage(4175, LogLevel.Warning, "Attempt {Attempt} of a job in queue {Queue} failed. Item: {Key}")]
    public static partial void JobFailed(
        this ILogger logger, Exception failure, long attempt, string queue, string key);

    [LoggerMessage(4176, LogLevel.Warning,
        "Attempt {Attempt} of a job in queue {Queue} was cancelled, because its reservation was lost. Item: {Key}")]
    public static partial void JobLost(this ILogger logger, long attempt, string queue, string key);

    [LoggerMessage(EventId = 4177, Message = "The worker of queue {Queue} cannot take an item; will retry: {Problem}")]
    public static partial void TakeFailed(this ILogger logger, LogLevel level, string queue, string problem);
}
