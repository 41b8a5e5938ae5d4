using Kvorum.Node;

namespace Kvorum.Server;

/// <summary>A request's deadline and phase durations. A mutable struct saves an allocation; never copy it.</summary>
internal struct RequestTiming
{
    private readonly RequestGate _gate;
    private readonly TimeSpan? _timeout;
    private readonly long _startedAt;
    private readonly bool _isTimed;

    /// <summary>For the <see cref="RequestTimer"/>; 0 if the request is not timed.</summary>
    private long _arrivedAt;

    private ProposalTimeline? _timeline;
    private TimeSpan? _duration;
    private TimeSpan? _enteredAfter;
    private TimeSpan? _leftAfter;
    private ReadOnlyMemory<byte> _firstKey;
    private NodeWork _workBefore;

    /// <param name="isTimed">False for streams and calls that wait by design, which are never reported as slow.</param>
    public RequestTiming(RequestGate gate, TimeSpan? timeout, bool isTimed)
    {
        (_gate, _timeout, _isTimed) = (gate, timeout, isTimed);
        _startedAt = timeout is null ? Environment.TickCount64 : gate.Budget.Time.GetTimestamp();
        _arrivedAt = isTimed ? gate.Timer.Arrive() : 0;
    }

    /// <summary>From admission to the first time that this is read, which is when the request has ended.</summary>
    public TimeSpan Duration => _duration ??= Elapsed;

    public readonly TimeSpan Remaining => RemainingAfter(Elapsed);

    /// <summary>Only a deadline needs the precise clock; the coarse one, good to a few ms, costs far less.</summary>
    private readonly TimeSpan Elapsed => _timeout is null
        ? TimeSpan.FromMilliseconds(Environment.TickCount64 - _startedAt)
        : _gate.Budget.Time.GetElapsedTime(_startedAt);

    /// <summary>Notes that a read or write reaches the node.</summary>
    /// <returns>The time that it has left.</returns>
    public TimeSpan EnterNode(ReadOnlyMemory<byte> key)
    {
        var elapsed = Elapsed;
        if (_isTimed && _enteredAfter is null)
        {
            (_enteredAfter, _firstKey, _workBefore) = (elapsed, key, _gate.SlowRequests.Work);
        }

        return RemainingAfter(elapsed);
    }

    /// <summary>Only a large response can wait for its reader, so a small one costs no clock read.</summary>
    public void LeaveNode(bool isResponseLarge) => _leftAfter = isResponseLarge ? Elapsed : null;

    /// <summary>A request with several writes belongs to no single entry.</summary>
    public ProposalTimeline? StartTimeline()
    {
        _timeline = _arrivedAt != 0 && _timeline is null ? _gate.Timer.Start(_arrivedAt) : null;
        _arrivedAt = _timeline is null ? 0 : _arrivedAt;
        return _timeline;
    }

    /// <summary>Logs a slow request and records a sampled write.</summary>
    public void End(Caller caller, bool succeeded)
    {
        if (_enteredAfter is { } entered && Duration >= _gate.SlowRequests.Threshold)
        {
            var left = _leftAfter ?? Duration;
            _gate.SlowRequests.Add(new SlowRequest(
                caller.Action, _firstKey, caller.Address, succeeded, entered, left - entered, Duration - left,
                _workBefore));
        }

        if (_timeline is { } timeline)
        {
            _gate.Timer.End(_arrivedAt, timeline);
        }
    }

    private readonly TimeSpan RemainingAfter(TimeSpan elapsed) => _timeout is { } timeout
        ? new(Math.Clamp((timeout - elapsed).Ticks, 0, _gate.Timeout.Ticks))
        : _gate.Timeout;
}
