using System.IO.Pipelines;
using System.Net.Sockets;
using Kvorum.Node;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Kvorum.Server;

/// <summary>
/// An accepted peer connection with a thread that blocks in the socket. TLS, framing and the node's short turns all run
/// on that thread, so a message wakes one thread instead of the event loop, the pool and each worker.
/// </summary>
/// <remarks>The socket must see no asynchronous call, which would register it with the event loop.</remarks>
internal sealed class PeerConnection : DefaultConnectionContext, IDuplexPipe, IConnectionSocketFeature
{
    private const int BufferBytes = 64 * 1024;

    private static readonly PipeOptions Inline = new(
        readerScheduler: PipeScheduler.Inline, writerScheduler: PipeScheduler.Inline, minimumSegmentSize: BufferBytes,
        useSynchronizationContext: false);

    private readonly Pipe _received = new(Inline);
    private int _isClosed;

    public PeerConnection(Socket socket)
    {
        socket.SendTimeout = (int)PeerLimits.HandshakeTimeout.TotalMilliseconds;
        (Socket, LocalEndPoint, RemoteEndPoint) = (socket, socket.LocalEndPoint, socket.RemoteEndPoint);
        Output = PipeWriter.Create(new BlockingStream(socket));
        Transport = this;
        Features.Set<IConnectionSocketFeature>(this);
        StartReader();
    }

    public Socket Socket { get; }

    public PipeReader Input => _received.Reader;

    /// <summary>Carries only the handshake, which fits the socket's buffer.</summary>
    public PipeWriter Output { get; }

    public override void Abort(ConnectionAbortedException abortReason)
    {
        if (Interlocked.Exchange(ref _isClosed, 1) != 0)
        {
            return;
        }

        try
        {
            Socket.Shutdown(SocketShutdown.Both); // Ends the reader's wait.
        }
        catch (Exception error) when (error is SocketException or ObjectDisposedException)
        {
            // It is closed already.
        }

        base.Abort(abortReason);
    }

    // The base class would dispose the token that its Abort cancels later.
#pragma warning disable CA2215
    public override ValueTask DisposeAsync()
#pragma warning restore CA2215
    {
        Abort();
        Socket.Dispose();
        return Input.CompleteAsync();
    }

    private void StartReader() => new Thread(Read) { Name = "peer reader", IsBackground = true }.UnsafeStart();

    private void Read()
    {
        var writer = _received.Writer;
        using var loan = new ThreadLoan(StartReader);
        try
        {
            while (writer.GetSpan(BufferBytes / 4) is var buffer && Socket.Receive(buffer) is > 0 and var count)
            {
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
            // Reset, timed out, aborted or without a buffer: the input ends, and the peer dials again.
        }

        writer.Complete();
        Abort();
    }

    private sealed class BlockingStream(Socket socket) : NetworkStream(socket)
    {
        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            Write(buffer.Span);
            return default;
        }
    }
}
