using Kvorum.Server.Documents;

namespace Kvorum.Server.Health;

/// <summary>Forecasts when a resource will be exhausted, from samples of its usage. Not thread-safe.</summary>
/// <remarks>
/// There are three windows: a minute, an hour and a day. Each is divided into four periods, and the lowest usage in
/// each period is kept. The growth rate is the smallest rise from one period to the next, so neither a single import
/// nor a sawtooth pattern is mistaken for growth.
/// </remarks>
internal sealed class GrowthTrend
{
    private const int Periods = 4;

    private readonly Window[] _windows = [new(15), new(15 * 60), new(6 * 3600)];

    /// <summary>Records a sample of the usage and returns the resulting forecast.</summary>
    /// <param name="second">The sample's time, in seconds of a monotonic clock.</param>
    /// <param name="remaining">The bytes that are still available.</param>
    /// <returns>
    /// If any window forecasts exhaustion soon enough to warn about, the earliest such forecast. Otherwise the forecast
    /// of the longest window that shows growth, or null if no window shows growth.
    /// </returns>
    public Forecast? Add(long second, long used, long remaining)
    {
        Forecast[] forecasts = [.. _windows.Select(window => window.Add(second, used, remaining)).OfType<Forecast>()];
        return forecasts.Where(forecast => forecast.IsDue).MinBy(forecast => forecast.FullInSeconds)
            ?? forecasts.LastOrDefault();
    }

    private sealed class Window(int periodSeconds)
    {
        /// <summary>
        /// The lowest usage in each period, oldest first. Forecasts ignore the last entry, because the minimum of the
        /// current period may still fall.
        /// </summary>
        private readonly List<long> _lows = [];
        private long _period;

        public Forecast? Add(long second, long used, long remaining)
        {
            var period = second / periodSeconds;
            if (period > _period + 1)
            {
                _lows.Clear(); // Samples are missing because the process was paused.
            }

            if (period != _period || _lows.Count == 0)
            {
                _lows.Add(used);
                _lows.RemoveRange(0, Math.Max(0, _lows.Count - Periods - 2));
            }

            _period = period;
            _lows[^1] = Math.Min(_lows[^1], used);
            var rise = _lows.Count > Periods + 1 ? Enumerable.Range(0, Periods).Min(i => _lows[i + 1] - _lows[i]) : 0;
            return rise > 0
                ? new Forecast((long)((double)Math.Max(0, remaining) / rise * periodSeconds), Periods * periodSeconds)
                : null;
        }
    }
}
