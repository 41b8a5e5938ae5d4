using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Mirror;

internal static partial class MirrorLog
{
    [LoggerMessage(2121, LogLevel.Warning,
        "Mirror {Target}: cannot record its location in the data directory: {Reason}")]
    public static partial void MirrorClaimNotSaved(this ILogger logger, string target, string reason);

    [LoggerMessage(2070, LogLevel.Information,
        "Mirror {Target}: starting a full sync ({Keys}) and removing keys that are not in the cluster ({Removed}).")]
    public static partial void MirrorFills(this ILogger logger, string target, string keys, string removed);

    [LoggerMessage(2071, LogLevel.Information, "Mirror {Target}: {Done} of {Keys} written.")]
    public static partial void MirrorProgress(this ILogger logger, string target, long done, string keys);

    [LoggerMessage(2072, LogLevel.Information,
        "Mirror {Target} is in sync: {Keys} at revision {Revision}, after {Seconds:0.0} s.")]
    public static partial void MirrorIsWhole(
        this ILogger logger, string target, string keys, long revision, double seconds);

    [LoggerMessage(2073, LogLevel.Information, "Mirror {Target}: resuming from revision {Revision}.")]
    public static partial void MirrorContinues(this ILogger logger, string target, long revision);

    [LoggerMessage(2074, LogLevel.Warning,
        "Mirror {Target}: repaired {Keys} changed by another client. For '{Key}', found {Found}. Only the mirror "
        + "should write there.")]
    public static partial void MirrorRepaired(
        this ILogger logger, string target, string keys, string key, string found);

    [LoggerMessage(2075, LogLevel.Warning,
        "Mirror {Target}: removed {Keys} created by another client, such as '{Key}'. Only the mirror should write "
        + "there.")]
    public static partial void MirrorRemoved(this ILogger logger, string target, string keys, string key);

    [LoggerMessage(2076, LogLevel.Warning, "Mirror {Target}: {Reason}. Retrying in the background.")]
    public static partial void MirrorWaits(this ILogger logger, string target, string reason);

    [LoggerMessage(2077, LogLevel.Warning, "Mirror {Target}: {Reason}; resynchronizing.")]
    public static partial void MirrorBegins(this ILogger logger, string target, string reason);

    [LoggerMessage(2079, LogLevel.Warning,
        "Mirror {Target}: the server silently evicts keys when it is full (maxmemory-policy {Policy}), including "
        + "mirrored keys. Set maxmemory-policy to noeviction.")]
    public static partial void MirrorMayBeEvicted(this ILogger logger, string target, string policy);

    [LoggerMessage(2078, LogLevel.Error, "Mirror {Target} failed unexpectedly; restarting it.")]
    public static partial void MirrorFailed(this ILogger logger, Exception error, string target);
}
