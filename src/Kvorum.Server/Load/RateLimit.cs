namespace Kvorum.Server.Load;

/// <summary>A token bucket whose capacity is one second's worth of tokens. Thread-safe and lock-free.</summary>
/// <remarks>
/// The rate limiters of .NET are not used, because they take locks, allocate a <c>RateLimitLease</c> per request, and
/// cannot change their rate.
/// </remarks>
internal sealed class RateLimit(TimeProvider time)
{
    /// <summary>The timestamp at which the bucket is full again.</summary>
    private long _fullAt = long.MinValue;

    /// <returns>
    /// How long the caller must wait before using the token that it has taken. Null if the wait would exceed
    /// <c>waitMax</c>, in which case no token is taken.
    /// </returns>
    public TimeSpan? TryTake(long perSecond, TimeSpan waitMax)
    {
        var now = time.GetTimestamp();
        var second = time.TimestampFrequency;
        while (perSecond > 0)
        {
            var before = Volatile.Read(ref _fullAt);
            var after = Math.Max(before, now) + (second / perSecond);
            var wait = time.GetElapsedTime(now, Math.Max(now, after - second));
            if (wait > waitMax)
            {
                break;
            }

            if (Interlocked.CompareExchange(ref _fullAt, after, before) == before)
            {
                return wait;
            }
        }

        return null;
    }
}
