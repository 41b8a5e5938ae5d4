namespace Kvorum.Server.Peers;

/// <summary>Counts the bytes exchanged with one peer, and the frames that were dropped. Thread-safe.</summary>
internal sealed class PeerTraffic
{
    private long _bytesSent;
    private long _bytesReceived;
    private long _framesDropped;

    public long BytesSent => Volatile.Read(ref _bytesSent);

    public long BytesReceived => Volatile.Read(ref _bytesReceived);

    /// <summary>The outgoing frames that were dropped because there was no connection or its buffer was full.</summary>
    public long FramesDropped => Volatile.Read(ref _framesDropped);

    public void CountSent(long bytes) => Interlocked.Add(ref _bytesSent, bytes);

    public void CountReceived(long bytes) => Interlocked.Add(ref _bytesReceived, bytes);

    public void CountDropped() => Interlocked.Increment(ref _framesDropped);
}
