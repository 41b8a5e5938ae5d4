using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>Makes one endpoint's outage one warning at its beginning and one message at its end. Thread-safe.</summary>
internal sealed class OutageLog
{
    private readonly object _lock = new();
    private volatile int _failures;
    private long _beganAt;
    private bool _needsQuorum;

    /// <param name="needsQuorum">The request was not one that a node can serve alone.</param>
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

    /// <param name="hasQuorum">False for a request that a node serves alone, which ends no loss of quorum.</param>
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

            (failures, duration) = (_failures, Stopwatch.GetElapsedTime(_beganAt));
            _failures = 0;
        }

        logger.OutageEnded(endpoint, Math.Round(duration.TotalSeconds, 1), failures);
    }
}
