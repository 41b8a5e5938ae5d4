namespace Kvorum.Client;

/// <summary>
/// The time limits of a lock acquisition: the caller's wait, and a grace period for requests that are still in flight
/// when that wait is over.
/// </summary>
internal sealed class WaitLimit : IDisposable
{
    /// <summary>The longest delay that .NET timers support.</summary>
    private static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(uint.MaxValue - 1);

    /// <summary>
    /// The minimum request timeout. It is twice the time that one attempt needs on a high-latency cluster, because when
    /// there are several endpoints, <see cref="Failover"/> allows the first attempt at most half of the timeout.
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

        // Allow extra time for the first request, which may have to connect and log in. This also applies to a client
        // that has been used before, because its idle connection may have been closed.
        var first = options.WaitGrace > Failover.DistantAttempt ? options.WaitGrace : Failover.DistantAttempt;
        _givenUp = new CancellationTokenSource(DelayOf(TimeSpan.Zero, first), options.Time);
    }

    /// <summary>Fires when the wait is over. The caller stops retrying, and checks the lock once more.</summary>
    public CancellationToken Over => _over.Token;

    /// <summary>
    /// Cancelled when the caller must return even though requests are still in flight. It is never cancelled if the
    /// wait time is zero, because the client's timeout then limits the single attempt. It is also never cancelled in
    /// the command-line tool, which exits after the wait and so cannot clean up in the background.
    /// </summary>
    public CancellationToken GivenUp => _givenUp.Token;

    /// <summary>
    /// Whether the wait is shorter than the client's timeout, so that <see cref="GivenUp"/> can be cancelled before a
    /// request has tried every endpoint.
    /// </summary>
    public bool IsShort => _wait > TimeSpan.Zero && _wait < _options.Timeout && _options.WaitsThroughOutages;

    /// <summary>
    /// The timeout for the next request, or null to use the client's default timeout. The timeout is shortened to fit
    /// the remaining wait. Each endpoint gets only a share of the timeout, so one unresponsive node cannot use up the
    /// whole wait.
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
    /// Called after each response, to postpone <c>GivenUp</c> until at least <c>WaitGrace</c> from now. This lets even
    /// a short wait acquire a free lock over a slow link.
    /// </summary>
    public void OnResponse() => _givenUp.CancelAfter(DelayOf(TimeSpan.Zero, _options.WaitGrace));

    /// <summary>
    /// Called when another client is known to hold the lock. It shortens the grace period for requests in flight,
    /// because reporting a timeout is then correct even if the final check of the lock gets no response.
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
