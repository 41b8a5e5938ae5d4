namespace Kvorum.Simulator;

/// <summary>
/// A node's monotonic clock. It may drift from virtual time, jump forward, or stand still while the node is paused.
/// </summary>
internal sealed class SimClock(SimWorld world) : TimeProvider
{
    private const long Million = 1_000_000;

    private long _worldBase;
    private long _localBase;
    private long _rate = Million;
    private long _wallOffset;

    public override long TimestampFrequency => Million;

    /// <summary>The node's time in its own microseconds.</summary>
    public long Local => _localBase + (world.Now - _worldBase) * _rate / Million;

    public override long GetTimestamp() => Local;

    public override DateTimeOffset GetUtcNow() =>
        DateTimeOffset.UnixEpoch.AddTicks((Local + _wallOffset) * TimeSpan.TicksPerMicrosecond);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        throw new NotSupportedException("A timer belongs to a process: use its ProcessClock.");

    /// <summary>
    /// Makes the clock run faster than virtual time by <paramref name="drift"/> parts per million, or slower if that is
    /// negative.
    /// </summary>
    public void Drift(int drift)
    {
        Rebase();
        _rate = Math.Max(Million / 100, Million + drift);
    }

    /// <summary>Advances the monotonic clock by the given amount in one jump.</summary>
    public void JumpForward(long microseconds)
    {
        Rebase();
        _localBase += microseconds;
    }

    /// <summary>Shifts the wall clock in either direction. No node logic may depend on it.</summary>
    public void JumpWall(long microseconds) => _wallOffset += microseconds;

    /// <summary>
    /// Winds the clock back as if it had been frozen since the virtual time <paramref name="worldTime"/>.
    /// </summary>
    public void StoodStillSince(long worldTime)
    {
        Rebase();
        _localBase -= (world.Now - worldTime) * _rate / Million;
    }

    /// <summary>Returns the global virtual time at which this clock will show <paramref name="local"/>.</summary>
    public long WorldTimeOf(long local)
    {
        var left = local - _localBase;
        return left <= 0 ? world.Now : _worldBase + (left * Million + _rate - 1) / _rate;
    }

    private void Rebase()
    {
        _localBase = Local;
        _worldBase = world.Now;
    }
}
