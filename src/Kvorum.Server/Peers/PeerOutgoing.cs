using System.Net.Sockets;

namespace Kvorum.Server.Peers;

/// <summary>An established connection on which this node sends frames to one peer.</summary>
/// <remarks>
/// A sending thread copies its frame into the buffer under a short lock. If no write is in progress, that thread starts
/// the write itself, which never blocks and is faster than waking another thread. Frames that accumulate during a write
/// are written in one batch by a thread-pool thread, so a higher load means fewer system calls per frame.
/// </remarks>
internal sealed class PeerOutgoing(Socket socket, Stream stream, Uri? url) : IThreadPoolWorkItem, IDisposable
{
    private readonly Lock _lock = new();
    private readonly FrameBuffer _frames = new();
    private bool _isWriting;
    private bool _isClosed;

    /// <summary>The address that was dialled; null for a reverse connection, which the peer dialled.</summary>
    public Uri? Url => url;

    /// <summary>
    /// Whether the peer announced in the handshake that it supports reverse connections, on which it sends frames
    /// although this node dialled.
    /// </summary>
    public bool OffersReverse { get; init; }

    /// <summary>Queues a frame; returns false if it was dropped.</summary>
    public bool TrySend(ReadOnlySpan<byte> frame)
    {
        Span<byte> header = stackalloc byte[PeerWire.FrameHeaderBytes];
        PeerWire.WriteFrameHeader(header, frame);
        lock (_lock)
        {
            if (_isClosed || !_frames.TryAppend(header, frame))
            {
                return false;
            }

            if (_isWriting)
            {
                return true;
            }

            _isWriting = true;
        }

        _ = WriteAsync(isOnce: true);
        return true;
    }

    /// <summary>
    /// Completes when the connection ends. The receiver sends nothing after the handshake, so any completed read means
    /// the end.
    /// </summary>
    public async Task WaitForCloseAsync(CancellationToken cancel)
    {
        try
        {
            await stream.ReadAsync(new byte[1], cancel).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException or OperationCanceledException)
        {
            // The connection was reset, a failed write closed it, or this node is stopping. In each case the connection
            // has ended, so return normally.
        }
    }

    /// <summary>
    /// Resets the connection, discarding unsent data. Otherwise the kernel would keep retransmitting, and a request
    /// already reported as lost could arrive when the network recovers.
    /// </summary>
    public void Abort()
    {
        try
        {
            socket.LingerState = new LingerOption(enable: true, seconds: 0);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The socket is already closed.
        }

        Dispose();
    }

    void IThreadPoolWorkItem.Execute() => _ = WriteAsync(isOnce: false);

    public void Dispose()
    {
        lock (_lock)
        {
            _isClosed = true;
        }

        stream.Dispose();
    }

    /// <summary>
    /// Whether more frames are queued. If not, it marks the write as finished, so that the next sender starts one.
    /// </summary>
    private bool HasMore()
    {
        lock (_lock)
        {
            _isWriting = !_isClosed && !_frames.IsEmpty;
            return _isWriting;
        }
    }

    /// <param name="isOnce">
    /// Whether to write only the frames that are queued now. Any frames that are queued later are then written by a
    /// thread-pool thread.
    /// </param>
    private async Task WriteAsync(bool isOnce)
    {
        try
        {
            while (true)
            {
                ReadOnlyMemory<byte> gathered;
                lock (_lock)
                {
                    if (_isClosed || _frames.IsEmpty)
                    {
                        _isWriting = false;
                        return;
                    }

                    gathered = _frames.Take();
                }

                await stream.WriteAsync(gathered).ConfigureAwait(false);
                if (isOnce)
                {
                    if (HasMore())
                    {
                        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
                    }

                    return;
                }
            }
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException)
        {
            Dispose(); // This completes WaitForCloseAsync, which notifies the link.
        }
    }
}
