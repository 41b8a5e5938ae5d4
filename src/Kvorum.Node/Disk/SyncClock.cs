namespace Kvorum.Node;

/// <summary>
/// How long the log's syncs take: the one under way, and the median of the last ones. One thread writes, any reads.
/// </summary>
internal sealed class SyncClock(TimeProvider time)
{
    /// <summary>The median is of this many syncs; fewer than half say nothing.</summary>
    public const int SamplesMax = 9;

    private readonly Lock _lock = new();
    private readonly SampleWindow _samples = new(SamplesMax);
    private long _begunAt;
    private bool _isUnderWay;

    /// <summary>How long the sync under way has taken; zero when there is none.</summary>
    public TimeSpan Age
    {
        get
        {
            lock (_lock)
            {
                return _isUnderWay ? time.GetElapsedTime(_begunAt) : TimeSpan.Zero;
            }
        }
    }

    /// <summary>
    /// What a sync takes now, in microseconds: the median, unless the last one was faster or the one under way is
    /// slower already.
    /// </summary>
    public long Microseconds
    {
        get
        {
            lock (_lock)
            {
                return Math.Max(Age.Ticks / TimeSpan.TicksPerMicrosecond, Math.Min(_samples.Median, _samples.Last));
            }
        }
    }

    public void Begin()
    {
        lock (_lock)
        {
            _begunAt = _isUnderWay ? _begunAt : time.GetTimestamp();
            _isUnderWay = true;
        }
    }

    /// <summary>How long it took.</summary>
    public TimeSpan End()
    {
        lock (_lock)
        {
            _isUnderWay = false;
            var took = time.GetElapsedTime(_begunAt);
            _samples.Add(took.Ticks / TimeSpan.TicksPerMicrosecond);
            return took;
        }
    }

    public bool IsSlowerThan(TimeSpan limit) => Microseconds > limit.Ticks / TimeSpan.TicksPerMicrosecond;
}
