using Kvorum.Node;

namespace Kvorum.Server.Requests;

/// <summary>
/// A request's deadline and the durations of its phases. It is a mutable struct to save an allocation, so never copy
/// it.
/// </summary>
internal struct RequestTiming
{
    private readonly RequestGate _gate;
    private readonly TimeSpan? _timeout;
    private readonly long _startedAt;
    private readonly bool _isTimed;

    /// <summary>The arrival timestamp for the <see cref="RequestTimer"/>; 0 if the request is not timed.</summary>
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
        _gate = gate;
        _timeout = timeout;
        _isTimed = isTimed;
        _startedAt = timeout is null ? Environment.TickCount64 : gate.Budget.Time.GetTimestamp();
        _arrivedAt = isTimed ? gate.Timer.Arrive() : 0;
    }

    /// <summary>
    /// The request's duration. The value is computed on first access and then cached, so access it only after the
    /// request has ended.
    /// </summary>
    public TimeSpan Duration => _duration ??= Elapsed;

    public readonly TimeSpan Remaining => RemainingAfter(Elapsed);

    /// <summary>
    /// The time since the request was admitted. If the request has no deadline, this uses
    /// <c>Environment.TickCount64</c>, which is much cheaper to read but only accurate to a few milliseconds.
    /// </summary>
    public readonly TimeSpan Elapsed => _timeout is null
        ? TimeSpan.FromMilliseconds(Environment.TickCount64 - _startedAt)
        : _gate.Budget.Time.GetElapsedTime(_startedAt);

    /// <summary>Records that a read or write is being passed to the node.</summary>
    /// <returns>The remaining time until the deadline.</returns>
    public TimeSpan EnterNode(ReadOnlyMemory<byte> key)
    {
        var elapsed = Elapsed;
        if (_isTimed && _enteredAfter is null)
        {
            _enteredAfter = elapsed;
            _firstKey = key;
            _workBefore = _gate.SlowRequests.Work;
        }

        return RemainingAfter(elapsed);
    }

    /// <summary>
    /// Records that the node has returned a result, so that the time to send the response can be measured separately.
    /// To save a clock read, this is done only for a large response. A slow client cannot delay the sending of a small
    /// response.
    /// </summary>
    public void LeaveNode(bool isResponseLarge) => _leftAfter = isResponseLarge ? Elapsed : null;

    /// <summary>
    /// Starts timing the phases of the request's write. If the request makes a second write, timing is abandoned and
    /// null is returned, because the phases describe a single log entry.
    /// </summary>
    public ProposalTimeline? StartTimeline()
    {
        _timeline = _arrivedAt != 0 && _timeline is null ? _gate.Timer.Start(_arrivedAt) : null;
        _arrivedAt = _timeline is null ? 0 : _arrivedAt;
        return _timeline;
    }

    /// <summary>
    /// Ends the timing. If the request was slow, adds it to the slow request log. If its write was sampled for timing,
    /// records the durations of the write's phases.
    /// </summary>
    public void End(RequestAuthorizer caller, bool succeeded)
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
