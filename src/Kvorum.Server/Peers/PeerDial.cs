using System.IO.Pipelines;
using System.Net.Security;
using System.Net.Sockets;
using Kvorum.Node;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>The peer was reached, but it refused this node or this node refused it.</summary>
/// <param name="verdict">
/// If the peer refused this node, the verdict in the peer's handshake. If this node refused the peer, <c>Foreign</c>
/// when the reason is a data directory of another cluster, and null for any other reason.
/// </param>
internal sealed class PeerRefusedException(string message, PeerVerdict? verdict = null) : Exception(message)
{
    public PeerVerdict? Verdict { get; } = verdict;

    /// <summary>The complete refusal text from the peer's handshake, including its machine-readable lines.</summary>
    public string Reason { get; init; } = "";
}

/// <summary>An outgoing connection to a peer, whose handshake is complete.</summary>
/// <param name="Input">
/// The connection's reader. It may already hold frames that arrived after the handshake response.
/// </param>
internal sealed record DialledPeer(Socket Socket, Stream Stream, PipeReader Input, ReceivedHello Received);

/// <summary>Makes one attempt to connect to a peer, and performs the connecting side of the handshake.</summary>
internal sealed class PeerDial(ServerMember peer, Uri url, PeerTransportOptions own, PeerGate gate)
{
    /// <summary>
    /// Connects, sends this node's encoded hello (<paramref name="speaker"/>), and validates the response.
    /// </summary>
    /// <exception cref="PeerRefusedException">The peer refused this node, or this node refused the peer.</exception>
    /// <exception cref="OperationCanceledException">The handshake timed out, or the node is stopping.</exception>
    public async Task<DialledPeer> ConnectAsync(byte[] speaker, CancellationToken stop)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var cancel = deadline.Token;

        // The name is resolved at each attempt: addresses may move while this process lives.
        var socket = await PeerSocket.ConnectAsync(url, deadline, own.HandshakeTimeout).ConfigureAwait(false);
        Stream? stream = null;
        try
        {
            var transport = new NetworkStream(socket, ownsSocket: true);
            stream = await TlsClient.SecureAsync(transport, url, own.Tls, cancel).ConfigureAwait(false);
            await stream.WriteAsync(speaker, cancel).ConfigureAwait(false);
            var response = PipeReader.Create(stream, new(bufferSize: PeerLimits.InitialBufferBytes, leaveOpen: true));
            return new(socket, stream, response, await ReadResponseAsync(response, cancel).ConfigureAwait(false));
        }
        catch (Exception error)
        {
            socket.Dispose();
            if (stream is SslStream secure)
            {
                await secure.DisposeAsync().ConfigureAwait(false);
                if (error is IOException)
                {
                    // In TLS 1.3 the client's handshake completes before the server checks the client's certificate, so
                    // a rejected certificate shows up here only as an I/O error.
                    throw new IOException(
                        $"{error.Message}; if it refused this node's certificate, see its log", error);
                }
            }

            throw;
        }
    }

    private async Task<ReceivedHello> ReadResponseAsync(PipeReader input, CancellationToken cancel)
    {
        var header = await PeerHandshake.ReadExactlyAsync(input, PeerWire.ResponseHeaderBytes, cancel)
            .ConfigureAwait(false);
        if (!PeerWire.TryDecodeResponseHeader(header, out var verdict, out var error))
        {
            throw new PeerRefusedException(error);
        }

        if (verdict is not PeerVerdict.Welcome)
        {
            var reason = await PeerHandshake.ReadTextAsync(input, cancel).ConfigureAwait(false)
                ?? "the reason was damaged";
            var message = $"{IdentityExchange.TextOf(reason)} (code {(byte)verdict}, {verdict})";
            throw new PeerRefusedException(message, verdict) { Reason = reason };
        }

        var received = await PeerHandshake.ReadSpeakerAsync(input, cancel).ConfigureAwait(false);
        await CheckHelloAsync(received).ConfigureAwait(false);
        return received;
    }

    private async Task CheckHelloAsync(ReceivedHello received)
    {
        if (received.Error is { } error)
        {
            throw new PeerRefusedException(error);
        }

        var (verdict, reason) = PeerHandshake.Examine(received, own);
        if (verdict is not PeerVerdict.Welcome)
        {
            throw new PeerRefusedException($"it responded, but {reason}");
        }

        if (received.Hello.Node != peer.Node)
        {
            throw new PeerRefusedException(
                $"another node responded: expected {peer.Name} (id {peer.Node:x16}), found id "
                + $"{received.Hello.Node:x16}");
        }

        if (await Task.Run(() => gate.IsForeign(received.Hello, received.Directory.Incarnations)).ConfigureAwait(false))
        {
            throw new PeerRefusedException($"this node refused it: {PeerHandshake.ForeignText}", PeerVerdict.Foreign);
        }

        // Judge may block on a disk write, so call it on a thread-pool thread.
        if (await Task.Run(() => gate.Judge(received.Hello)).ConfigureAwait(false) is { } refusal)
        {
            throw new PeerRefusedException($"this node refused it: {refusal}");
        }
    }
}
