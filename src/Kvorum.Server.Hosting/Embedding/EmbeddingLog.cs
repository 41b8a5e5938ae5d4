using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting.Embedding;

internal static partial class EmbeddingLog
{
    [LoggerMessage(2050, LogLevel.Error,
        "Node '{Name}' has stopped; the host application continues without it until restarted: {Reason}")]
    public static partial void EmbeddedNodeEnded(this ILogger logger, string name, string reason);

    [LoggerMessage(2051, LogLevel.Error, "Node '{Name}' did not close cleanly after it stopped.")]
    public static partial void EmbeddedNodeNotClosed(this ILogger logger, Exception error, string name);

    [LoggerMessage(2052, LogLevel.Information, "Waiting for a majority of the cluster's members: {Reason}")]
    public static partial void WaitingForQuorum(this ILogger logger, string reason);

    [LoggerMessage(2053, LogLevel.Warning,
        "Node '{Name}' has no data in {Path}. Unless another member has some, the cluster starts empty. After its "
        + "first start, keep that directory on a persistent disk and set --initial-cluster-state existing.")]
    public static partial void EmbeddedNodeIsEmpty(this ILogger logger, string name, string path);
}
