namespace Kvorum.Node;

/// <summary>
/// Tracks the latency of log syncs: the one in progress and the median of recent ones. One thread writes, and any may
/// read.
/// </summary>
internal sealed class SyncLatencyTracker(TimeProvider time)
{
    /// <summary>
    /// The number of recent syncs from which the median is computed. The median is reported as zero until more than
    /// half this many syncs have been measured.
    /// </summary>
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
    /// An estimate of the current sync latency in microseconds. It is the lower of the recent median and the latest
    /// sample. If the sync in progress has already taken longer than that, its elapsed time is returned instead.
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

    /// <summary>Ends the current sync and returns its duration.</summary>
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
