using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Lab;

internal static partial class LabLog
{
    [LoggerMessage(2060, LogLevel.Warning,
        "--lab: {Callers} can inject faults into this node. Do not use it for important data.")]
    public static partial void HasLab(this ILogger logger, string callers);

    [LoggerMessage(2061, LogLevel.Warning, "Cannot send the lab's faults to node {Name}: {Reason}")]
    public static partial void LabNewsRefused(this ILogger logger, string name, string reason);

    [LoggerMessage(2062, LogLevel.Error, "The lab could not restart node {Name}: {Reason}")]
    public static partial void LabNodeNotOpened(this ILogger logger, string name, string reason);

    [LoggerMessage(2063, LogLevel.Warning, "Node {Name} did not close cleanly after the lab stopped it.")]
    public static partial void LabNodeNotClosed(this ILogger logger, Exception error, string name);
}
