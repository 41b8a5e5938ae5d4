using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server;

// How long a request took, and in which phase.
internal partial class ClientRequest
{
    private readonly long _startedAt;

    /// <summary>Streams and calls that wait by design are never reported as slow.</summary>
    private readonly bool _isTimed;

    /// <summary>For the <see cref="RequestTimer"/>; 0 if the request is not timed.</summary>
    private long _arrivedAt;

    private ProposalTimeline? _timeline;
    private TimeSpan? _duration;
    private TimeSpan? _enteredAfter;
    private TimeSpan? _leftAfter;
    private ReadOnlyMemory<byte> _firstKey;
    private NodeWork _workBefore;

    /// <summary>From admission to the first time that this is read, which is when the request has ended.</summary>
    public TimeSpan Duration => _duration ??= Elapsed;

    /// <summary>Only a deadline needs the precise clock; the coarse one, good to a few ms, costs far less.</summary>
    private TimeSpan Elapsed => _callerTimeout is null
        ? TimeSpan.FromMilliseconds(Environment.TickCount64 - _startedAt)
        : _gate.Budget.Time.GetElapsedTime(_startedAt);

    private TimeSpan Remaining => RemainingAfter(Elapsed);

    private static ReadOnlyMemory<byte> KeyOf(Command? command) => command switch
    {
        Put put => put.Key,
        DeleteRange delete => delete.Key,
        Append append => append.Key,
        Txn { Compares: [var compare, ..] } => compare.Key,
        Txn { Then: [var first, ..] } => first.Range?.Key ?? KeyOf(first.Put ?? (Command?)first.DeleteRange),
        _ => default,
    };

    private TimeSpan RemainingAfter(TimeSpan elapsed) => _callerTimeout is { } timeout
        ? new(Math.Clamp((timeout - elapsed).Ticks, 0, _gate.Timeout.Ticks))
        : _gate.Timeout;

    /// <summary>Notes that a read or write reaches the node.</summary>
    /// <returns>The time that it has left.</returns>
    private TimeSpan EnterNode(ReadOnlyMemory<byte> key)
    {
        var elapsed = Elapsed;
        if (_isTimed && _enteredAfter is null && _gate.SlowRequests is { } log)
        {
            (_enteredAfter, _firstKey, _workBefore) = (elapsed, key, log.Work);
        }

        return RemainingAfter(elapsed);
    }

    /// <summary>Only a large response can wait for its reader, so a small one costs no clock read.</summary>
    private void LeaveNode() => _leftAfter = Memory.HoldsResponse ? Elapsed : null;

    /// <summary>A request with several writes belongs to no single entry.</summary>
    private ProposalTimeline? StartTimeline()
    {
        _timeline = _arrivedAt != 0 && _timeline is null ? _gate.Timer?.Start(_arrivedAt) : null;
        _arrivedAt = _timeline is null ? 0 : _arrivedAt;
        return _timeline;
    }

    private void EndTimeline()
    {
        if (_timeline is { } timeline)
        {
            _gate.Timer?.End(_arrivedAt, timeline);
        }
    }

    private void ReportIfSlow()
    {
        if (_enteredAfter is { } entered && _gate.SlowRequests is { } log && Duration >= log.Threshold)
        {
            var left = _leftAfter ?? Duration;
            log.Add(new SlowRequest(
                Action, _firstKey, _caller.Address, Succeeded, entered, left - entered, Duration - left, _workBefore));
        }
    }
}
