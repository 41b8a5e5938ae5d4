using System.Net.Sockets;
using Kvorum.Server.OnePort;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Hosting;

/// <summary>
/// Wraps a logger factory so that ASP.NET Core logs only warnings and errors, because writing its two log lines per
/// request would take longer than the request. Kestrel's rejections go to a <see cref="RefusalLog"/>.
/// </summary>
/// <remarks>
/// The log category of the per-request lines is disabled entirely. While it is enabled at any level, ASP.NET Core
/// allocates an activity and a logging scope for every request.
/// </remarks>
internal sealed class QuietHostLoggers(ILoggerFactory inner) : ILoggerFactory
{
    private const string KestrelCategory = "Microsoft.AspNetCore.Server.Kestrel";

    /// <summary>
    /// The event id of Kestrel's warning "HTTP/2 is not enabled …". The warning is suppressed because it does not
    /// apply: Kvorum's own middleware handles TLS and protocol detection.
    /// </summary>
    private const int Http2IsNotEnabled = 64;

    private const string RequestLines = "Microsoft.AspNetCore.Hosting.Diagnostics";

    private readonly RefusalLog _refusals = new(inner.CreateLogger(LogCategory.Refusals), TimeProvider.System);

    public ILogger CreateLogger(string categoryName)
    {
        if (categoryName == RequestLines)
        {
            return NullLogger.Instance;
        }

        var logger = inner.CreateLogger(categoryName);
        return categoryName.StartsWith("Microsoft.", StringComparison.Ordinal)
            ? new WarningsOnly(logger, categoryName, _refusals)
            : logger;
    }

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    public void Dispose()
    {
        // The caller owns the factory.
    }

    private sealed class WarningsOnly(ILogger inner, string category, RefusalLog refusals) : ILogger
    {
        private readonly LogLevel _levelMin = RefusalLog.NeedsDebug(category) ? LogLevel.Debug : LogLevel.Warning;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= _levelMin;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            // Do not log the SocketException for a client that has stopped answering TCP keep-alive probes, or for a
            // peer that has disconnected before its response. That is routine, and not worth a stack trace.
            var hasVanished = (logLevel is LogLevel.Warning && exception is SocketException)
                || exception is IOException
                {
                    InnerException: SocketException
                    {
                        SocketErrorCode: SocketError.Shutdown or SocketError.ConnectionReset,
                    },
                };
            if (!refusals.TryTake(eventId, state, exception) && logLevel >= LogLevel.Warning
                && inner.IsEnabled(logLevel)
                && !(category == KestrelCategory && (hasVanished || eventId.Id == Http2IsNotEnabled)))
            {
                inner.Log(logLevel, eventId, state, exception, formatter);
            }
        }
    }
}
