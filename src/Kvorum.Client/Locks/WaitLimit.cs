namespace Kvorum.Client;

/// <summary>How long a caller waits for a lock, and for the responses that are still missing then.</summary>
internal sealed class WaitLimit : IDisposable
{
    /// <summary>The longest delay of the framework's timers.</summary>
    private static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(uint.MaxValue - 1);

    /// <summary>
    /// Twice the time of one attempt on a distant cluster, because <see cref="Failover"/> gives the first of several
    /// endpoints at most half of the timeout.
    /// </summary>
    private static readonly TimeSpan RequestTimeoutMin = 2 * Failover.DistantAttempt;

    private readonly TimeSpan _wait;
    private readonly KvorumClientOptions _options;
    private readonly long _beganAt;
    private readonly CancellationTokenSource _over;
    private readonly CancellationTokenSource _givenUp;

    /// <param name="wait">Zero for one attempt; <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    public WaitLimit(TimeSpan wait, KvorumClientOptions options)
    {
        _wait = wait;
        _options = options;
        _beganAt = options.Time.GetTimestamp();
        _over = new CancellationTokenSource(wait, options.Time);

        // The first request may have to connect and log in, also on a client whose idle connection was closed.
        var first = options.WaitGrace > Failover.DistantAttempt ? options.WaitGrace : Failover.DistantAttempt;
        _givenUp = new CancellationTokenSource(DelayOf(TimeSpan.Zero, first), options.Time);
    }

    /// <summary>Fires when the wait is over. The caller stops retrying, and checks the lock once more.</summary>
    public CancellationToken Over => _over.Token;

    /// <summary>
    /// The caller returns without the missing responses. It never fires for a single attempt, which the client's
    /// timeout limits, nor for a command, which cannot clean up in the background.
    /// </summary>
    public CancellationToken GivenUp => _givenUp.Token;

    /// <summary>Whether <see cref="GivenUp"/> can fire before a request has tried every endpoint.</summary>
    public bool IsShort => _wait > TimeSpan.Zero && _wait < _options.Timeout && _options.WaitsThroughOutages;

    /// <summary>
    /// The timeout of the next request; null for the client's. Each endpoint gets a share of it, so a frozen node does
    /// not use up the wait.
    /// </summary>
    public TimeSpan? RequestTimeout
    {
        get
        {
            var left = _wait - _options.Time.GetElapsedTime(_beganAt);
            var limit = _options.WaitGrace + (left > TimeSpan.Zero ? left : TimeSpan.Zero);
            limit = limit > RequestTimeoutMin ? limit : RequestTimeoutMin;
            return _wait > TimeSpan.Zero && limit < _options.Timeout ? limit : null;
        }
    }

    /// <summary>
    /// Gives the next request a grace period, so that a short wait acquires a free lock over a slow link.
    /// </summary>
    public void OnResponse() => _givenUp.CancelAfter(DelayOf(TimeSpan.Zero, _options.WaitGrace));

    /// <summary>
    /// Shortens the grace period once another holder is known, because the final check is then optional.
    /// </summary>
    public void OnHeld() => _givenUp.CancelAfter(DelayOf(_options.WaitGrace / 4, _options.WaitGrace / 4));

    public void Dispose()
    {
        _over.Dispose();
        _givenUp.Dispose();
    }

    private TimeSpan DelayOf(TimeSpan afterWait, TimeSpan min) => _wait > TimeSpan.Zero && _options.WaitsThroughOutages
        ? TimeSpan.FromTicks(
            Math.Clamp((_wait + afterWait - _options.Time.GetElapsedTime(_beganAt)).Ticks, min.Ticks, DelayMax.Ticks))
        : Timeout.InfiniteTimeSpan;
}
