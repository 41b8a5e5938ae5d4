using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Kvorum.Node;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;

namespace Kvorum.Testing;

/// <summary>
/// Proxies one peer connection, and applies the link's loss and delay to each message from the dialling node.
/// </summary>
internal sealed class ProxiedConnection(Socket dialler, Func<ulong, TestLink?> linkFrom, Func<int> port) : IDisposable
{
    /// <summary>
    /// The maximum number of messages in flight per connection. Beyond it, the sender gets backpressure.
    /// </summary>
    private const int InFlightMax = 256;

    private readonly Socket _listener = new(SocketType.Stream, ProtocolType.Tcp);

    public void Close()
    {
        // Close both sockets at once, as when a process exits.
        dialler.Close(timeout: 0);
        _listener.Close(timeout: 0);
    }

    public void Dispose()
    {
        dialler.Dispose();
        _listener.Dispose();
    }

    /// <summary>Forwards messages until one end closes or the link is cut.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var closing = stop.UnsafeRegister(static connection => ((ProxiedConnection)connection!).Close(), this);
        TestLink? link = null;
        try
        {
            dialler.NoDelay = true;
            _listener.NoDelay = true;
            var from = new NetworkStream(dialler);
            await using var _ = from.ConfigureAwait(false);
            var input = PipeReader.Create(from);
            var handshake = await ReadHandshakeAsync(input, stop).ConfigureAwait(false);
            if (!PeerHello.TryDecode(handshake, out var hello, out var _) || linkFrom(hello.Node) is not { } found
                || port() is not (> 0 and var target) || !found.TryEnter(this))
            {
                return; // The sender is unknown, a node is stopped, or the link is cut.
            }

            link = found;
            await _listener.ConnectAsync(new IPEndPoint(IPAddress.Loopback, target), stop).ConfigureAwait(false);
            var to = new NetworkStream(_listener);
            await using var __ = to.ConfigureAwait(false);
            await to.WriteAsync(handshake, stop).ConfigureAwait(false);

            // Copy data from the accepting node back to the connecting node without injecting faults, because that data
            // is only the handshake response.
            var responses = to.CopyToAsync(from, stop);
            var messages = ForwardAsync(input, to, link, stop);
            await Task.WhenAny(responses, messages).ConfigureAwait(false);
            Close();
            await Task.WhenAll(responses, messages).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or SocketException or ObjectDisposedException
            or OperationCanceledException)
        {
            // Expected: one end has closed, or the link was cut.
        }
        finally
        {
            link?.Leave(this);
        }
    }

    /// <summary>Reads the raw bytes of the hello and the text that follows it (docs/internals/formats.md).</summary>
    private static async Task<byte[]> ReadHandshakeAsync(PipeReader input, CancellationToken stop)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
        deadline.CancelAfter(PeerLimits.HandshakeTimeout);
        var head = await PeerHandshake.ReadExactlyAsync(
            input, PeerHello.Bytes + PeerWire.TextLengthBytes, deadline.Token).ConfigureAwait(false);
        if (!PeerWire.TryReadTextLength(head.AsSpan(PeerHello.Bytes), out var length))
        {
            return [];
        }

        var rest = await PeerHandshake.ReadExactlyAsync(
            input, length + PeerWire.TextChecksumBytes, deadline.Token).ConfigureAwait(false);
        return [.. head, .. rest];
    }

    private static async Task ForwardAsync(PipeReader input, Stream output, TestLink link, CancellationToken stop)
    {
        var inFlight = Channel.CreateBounded<(byte[] Frame, long Sent, TimeSpan Delay)>(InFlightMax);
        var delivering = DeliverAsync(inFlight.Reader, output, stop);
        try
        {
            while (true)
            {
                var read = await input.ReadAsync(stop).ConfigureAwait(false);
                var rest = read.Buffer;
                while (TryTakeFrame(ref rest) is { } frame)
                {
                    if (link.NextDelay() is { } delay)
                    {
                        var sent = TimeProvider.System.GetTimestamp();
                        await inFlight.Writer.WriteAsync((frame, sent, delay), stop).ConfigureAwait(false);
                    }
                }

                input.AdvanceTo(rest.Start, rest.End);
                if (read.IsCompleted)
                {
                    return;
                }
            }
        }
        finally
        {
            inFlight.Writer.Complete();
            await delivering.ConfigureAwait(false);
        }
    }

    private static async Task DeliverAsync(
        ChannelReader<(byte[] Frame, long Sent, TimeSpan Delay)> inFlight, Stream output, CancellationToken stop)
    {
        try
        {
            await foreach (var (frame, sent, delay) in inFlight.ReadAllAsync(stop).ConfigureAwait(false))
            {
                var left = delay - TimeProvider.System.GetElapsedTime(sent);
                if (left > TimeSpan.Zero)
                {
                    await Task.Delay(left, stop).ConfigureAwait(false);
                }

                await output.WriteAsync(frame, stop).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (error is IOException or ObjectDisposedException)
        {
            // The receiver has closed. Drain the remaining messages, so that the sender does not block.
            await foreach (var _ in inFlight.ReadAllAsync(stop).ConfigureAwait(false))
            {
            }
        }
    }

    /// <summary>Removes the next frame, with its header, from the input. Returns null if it is incomplete.</summary>
    private static byte[]? TryTakeFrame(ref ReadOnlySequence<byte> input)
    {
        if (input.Length < PeerWire.FrameHeaderBytes)
        {
            return null;
        }

        Span<byte> header = stackalloc byte[PeerWire.FrameHeaderBytes];
        input.Slice(0, PeerWire.FrameHeaderBytes).CopyTo(header);
        if (!PeerWire.TryReadFrameHeader(header, out var length, out var _))
        {
            throw new IOException($"Expected a frame between two nodes, found a length of {length} bytes.");
        }

        var bytes = PeerWire.FrameHeaderBytes + length;
        if (input.Length < bytes)
        {
            return null;
        }

        var frame = input.Slice(0, bytes).ToArray();
        input = input.Slice(bytes);
        return frame;
    }
}
