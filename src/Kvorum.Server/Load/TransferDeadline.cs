using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Load;

/// <summary>
/// Aborts a request whose client falls behind <see cref="ServerLimits.TransferBytesPerSecondMin"/> by more than a
/// grace period, but only while memory is scarce.
/// </summary>
internal sealed class TransferDeadline : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly TimeSpan _grace;
    private readonly ITimer _timer;
    private TimeSpan _left;
    private bool _isOver;

    /// <param name="use">
    /// <c>Bodies</c> while the client sends a request, or <c>Responses</c> while it reads one.
    /// </param>
    public TransferDeadline(MemoryBudget budget, HttpContext http, Tenant tenant, MemoryUse use)
    {
        _left = _grace = use is MemoryUse.Bodies ? ServerLimits.SenderGrace : ServerLimits.ReaderGrace;
        _timer = budget.Time.CreateTimer(_ => Check(budget, http, tenant, use), null, CheckInterval, CheckInterval);
    }

    /// <summary>
    /// Extends the deadline by the time that these bytes take at the minimum rate. Unused time carries over only up to
    /// the grace period, so a fast start does not excuse a later stall.
    /// </summary>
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

    private void Check(MemoryBudget budget, HttpContext http, Tenant tenant, MemoryUse use)
    {
        lock (_lock)
        {
            _left -= CheckInterval;
            if (!_isOver && _left < TimeSpan.Zero && budget.IsScarce)
            {
                _isOver = true;
                budget.CountAbort(use, tenant);
                http.Abort();
            }
        }
    }
}
