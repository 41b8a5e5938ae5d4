using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

internal static partial class Log
{
    [LoggerMessage(2150, LogLevel.Information, "Data directory: {Path} ({State}).")]
    public static partial void DataDirectory(this ILogger logger, string path, string state);

    [LoggerMessage(2151, LogLevel.Warning,
        "The data directory {Path} has {Mistake} in its path and may be outside of the intended volume. It is used "
        + "because it exists. To correct it, stop the node, move the directory and change --data-dir.")]
    public static partial void DataPathLooksMistyped(this ILogger logger, string path, string mistake);

    [LoggerMessage(2152, LogLevel.Warning,
        "The data directory {Path} also holds data of etcd, which this node does not serve; see 'kvorum import'.")]
    public static partial void DataDirectoryHoldsEtcd(this ILogger logger, string path);
}
