namespace Kvorum.Client;

/// <summary>Ends an attempt whose endpoint is silent. While a large message moves, the end is postponed.</summary>
internal sealed class AttemptTimeout : IDisposable
{
    /// <summary>The end of a request may still be in buffers: at most a flow-control window.</summary>
    private const double BufferedBytesMax = 1 << 20;

    /// <summary>4 Mbit/s.</summary>
    private const double SlowBytesPerSecond = 500_000;

    private readonly TimeSpan _limit;
    private readonly CallClock? _clock;
    private readonly Endpoint _endpoint;
    private readonly CancellationTokenSource _source = new();
    private readonly ITimer _timer;
    private volatile bool _isReceiving;
    private volatile bool _hasUploaded;

    /// <param name="limit">The attempt's share of the call's time.</param>
    /// <param name="clock">Null for a limit that nothing postpones.</param>
    public AttemptTimeout(TimeSpan limit, CallClock? clock, Endpoint endpoint, TimeProvider time)
    {
        (_limit, _clock, _endpoint) = (limit, clock, endpoint);
        _timer = time.CreateTimer(static own => ((AttemptTimeout)own!).OnDue(), this, limit, Timeout.InfiniteTimeSpan);
    }

    public CancellationToken Token => _source.Token;

    public string Problem => _isReceiving
        ? "the transfer did not finish in time"
        : $"no response within {_limit.TotalSeconds:0.0} s";

    /// <summary>The timeout to send along, which includes the upload. Null once that has proved slow.</summary>
    public TimeSpan? ForServer(int requestBytes) => requestBytes <= CallClock.PartBytes ? _limit
        : _clock is { HadSlowTransfer: true } ? null
        : _limit + TimeSpan.FromSeconds(requestBytes / SlowBytesPerSecond);

    /// <summary>A write to a buffer does not show that the endpoint is alive, so others keep half the time.</summary>
    public void OnSending(int bytesSent)
    {
        _hasUploaded = true;
        var buffered = TimeSpan.FromSeconds(Math.Min(bytesSent, BufferedBytesMax) / SlowBytesPerSecond);
        var half = (_clock?.Left ?? TimeSpan.Zero) / 2;
        Postpone(TimeSpan.FromTicks(Math.Clamp(half.Ticks, _limit.Ticks, (_limit + buffered).Ticks)));
    }

    /// <summary>The endpoint is alive, so its share of the time begins again.</summary>
    public void OnReceiving()
    {
        _endpoint.OnLargeData();
        _isReceiving = _clock is not null;
        Postpone(_limit);
    }

    public void Dispose()
    {
        _timer.Dispose();
        _source.Dispose();
    }

    private void Postpone(TimeSpan atMost)
    {
        if (_clock is not null)
        {
            _clock.OnData();
            _timer.Change(_clock.Left is var left && left < atMost ? left : atMost, Timeout.InfiniteTimeSpan);
        }
    }

    private void OnDue()
    {
        // Responses on one connection do not take fair turns, so one that has begun may wait for the others.
        // That of a large write may be behind the write's own watch event.
        if ((_isReceiving || _hasUploaded) && _endpoint.IsReceiving && _clock?.Left > TimeSpan.Zero)
        {
            Postpone(_limit);
            return;
        }

        try
        {
            _source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The attempt has just ended.
        }
    }
}
