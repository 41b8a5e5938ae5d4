namespace Kvorum.Server;

/// <summary>
/// Limits one user's wasted renewals: repeats within a batch, and those that find no lease. Renewals are exempt from
/// the request rate, but cost log entries. Thread-safe.
/// </summary>
internal sealed class RenewalPace(TimeProvider time)
{
    private const int FreePerSecond = 1_000;

    /// <summary>More than a client sends for the shortest time to live.</summary>
    private const int PerLeaseAndSecond = 4;

    /// <summary>Covers what clients send after an outage, also for the leases that have expired meanwhile.</summary>
    private static readonly TimeSpan Burst = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private (long Count, long Until) _leases = (0, long.MinValue);
    private TimeSpan _debt;
    private long _countedAt = time.GetTimestamp();

    /// <summary>Half of the burst was used up at the last count.</summary>
    public bool IsShort { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <param name="countLeases">Counts all leases, since a user may renew those of others. Once a second.</param>
    /// <returns>How long a wasteful stream should wait.</returns>
    public TimeSpan Add(int wasted, Func<long> countLeases, TimeSpan delayMax)
    {
        lock (_lock)
        {
            var now = time.GetTimestamp();
            if (now >= _leases.Until)
            {
                // It falls slowly, because clients go on renewing leases that have just ended.
                _leases = (Math.Max(countLeases(), _leases.Count * 15 / 16), now + time.TimestampFrequency);
            }

            var cost = TimeSpan.FromSeconds(wasted) / (FreePerSecond + (PerLeaseAndSecond * _leases.Count));
            var left = Math.Max(0, (_debt - time.GetElapsedTime(_countedAt, now)).Ticks);
            (_debt, _countedAt) = (new(Math.Min(left + cost.Ticks, (Burst + delayMax).Ticks)), now);
            IsShort = _debt > Burst / 2;
            return _debt > Burst ? _debt - Burst : TimeSpan.Zero;
        }
    }
}
