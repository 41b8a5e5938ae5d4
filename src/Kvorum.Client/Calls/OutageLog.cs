using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// Limits the logging of an endpoint's outage to a warning when it starts and a message when it ends. Thread-safe.
/// </summary>
internal sealed class OutageLog
{
    private readonly Lock _lock = new();
    private volatile int _failures;
    private long _beganAt;
    private bool _needsQuorum;

    /// <param name="needsQuorum">Whether the failed request needed a quorum.</param>
    /// <returns>The level at which to log this failure.</returns>
    public LogLevel Failed(bool needsQuorum)
    {
        lock (_lock)
        {
            var isFirst = _failures == 0;
            _beganAt = isFirst ? Stopwatch.GetTimestamp() : _beganAt;
            _needsQuorum = needsQuorum || (_needsQuorum && !isFirst);
            _failures = Math.Min(_failures, int.MaxValue - 1) + 1;
            return isFirst ? LogLevel.Warning : LogLevel.Debug;
        }
    }

    /// <param name="hasQuorum">
    /// Whether the successful request needed a quorum. Only such a request ends a quorum outage.
    /// </param>
    public void Served(ILogger logger, string endpoint, bool hasQuorum)
    {
        if (_failures == 0)
        {
            return;
        }

        int failures;
        TimeSpan duration;
        lock (_lock)
        {
            if (_failures == 0 || (_needsQuorum && !hasQuorum))
            {
                return;
            }

            failures = _failures;
            duration = Stopwatch.GetElapsedTime(_beganAt);
            _failures = 0;
        }

        logger.OutageEnded(endpoint, Math.Round(duration.TotalSeconds, 1), failures);
    }
}
