namespace Kvorum.Raft;

/// <summary>
/// How many bytes may be on their way to a peer without delaying what follows them by more than a heartbeat interval.
/// A link is one ordered stream, so heartbeats, reads and renewals wait behind every byte that was sent before them,
/// in our queue, in the socket and in the network. Like TCP Vegas, it follows the delay and not loss.
/// </summary>
public sealed class LinkWindow(long bytesMax, int heartbeatTicks)
{
    public const long BytesMin = 256 * 1024;

    /// <summary>The first burst on an unknown link is sent before any delay can be measured.</summary>
    public const long InitialBytes = 512 * 1024;

    /// <summary>So little ahead of a message that its response measures the link's latency alone.</summary>
    private const long IdleBytesMax = 16 * 1024;

    /// <summary>Heartbeat intervals without growth after a delay.</summary>
    private const ulong HoldHeartbeats = 3;

    /// <summary>Heartbeat intervals without load, after which the link is unknown again.</summary>
    private const ulong MemoryHeartbeats = 50;

    private readonly ulong _targetTicks = (ulong)heartbeatTicks;
    private ulong _latencyTicks = ulong.MaxValue;
    private ulong _growsAt;
    private ulong _loadedAt;

    /// <summary>A message may leave while fewer bytes are unanswered.</summary>
    public long Bytes { get; private set; } = Math.Min(InitialBytes, bytesMax);

    /// <summary>A message that needs no disk to be answered was answered now.</summary>
    /// <param name="bytesAhead">What was unanswered when it left.</param>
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
