namespace Kvorum.Node;

/// <summary>
/// Converts elapsed time into ticks, and is the replica's only source of ticks. Used on the replica's thread, unless
/// stated otherwise.
/// </summary>
internal sealed class TickClock(TimeProvider time, TimeSpan interval)
{
    /// <summary>
    /// The most ticks that the replica processes at once after a delay. If more ticks have passed, the excess is
    /// discarded.
    /// </summary>
    public const int TicksMax = 3;

    /// <summary>
    /// Earlier pauses of the process are forgotten once it has run for this many ticks without pausing.
    /// </summary>
    internal const int SeriesTicks = 200;

    private readonly Lock _lock = new();
    private readonly long _interval = Math.Max(1, (long)((Int128)interval.Ticks * time.TimestampFrequency / TimeSpan.TicksPerSecond));
    private long _last = time.GetTimestamp();
    private long _elapsed;
    private long _pausedAt;

    /// <summary>
    /// The two longest recent pauses of this process, in ticks. They are forgotten after <c>SeriesTicks</c> ticks
    /// without a pause.
    /// </summary>
    private (long Longest, long Second) _pauses;

    /// <summary>The number of ticks that <see cref="TakeTicks"/> would return now. Thread-safe.</summary>
    public long Due => Math.Clamp((time.GetTimestamp() - Volatile.Read(ref _last)) / _interval, 0, TicksMax);

    /// <summary>
    /// The time that is used for lease expiry, in ticks since startup. It includes time for which the process was
    /// paused only if pauses recur, as they do when the process is starved of CPU. Thread-safe.
    /// </summary>
    /// <remarks>
    /// An isolated pause is not counted, because it may really be a clock jump, which must not expire a lease early. A
    /// pause is counted only if two other pauses of similar length occurred shortly before it.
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

    /// <summary>Returns the ticks that have passed since the last call, but at most <c>TicksMax</c>.</summary>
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

            // The process was paused. Report only TicksMax of the missed ticks, so that the node reads its peers'
            // waiting messages before any timeout fires.
            _pauses = (Math.Max(_pauses.Longest, ticks), Math.Max(_pauses.Second, Math.Min(_pauses.Longest, ticks)));
            _pausedAt = _elapsed;
            return TicksMax;
        }
    }

    private long Counted(long ticks) => Math.Min(ticks, Math.Max(TicksMax, 2 * _pauses.Second));
}
