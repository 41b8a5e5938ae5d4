using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

internal static partial class Log
{
    [LoggerMessage(2700, LogLevel.Error, "The audit log cannot be written, so events are dropped: {Reason}")]
    public static partial void AuditFailed(this ILogger logger, string reason);
}
