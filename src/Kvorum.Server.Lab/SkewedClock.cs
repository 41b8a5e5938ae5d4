namespace Kvorum.Server.Lab;

/// <summary>
/// A clock for a node's ticks that can run faster or slower than real time, but never jumps. Thread-safe.
/// </summary>
internal sealed class SkewedClock(TimeProvider time) : TimeProvider
{
    private readonly Lock _lock = new();
    private double _factor = 1;
    private long _realFrom = time.GetTimestamp();
    private long _shownFrom = time.GetTimestamp();

    public override long TimestampFrequency => time.TimestampFrequency;

    public override TimeZoneInfo LocalTimeZone => time.LocalTimeZone;

    /// <summary>The clock's speed from now on, relative to real time.</summary>
    public double Factor
    {
        set
        {
            lock (_lock)
            {
                var real = time.GetTimestamp();
                _shownFrom = Shown(real);
                _realFrom = real;
                _factor = value;
            }
        }
    }

    public override long GetTimestamp()
    {
        lock (_lock)
        {
            return Shown(time.GetTimestamp());
        }
    }

    /// <summary>Returns the real wall-clock time. Only the monotonic clock (<c>GetTimestamp</c>) is skewed.</summary>
    public override DateTimeOffset GetUtcNow() => time.GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        time.CreateTimer(callback, state, dueTime, period);

    private long Shown(long real) => _shownFrom + (long)((real - _realFrom) * _factor);
}
