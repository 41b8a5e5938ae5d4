using Microsoft.Extensions.Logging;

namespace Kvorum.Commands;

/// <summary>The log messages of the 'serve' command. Event ids start at 3000 and are never reused.</summary>
internal static partial class Log
{
    [LoggerMessage(3000, LogLevel.Warning, "Setting: {Warning}")]
    public static partial void SettingWarning(this ILogger log, string warning);

    [LoggerMessage(3002, LogLevel.Information, "Stopping: {Reason}")]
    public static partial void Stopping(this ILogger log, string reason);

    [LoggerMessage(3003, LogLevel.Critical, "Node {Name} stopped on a fatal error: {Reason}")]
    public static partial void StoppedByItself(this ILogger log, string name, string reason);

    [LoggerMessage(3004, LogLevel.Error, "Shutdown timed out after {Seconds} s; exiting")]
    public static partial void StopTimedOut(this ILogger log, double seconds);

    [LoggerMessage(3070, LogLevel.Critical, "{Reason}")]
    public static partial void Failed(this ILogger log, string reason);

    [LoggerMessage(3040, LogLevel.Warning,
        "This node was removed, or its cluster never formed. Deleting its data in {Path} to start as a new node.")]
    public static partial void DeletingObsoleteData(this ILogger log, string path);

    [LoggerMessage(3041, LogLevel.Information, "Enabled authentication, because --root-password-file is set.")]
    public static partial void AuthEnabled(this ILogger log);

    [LoggerMessage(3042, LogLevel.Error, "Cannot enable authentication, so clients are refused: {Reason} Retrying.")]
    public static partial void AuthNotEnabled(this ILogger log, string reason);

    [LoggerMessage(3020, LogLevel.Warning, "Cannot notify systemd at {Socket}: {Reason}")]
    public static partial void NotifyFailed(this ILogger log, string socket, string reason);

    [LoggerMessage(3030, LogLevel.Information, "Exporting traces to {Collector} ({Protocol})")]
    public static partial void ExportingTraces(this ILogger log, string collector, string protocol);

    [LoggerMessage(3031, LogLevel.Warning, "Traces are not exported: {Reason}")]
    public static partial void TracesNotExported(this ILogger log, string reason);

    [LoggerMessage(3032, LogLevel.Warning,
        "Cannot export traces to {Collector}; spans are dropped. Check the collector and OTEL_EXPORTER_OTLP_PROTOCOL")]
    public static partial void TraceExportFailed(this ILogger log, string collector);

    [LoggerMessage(3033, LogLevel.Information, "Exporting traces to {Collector} again")]
    public static partial void TraceExportResumed(this ILogger log, string collector);
}
