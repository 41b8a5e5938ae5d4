namespace Kvorum.Raft;

/// <summary>
/// A ring buffer of the <see cref="AppendEntries"/> messages that one peer has not acknowledged yet. It limits how much
/// the leader may send without an acknowledgement.
/// </summary>
/// <remarks>
/// The network delay to the peer is measured with heartbeats, because peers of every version reply to heartbeats
/// immediately and in order. Acknowledgements of entries are unsuitable, because they include the time of the peer's
/// disk write. A slow disk would then shrink the window, although it needs a larger one.
/// </remarks>
internal sealed class InflightWindow(int messagesMax, long bytesMax, int heartbeatTicks = 10)
{
    private const int HeartbeatsMax = 1024;

    private readonly (LogIndex Last, int Bytes, ulong At)[] _ring = new (LogIndex, int, ulong)[messagesMax];
    private readonly Queue<(ulong At, long BytesAhead)> _heartbeats = new();
    private readonly LinkWindow _link = new(bytesMax, heartbeatTicks);
    private int _head;

    public int Count { get; private set; }

    public long Bytes { get; private set; }

    public int OldestBytes => Count > 0 ? _ring[_head].Bytes : 0;

    /// <summary>
    /// The bytes that may still be sent before the window is full; negative if the last message overfilled it.
    /// </summary>
    public long FreeBytes => _link.Bytes - Bytes;

    public bool IsFull => Count == _ring.Length || FreeBytes <= 0;

    /// <summary>Records a sent message whose last entry is <paramref name="last"/>.</summary>
    public void Add(LogIndex last, int bytes, ulong now = 0)
    {
        Invariant.Holds(!IsFull, "A full window sends nothing.");
        _ring[(_head + Count) % _ring.Length] = (last, bytes, now);
        Count++;
        Bytes += bytes;
    }

    /// <summary>Releases the messages that are acknowledged up to <paramref name="match"/>.</summary>
    public void FreeTo(LogIndex match)
    {
        while (Count > 0 && _ring[_head].Last <= match)
        {
            while (_heartbeats.TryPeek(out var heartbeat) && heartbeat.At < _ring[_head].At)
            {
                // This heartbeat was sent before the message that is being acknowledged, so its reply should have
                // arrived first. Treat the heartbeat as lost.
                _heartbeats.Dequeue();
            }

            Bytes -= _ring[_head].Bytes;
            _head = (_head + 1) % _ring.Length;
            Count--;
        }
    }

    public void OnHeartbeat(ulong now)
    {
        if (_heartbeats.Count == HeartbeatsMax)
        {
            _heartbeats.Dequeue();
        }

        _heartbeats.Enqueue((now, Bytes));
    }

    public void OnHeartbeatReply(ulong now)
    {
        if (_heartbeats.TryDequeue(out var heartbeat))
        {
            _link.Sample(heartbeat.At, heartbeat.BytesAhead, now);
        }
    }

    public void Clear()
    {
        _head = 0;
        Count = 0;
        Bytes = 0;
    }
}
