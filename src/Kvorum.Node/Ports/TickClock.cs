namespace Kvorum.Node;

/// <summary>
/// Turns elapsed time into ticks: the only place where the replica's time comes from. Replica thread only.
/// </summary>
internal sealed class TickClock(TimeProvider time, TimeSpan interval)
{
    /// <summary>The most ticks a late replica catches up with at once; the rest of a pause is forgotten.</summary>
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

    /// <summary>The time of leases: ticks since the start, with the pauses of a starved process. Any thread.</summary>
    /// <remarks>
    /// A single pause is still forgotten: it may be a jump of the clock, which must not end a lease early. A pause
    /// counts once two of about its length came shortly before it.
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

            // The process was paused. Peers' messages are read first, and time goes on from here.
            _pauses = (Math.Max(_pauses.Longest, ticks), Math.Max(_pauses.Second, Math.Min(_pauses.Longest, ticks)));
            _pausedAt = _elapsed;
            return TicksMax;
        }
    }

    private long Counted(long ticks) => Math.Min(ticks, Math.Max(TicksMax, 2 * _pauses.Second));
}
