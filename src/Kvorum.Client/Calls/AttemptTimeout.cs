namespace Kvorum.Client;

/// <summary>
/// Cancels an attempt whose endpoint does not respond. The timeout is extended while a large message is transferred.
/// </summary>
internal sealed class AttemptTimeout : IDisposable
{
    /// <summary>
    /// The most bytes of a request that may still be in buffers after they were written: one HTTP/2 flow-control
    /// window.
    /// </summary>
    private const double BufferedBytesMax = 1 << 20;

    /// <summary>The assumed speed of a slow link: 4 Mbit/s.</summary>
    private const double SlowBytesPerSecond = 500_000;

    private readonly TimeSpan _limit;
    private readonly CallClock? _clock;
    private readonly Endpoint _endpoint;
    private readonly CancellationTokenSource _source = new();
    private readonly ITimer _timer;
    private volatile bool _isReceiving;
    private volatile bool _hasUploaded;

    /// <param name="limit">The timeout of this attempt, which is a part of the whole call's timeout.</param>
    /// <param name="clock">
    /// Tracks the time left for the whole call; null for a fixed timeout that is never extended.
    /// </param>
    public AttemptTimeout(TimeSpan limit, CallClock? clock, Endpoint endpoint, TimeProvider time)
    {
        _limit = limit;
        _clock = clock;
        _endpoint = endpoint;
        _timer = time.CreateTimer(static own => ((AttemptTimeout)own!).OnDue(), this, limit, Timeout.InfiniteTimeSpan);
    }

    public CancellationToken Token => _source.Token;

    public string Problem => _isReceiving
        ? "the transfer did not finish in time"
        : $"no response within {_limit.TotalSeconds:0.0} s";

    /// <summary>
    /// The grpc-timeout to send, with extra time for a large upload; null if an earlier attempt's transfer was slow.
    /// </summary>
    public TimeSpan? ForServer(int requestBytes) => requestBytes <= CallClock.PartBytes ? _limit
        : _clock is { HadSlowTransfer: true } ? null
        : _limit + TimeSpan.FromSeconds(requestBytes / SlowBytesPerSecond);

    /// <summary>
    /// Extends the timeout while a request is being uploaded, with extra time for the bytes that may still be in send
    /// buffers. The extra time is capped at half of the call's remaining time. A buffered write does not prove that the
    /// endpoint is alive, so time must remain to try other endpoints.
    /// </summary>
    public void OnSending(int bytesSent)
    {
        _hasUploaded = true;
        var buffered = TimeSpan.FromSeconds(Math.Min(bytesSent, BufferedBytesMax) / SlowBytesPerSecond);
        var half = (_clock?.Left ?? TimeSpan.Zero) / 2;
        Extend(TimeSpan.FromTicks(Math.Clamp(half.Ticks, _limit.Ticks, (_limit + buffered).Ticks)));
    }

    /// <summary>
    /// Restarts the timeout when part of a large response arrives, which proves that the endpoint is alive.
    /// </summary>
    public void OnReceiving()
    {
        _endpoint.OnLargeData();
        _isReceiving = _clock is not null;
        Extend(_limit);
    }

    public void Dispose()
    {
        _timer.Dispose();
        _source.Dispose();
    }

    private void Extend(TimeSpan atMost)
    {
        if (_clock is not null)
        {
            _clock.OnData();
            var left = _clock.Left;
            _timer.Change(left < atMost ? left : atMost, Timeout.InfiniteTimeSpan);
        }
    }

    private void OnDue()
    {
        // Do not time out while other data is arriving from the endpoint, because one response can be stuck behind
        // others on the same connection. For example, the response to a large write may be queued behind the watch
        // event for that write.
        if ((_isReceiving || _hasUploaded) && _endpoint.IsReceiving && _clock?.Left > TimeSpan.Zero)
        {
            Extend(_limit);
            return;
        }

        try
        {
            _source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The attempt has just ended and disposed this object, so there is nothing to cancel.
        }
    }
}
