using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using Kvorum.Node;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server.Peers;

/// <summary>
/// An accepted peer connection with a dedicated thread that blocks on the socket. That thread handles TLS and framing,
/// and also runs the node's workers for short tasks. A message therefore wakes one thread, instead of the socket event
/// loop, the thread pool and each worker's thread.
/// </summary>
/// <remarks>
/// Avoid asynchronous calls on the socket. They would register it with the event loop, and bring back the extra
/// wake-ups.
/// </remarks>
internal sealed class PeerConnection
    : DefaultConnectionContext, IDuplexPipe, IConnectionSocketFeature, IMemoryPoolFeature
{
    private const int BufferBytes = 64 * 1024;

    private static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, minimumSegmentSize: BufferBytes,
        useSynchronizationContext: false);

    private readonly Pipe _received = new(Inline);
    private int _isClosed;
    private int _isReading;

    public PeerConnection(Socket socket)
    {
        socket.SendTimeout = (int)PeerLimits.HandshakeTimeout.TotalMilliseconds;
        Socket = socket;
        LocalEndPoint = socket.LocalEndPoint;
        RemoteEndPoint = socket.RemoteEndPoint;
        Output = PipeWriter.Create(new BlockingStream(this));
        Transport = this;
        Features.Set<IConnectionSocketFeature>(this);
        Features.Set<IMemoryPoolFeature>(this);
        Features.Set(this);
    }

    public Socket Socket { get; }

    public MemoryPool<byte> MemoryPool => BlockPool.Instance;

    /// <summary>
    /// The received bytes. The reader thread starts on the first access to this property, so no thread is started for a
    /// connection that is rejected before anything is read.
    /// </summary>
    public PipeReader Input
    {
        get
        {
            try
            {
                if (Interlocked.Exchange(ref _isReading, 1) == 0)
                {
                    StartReader();
                }
            }
            catch (OutOfMemoryException)
            {
                // The reader thread could not be started. Signal the end of input, so that the connection closes and
                // the peer reconnects.
                _received.Writer.Complete();
            }

            return _received.Reader;
        }
    }

    /// <summary>
    /// The writer for outgoing bytes. Writes are blocking unless <see cref="WritesAsynchronously"/> is set. Blocking
    /// writes are safe because they carry only a handshake, which fits into the socket's buffer.
    /// </summary>
    public PipeWriter Output { get; }

    /// <summary>
    /// Makes writes asynchronous, for the rare connections on which the listener sends more than a handshake.
    /// </summary>
    public bool WritesAsynchronously { get; set; }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
        {
            return;
        }

        try
        {
            Socket.Shutdown(SocketShutdown.Both); // Unblocks the reader thread.
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // The socket is already closed.
        }

        base.Abort(abortReason);
    }

    // Do not call base.DisposeAsync. It would dispose a token source that base.Abort may still cancel asynchronously.
#pragma warning disable CA2215
    public override ValueTask DisposeAsync()
#pragma warning restore CA2215
    {
        Abort();
        Socket.Dispose();
        return _received.Reader.CompleteAsync();
    }

    private void StartReader() => new Thread(Read) { Name = "peer reader", IsBackground = true }.UnsafeStart();

    private void Read()
    {
        var writer = _received.Writer;
        using var loan = new ThreadLoan(StartReader);
        try
        {
            while (true)
            {
                var buffer = writer.GetSpan(BufferBytes / 4);
                var count = Socket.Receive(buffer);
                if (count <= 0)
                {
                    break;
                }

                var hasMore = count == buffer.Length;
                writer.Advance(count);
                if (writer.FlushAsync().AsTask().GetAwaiter().GetResult().IsCompleted)
                {
                    break;
                }

                if (hasMore)
                {
                    loan.HandOver();
                }
                else if (!loan.RunWorkers())
                {
                    return;
                }
            }
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException or OutOfMemoryException)
        {
            // The connection was reset, timed out or was aborted, or no buffer could be allocated. The input ends, and
            // the peer dials again.
        }

        writer.Complete();
        Abort();
    }

    /// <summary>
    /// A pool with a minimum block size, because Kestrel's HTTP/1.1 output rents zero bytes and expects a full block.
    /// </summary>
    private sealed class BlockPool : MemoryPool<byte>
    {
        public static readonly BlockPool Instance = new();

        public override int MaxBufferSize => 4096;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1) =>
            Shared.Rent(Math.Max(minBufferSize, MaxBufferSize));

        protected override void Dispose(bool disposing)
        {
            // Nothing to dispose: the blocks belong to the shared pool.
        }
    }

    private sealed class BlockingStream(PeerConnection owner) : NetworkStream(owner.Socket)
    {
        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (owner.WritesAsynchronously)
            {
                return base.WriteAsync(buffer, cancellationToken);
            }

            Write(buffer.Span);
            return default;
        }
    }
}
