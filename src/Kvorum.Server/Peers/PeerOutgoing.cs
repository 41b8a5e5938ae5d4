using System.Net.Sockets;

namespace Kvorum.Server;

/// <summary>A connection after its handshake: what this node says to one peer.</summary>
/// <remarks>
/// A sender copies its frame into the buffer under a short lock; whoever finds no write under way begins one, on its
/// own thread: that never blocks, and waking another thread takes longer than the write. What has gathered meanwhile is
/// written by a pool thread, all at once, so the busier the peer, the fewer the calls.
/// </remarks>
internal sealed class PeerOutgoing(Socket socket, Stream stream, Uri? url) : IThreadPoolWorkItem, IDisposable
{
    private readonly Lock _lock = new();
    private readonly FrameBuffer _frames = new();
    private bool _isWriting;
    private bool _isClosed;

    /// <summary>The address that was dialled; null for a reverse connection, which the peer dialled.</summary>
    public Uri? Url => url;

    /// <summary>The peer said in the handshake that it can send on a reverse connection.</summary>
    public bool OffersReverse { get; init; }

    /// <summary>False when the frame was dropped.</summary>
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
    /// Completes when the connection is gone: the receiver is silent after the handshake, so any read is the end.
    /// </summary>
    public async Task WaitForCloseAsync(CancellationToken cancel)
    {
        try
        {
            await stream.ReadAsync(new byte[1], cancel).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException or OperationCanceledException)
        {
            // Reset, closed by a failed write, or this node stops: all of them end the connection.
        }
    }

    /// <summary>
    /// Ends the connection without sending what is not sent yet: else the system would go on trying, and a request that
    /// its caller was told to be lost would arrive when the network works again.
    /// </summary>
    public void Abort()
    {
        try
        {
            socket.LingerState = new LingerOption(enable: true, seconds: 0);
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // It is closed already.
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

    /// <summary>Whether frames have gathered; if none have, the write is over and the next sender begins one.</summary>
    private bool HasMore()
    {
        lock (_lock)
        {
            _isWriting = !_isClosed && !_frames.IsEmpty;
            return _isWriting;
        }
    }

    /// <param name="isOnce">What gathers during the first write is left to a pool thread.</param>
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
            Dispose(); // Ends the pending reading, which tells the link.
        }
    }
}
