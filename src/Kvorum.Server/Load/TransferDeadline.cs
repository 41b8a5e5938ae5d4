using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>
/// Aborts a request whose client falls behind <see cref="ServerLimits.TransferBytesPerSecondMin"/> by more than a
/// grace period, but only while memory is scarce.
/// </summary>
internal sealed class TransferDeadline : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly MemoryBudget _budget;
    private readonly HttpContext _http;
    private readonly TimeSpan _grace;
    private readonly Lock _lock = new();
    private readonly ITimer _timer;
    private TimeSpan _left;
    private bool _isOver;

    public TransferDeadline(MemoryBudget budget, HttpContext http, TimeSpan grace)
    {
        (_budget, _http, _grace, _left) = (budget, http, grace, grace);
        _timer = budget.Time.CreateTimer(_ => Check(), null, CheckInterval, CheckInterval);
    }

    /// <summary>Allows time for more bytes. A fast start earns no credit for a later stall.</summary>
    public void Extend(long bytes)
    {
        lock (_lock)
        {
            _left = TimeSpan.FromTicks(Math.Clamp(_left.Ticks, 0, _grace.Ticks))
                + TimeSpan.FromSeconds((double)bytes / ServerLimits.TransferBytesPerSecondMin);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isOver = true; // The web server reuses the context, so a late abort would hit another request.
        }

        _timer.Dispose();
    }

    private void Check()
    {
        lock (_lock)
        {
            _left -= CheckInterval;
            if (!_isOver && _left < TimeSpan.Zero && _budget.IsScarce)
            {
                _isOver = true;
                _http.Abort();
            }
        }
    }
}
