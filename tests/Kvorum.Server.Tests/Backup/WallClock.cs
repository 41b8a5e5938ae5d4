using System.Threading.Channels;

namespace Kvorum.Server.Tests.Backup;

/// <summary>A date that a test sets, and timers that fire only when it says so.</summary>
internal sealed class WallClock : TimeProvider
{
    private readonly Channel<(TimeSpan Delay, Action Fire)> _timers = Channel.CreateUnbounded<(TimeSpan, Action)>();

    public DateTimeOffset Now { get; set; } = new(2030, 1, 2, 3, 0, 0, TimeSpan.Zero);

    public override DateTimeOffset GetUtcNow() => Now;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        _timers.Writer.TryWrite((dueTime, () => callback(state)));
        return base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Waits for the next timer with this delay; the result lets it elapse.</summary>
    public async Task<Action> NextTimerAsync(TimeSpan delay)
    {
        using var timeout = new CancellationTokenSource(Peers.TestNode.Patience);
        var timer = await _timers.Reader.ReadAllAsync(timeout.Token)
            .FirstAsync(timer => timer.Delay == delay, timeout.Token);
        return () =>
        {
            Now += delay;
            timer.Fire();
        };
    }
}
