namespace Kvorum.Simulator;

/// <summary>
/// A process's view of its node's clock. Its one-shot timers are delayed while the process is paused, and never fire
/// after it has exited.
/// </summary>
internal sealed class ProcessClock(SimProcess process) : TimeProvider
{
    private readonly SimClock _clock = process.Node.Clock;

    public override long TimestampFrequency => _clock.TimestampFrequency;

    public override long GetTimestamp() => _clock.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => _clock.GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(dueTime, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfNotEqual(period, Timeout.InfiniteTimeSpan);
        var timer = new OneShotTimer(process, () => callback(state));
        process.World.At(_clock.WorldTimeOf(_clock.Local + (dueTime.Ticks / TimeSpan.TicksPerMicrosecond)), timer);
        return timer;
    }

    private sealed class OneShotTimer(SimProcess process, Action callback) : ProcessEvent(process), ITimer
    {
        private Action? _callback = callback;

        public bool Change(TimeSpan dueTime, TimeSpan period) =>
            throw new NotSupportedException("A simulated timer cannot be changed.");

        public void Dispose() => _callback = null;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        protected override void Execute() => _callback?.Invoke();
    }
}
