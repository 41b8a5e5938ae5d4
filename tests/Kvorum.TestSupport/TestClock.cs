using System.Collections.Concurrent;
using System.Threading.Channels;

namespace Kvorum.TestSupport;

/// <summary>
/// A clock whose timestamp, date and timers are controlled separately, so code that uses the wrong one fails its test.
/// By default the timestamp stands still, and the date and timers are real. To move all three together, use
/// <see cref="Microsoft.Extensions.Time.Testing.FakeTimeProvider"/>.
/// </summary>
/// <param name="uptime">The first timestamp.</param>
public sealed class TestClock(TimeSpan uptime = default) : TimeProvider
{
    private readonly ConcurrentQueue<Action> _timers = new();
    private readonly Channel<(TimeSpan Delay, Action Fire)> _newTimers = Channel.CreateUnbounded<(TimeSpan, Action)>();
    private long _ticks = uptime.Ticks;
    private int _reads;

    /// <summary>Whether the timestamp also advances with real time.</summary>
    public bool IsRunning { get; init; }

    /// <summary>Whether timers fire only through <see cref="FireTimers"/> and <see cref="NextTimerAsync"/>.</summary>
    public bool HoldsTimers { get; init; }

    /// <summary>A fixed date, or null for the real date plus <see cref="DateShift"/>.</summary>
    public DateTimeOffset? Now { get; set; }

    public TimeSpan DateShift { get; set; }

    public int TimestampReads => Volatile.Read(ref _reads);

    /// <summary>Moves only the timestamp.</summary>
    public void Advance(TimeSpan time) => Interlocked.Add(ref _ticks, time.Ticks);

    public override long GetTimestamp()
    {
        Interlocked.Increment(ref _reads);
        var advanced = (Int128)Interlocked.Read(ref _ticks) * TimestampFrequency / TimeSpan.TicksPerSecond;
        return (long)advanced + (IsRunning ? base.GetTimestamp() : 0);
    }

    public override DateTimeOffset GetUtcNow() => Now ?? (base.GetUtcNow() + DateShift);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        if (HoldsTimers)
        {
            _timers.Enqueue(() => callback(state));
            _newTimers.Writer.TryWrite((dueTime, () => callback(state)));
            dueTime = period = Timeout.InfiniteTimeSpan;
        }

        return base.CreateTimer(callback, state, dueTime, period);
    }

    /// <summary>Disposed timers fire too, as a real one can if its callback is already queued.</summary>
    public void FireTimers(int times = 1)
    {
        foreach (var fire in Enumerable.Repeat(_timers, times).SelectMany(timers => timers))
        {
            fire();
        }
    }

    /// <summary>Waits for the next timer with this delay. The result moves a fixed date on and fires it.</summary>
    public async Task<Action> NextTimerAsync(TimeSpan delay)
    {
        using var timeout = new CancellationTokenSource(Wait.Usual);
        var timer = await _newTimers.Reader.ReadAllAsync(timeout.Token)
            .FirstAsync(timer => timer.Delay == delay, timeout.Token);
        return () =>
        {
            Now += delay;
            timer.Fire();
        };
    }
}
