using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Auth;

internal static partial class Log
{
    [LoggerMessage(2700, LogLevel.Error,
        "The audit log cannot be written, so events wait in memory and audited writes are refused: {Reason}")]
    public static partial void AuditFailed(this ILogger logger, string reason);

    [LoggerMessage(2750, LogLevel.Error, "The node stops, and the audit log did not take these events: {Lines}")]
    public static partial void AuditNotWritten(this ILogger logger, string lines);

    [LoggerMessage(2751, LogLevel.Warning,
        "Refused the login of user \"{User}\", whose stored password is empty. Set a password.")]
    public static partial void EmptyPasswordRefused(this ILogger logger, string user);
}
