namespace Kvorum.Node;

/// <summary>
/// Turns elapsed time into ticks: the only place where the replica's time comes from. Replica thread only.
/// </summary>
internal sealed class TickClock(TimeProvider time, TimeSpan interval)
{
    /// <summary>The most ticks that a delayed replica processes at once. The rest of a pause is skipped.</summary>
    public const int TicksMax = 3;

    /// <summary>Pauses belong to one series unless the replica runs undisturbed for this many ticks.</summary>
    internal const int SeriesTicks = 200;

    private readonly Lock _lock = new();
    private readonly long _interval = Math.Max(1, (long)((Int128)interval.Ticks * time.TimestampFrequency / TimeSpan.TicksPerSecond));
    private long _last = time.GetTimestamp();
    private long _elapsed;
    private long _pausedAt;

    /// <summary>The two longest pauses of the current series, in ticks.</summary>
    private (long Longest, long Second) _pauses;

    /// <summary>What <see cref="TakeTicks"/> would return. Any thread.</summary>
    public long Due => Math.Clamp((time.GetTimestamp() - Volatile.Read(ref _last)) / _interval, 0, TicksMax);

    /// <summary>
    /// The clock for leases: ticks since startup, including the repeated pauses of a CPU-starved process. Thread-safe.
    /// </summary>
    /// <remarks>
    /// A single pause is skipped, because it may be a clock jump, which must not expire a lease early. A pause counts
    /// only if two of similar length occurred shortly before it.
    /// </remarks>
    public long Elapsed
    {
        get
        {
            lock (_lock)
            {
                return _elapsed + Counted((time.GetTimestamp() - _last) / _interval);
            }
        }
    }

    /// <summary>Ticks that passed since the last call.</summary>
    public int TakeTicks()
    {
        if (time.GetTimestamp() - _last < _interval)
        {
            return 0;
        }

        lock (_lock)
        {
            var ticks = (time.GetTimestamp() - _last) / _interval;
            _last += ticks * _interval;
            _elapsed += Counted(ticks);
            if (ticks <= TicksMax)
            {
                _pauses = _elapsed - _pausedAt > SeriesTicks ? default : _pauses;
                return (int)ticks;
            }

            // The process was paused. Skip the missed ticks, so that peers' messages are read before any timeout fires.
            _pauses = (Math.Max(_pauses.Longest, ticks), Math.Max(_pauses.Second, Math.Min(_pauses.Longest, ticks)));
            _pausedAt = _elapsed;
            return TicksMax;
        }
    }

    private long Counted(long ticks) => Math.Min(ticks, Math.Max(TicksMax, 2 * _pauses.Second));
}
