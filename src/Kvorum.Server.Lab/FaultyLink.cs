using Kvorum.Node;

namespace Kvorum.Server.Lab;

/// <summary>
/// The outgoing link to one peer, with injected faults. Messages may be dropped or delayed, but are never reordered.
/// Thread-safe.
/// </summary>
internal sealed class FaultyLink : IDisposable
{
    /// <summary>Used only to choose which messages to drop.</summary>
    private static readonly Random DropRandom = Random.Shared;

    private readonly ITransport _transport;
    private readonly ulong _peer;
    private readonly TimeProvider _time;
    private readonly Action<Fault> _onDroppedAll;
    private readonly Lock _lock = new();
    private readonly Queue<(long LeftAt, byte[] Frame)> _waiting = new();
    private readonly Dictionary<string, int> _droppedFor = new(StringComparer.Ordinal);
    private readonly ITimer _timer;
    private LinkRule _rule = LinkRule.Free;
    private long _freeAt;
    private long _waitingBytes;
    private int _lost;

    /// <param name="onDroppedAll">Called when a drop-next fault has dropped all its messages.</param>
    public FaultyLink(ITransport transport, ulong peer, TimeProvider time, Action<Fault> onDroppedAll)
    {
        _transport = transport;
        _peer = peer;
        _time = time;
        _onDroppedAll = onDroppedAll;
        _timer = time.CreateTimer(
            static link => ((FaultyLink)link!).SendDue(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Returns the number of messages dropped since the last call.</summary>
    public int TakeLost() => Interlocked.Exchange(ref _lost, 0);

    /// <summary>Applies a new rule, also to queued messages. If the link is now cut, they are dropped.</summary>
    public void ApplyFaults(LinkRule rule)
    {
        lock (_lock)
        {
            _rule = rule;
            _freeAt = rule.BytesPerSecond is null ? 0 : _freeAt;
            if (rule.IsCut)
            {
                DropQueued();
            }
        }

        SendDue();
    }

    /// <summary>Drops all queued messages.</summary>
    public void DropQueued()
    {
        lock (_lock)
        {
            Interlocked.Add(ref _lost, _waiting.Count);
            _waiting.Clear();
            _waitingBytes = 0;
            _freeAt = 0;
        }
    }

    public void Send(ReadOnlySpan<byte> frame)
    {
        Fault? done = null;
        lock (_lock)
        {
            if (IsLost(ref done) || !TrySendOrQueue(frame))
            {
                Interlocked.Increment(ref _lost);
            }
        }

        if (done is not null)
        {
            _onDroppedAll(done);
        }
    }

    public void Dispose() => _timer.Dispose();

    private bool IsLost(ref Fault? done)
    {
        if (_rule.IsCut || (_rule.DropShare > 0 && DropRandom.NextDouble() < _rule.DropShare))
        {
            return true;
        }

        foreach (var fault in _rule.DropNext)
        {
            var dropped = _droppedFor.GetValueOrDefault(fault.Id);
            if (dropped < fault.Amount)
            {
                _droppedFor[fault.Id] = dropped + 1;
                done = dropped + 1 >= fault.Amount ? fault : null;
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Sends the message at once, or queues it if it must be delayed. Returns false if the queue is full.
    /// </summary>
    private bool TrySendOrQueue(ReadOnlySpan<byte> frame)
    {
        if (_rule.IsAtOnce && _waiting.Count == 0)
        {
            _transport.Send(_peer, frame);
            return true;
        }

        var now = _time.GetTimestamp();
        var leavesAt = Math.Max(now, _freeAt);
        if (_waitingBytes + frame.Length > LabLimits.QueuedBytesMax
            || _time.GetElapsedTime(now, leavesAt) > LabLimits.QueueingTimeMax)
        {
            return false;
        }

        if (_rule.BytesPerSecond is { } rate)
        {
            leavesAt += (long)(frame.Length / rate * _time.TimestampFrequency);
            _freeAt = leavesAt;
        }

        _waiting.Enqueue((leavesAt, frame.ToArray()));
        _waitingBytes += frame.Length;
        if (_waiting.Count == 1)
        {
            WaitForFirst(now);
        }

        return true;
    }

    private void SendDue()
    {
        lock (_lock)
        {
            var now = _time.GetTimestamp();
            while (_waiting.TryPeek(out var first) && DueAt(first.LeftAt) <= now)
            {
                _waiting.Dequeue();
                _waitingBytes -= first.Frame.Length;
                _transport.Send(_peer, first.Frame);
            }

            WaitForFirst(now);
        }
    }

    /// <summary>
    /// Returns the time at which a queued message should be sent. It uses the delay that is in force now, so the queued
    /// messages are sent immediately when a delay fault ends.
    /// </summary>
    private long DueAt(long leftAt) => _rule.IsAtOnce
        ? 0
        : leftAt + (long)(_rule.Delay.TotalSeconds * _time.TimestampFrequency);

    private void WaitForFirst(long now)
    {
        if (_waiting.TryPeek(out var first))
        {
            var wait = _time.GetElapsedTime(now, DueAt(first.LeftAt)).TotalMilliseconds;
            _timer.Change(TimeSpan.FromMilliseconds(Math.Ceiling(Math.Max(0, wait))), Timeout.InfiniteTimeSpan);
        }
    }
}
