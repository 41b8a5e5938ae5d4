using System.Collections.Concurrent;

namespace Kvorum.Server.Tests.Budget;

/// <summary>A clock whose timers fire only when a test says so.</summary>
internal sealed class TimerTime : TimeProvider
{
    private readonly ConcurrentQueue<Action> _timers = new();

    /// <summary>Disposed timers fire too, as a real one can whose callback is queued already.</summary>
    public void Fire(int times = 1)
    {
        foreach (var fire in Enumerable.Repeat(_timers, times).SelectMany(timers => timers))
        {
            fire();
        }
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        _timers.Enqueue(() => callback(state));
        return base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }
}
