namespace Kvorum.Raft;

/// <summary>
/// A congestion window: the bytes that may be in flight to a peer without delaying later messages by more than a
/// heartbeat interval. A link is one ordered stream, so heartbeats, reads and renewals wait behind all earlier bytes in
/// the send queue, the socket and the network. Like TCP Vegas, the window adapts to delay rather than loss.
/// </summary>
public sealed class LinkWindow(long bytesMax, int heartbeatTicks)
{
    public const long BytesMin = 256 * 1024;

    /// <summary>The window of a link whose delay has not been measured yet.</summary>
    public const long InitialBytes = 512 * 1024;

    /// <summary>
    /// If at most this many bytes were in flight when a message was sent, the link is considered idle, and the
    /// message's round-trip time is taken as the link's base latency.
    /// </summary>
    private const long IdleBytesMax = 16 * 1024;

    /// <summary>
    /// The number of heartbeat intervals for which the window does not grow after an excessive delay.
    /// </summary>
    private const ulong HoldHeartbeats = 3;

    /// <summary>
    /// The number of heartbeat intervals without load after which the window returns to its initial size.
    /// </summary>
    private const ulong MemoryHeartbeats = 50;

    private readonly ulong _targetTicks = (ulong)heartbeatTicks;
    private ulong _latencyTicks = ulong.MaxValue;
    private ulong _growsAt;
    private ulong _loadedAt;

    /// <summary>The current window. A message may be sent while fewer bytes are in flight.</summary>
    public long Bytes { get; private set; } = Math.Min(InitialBytes, bytesMax);

    /// <summary>
    /// Adjusts the window based on the round-trip time of a message. Pass only messages that the peer could respond to
    /// without accessing its disk.
    /// </summary>
    /// <param name="bytesAhead">The bytes that were in flight when the message was sent.</param>
    public void Sample(ulong sentAt, long bytesAhead, ulong now)
    {
        var ticks = now - sentAt;
        _latencyTicks = bytesAhead <= IdleBytesMax ? ticks : Math.Min(_latencyTicks, ticks);
        if (bytesAhead < BytesMin)
        {
            Age(now);
            return;
        }

        _loadedAt = now;
        var allowedTicks = _latencyTicks + _targetTicks;
        if (ticks > allowedTicks)
        {
            Bytes = Math.Min(Bytes, Math.Max(BytesMin, bytesAhead * (long)allowedTicks / (long)ticks));
            _growsAt = now + (HoldHeartbeats * _targetTicks);
        }
        else if (bytesAhead >= Bytes && now >= _growsAt)
        {
            Bytes = Math.Min(2 * Bytes, bytesMax);
            _growsAt = now + (_targetTicks / 2);
        }
    }

    public void Age(ulong now)
    {
        if (now - _loadedAt > MemoryHeartbeats * _targetTicks)
        {
            Bytes = Math.Min(InitialBytes, bytesMax);
        }
    }
}
