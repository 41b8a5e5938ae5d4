namespace Kvorum.Client;

/// <summary>
/// The time limits of a lock acquisition: the caller's wait, and a grace period for requests that are still in flight
/// when that wait is over.
/// </summary>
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

        // Allow extra time for the first request, which may have to connect and log in. Even a client that was used
        // before may have had its idle connection closed.
        var first = options.WaitGrace > Failover.DistantAttempt ? options.WaitGrace : Failover.DistantAttempt;
        _givenUp = new CancellationTokenSource(DelayOf(TimeSpan.Zero, first), options.Time);
    }

    /// <summary>Fires when the wait is over. The caller stops retrying, and checks the lock once more.</summary>
    public CancellationToken Over => _over.Token;

    /// <summary>
    /// Fires when the caller must return without waiting for requests in flight. It never fires for a zero wait, which
    /// the client's timeout limits. Nor does it fire in the command-line tool, which cannot clean up in the background.
    /// </summary>
    public CancellationToken GivenUp => _givenUp.Token;

    /// <summary>Whether <see cref="GivenUp"/> can fire before a request has tried every endpoint.</summary>
    public bool IsShort => _wait > TimeSpan.Zero && _wait < _options.Timeout && _options.WaitsThroughOutages;

    /// <summary>
    /// The timeout of the next request; null to use the client's. It is shortened to fit the remaining wait, and each
    /// endpoint gets only a share of it, so one unresponsive node cannot use up the wait.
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
    /// Restarts the grace period after a response, so that even a short wait can acquire a free lock over a slow link.
    /// </summary>
    public void OnResponse() => _givenUp.CancelAfter(DelayOf(TimeSpan.Zero, _options.WaitGrace));

    /// <summary>
    /// Shortens the grace period once another contender is known to hold the lock. Reporting a timeout is then correct
    /// even if the final check gets no response.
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
