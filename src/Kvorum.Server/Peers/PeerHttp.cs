using System.IO.Pipelines;
using System.Net.Sockets;
using Kvorum.Protocol.Sockets;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>No HTTP connection to a peer port was established, so no request was sent.</summary>
internal sealed class PeerHttpException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>A node responded, but not the intended one.</summary>
    public bool IsOtherNode { get; init; }
}

/// <summary>HTTP/1.1 on a peer port, after a handshake that asks for it (docs/internals/formats.md).</summary>
internal static class PeerHttp
{
    /// <summary>
    /// The text that a caller sends to request HTTP on a peer port. It follows a handshake message (hello) whose fields
    /// are all zero.
    /// </summary>
    public const string Request = "http";

    /// <param name="scope">This node's --cluster-scope. A node of another scope is the wrong node.</param>
    /// <param name="isExpected">Checks that the responding node is the intended one.</param>
    /// <exception cref="PeerHttpException">
    /// The peer is unreachable, is the wrong node, or does not serve HTTP.
    /// </exception>
    public static async ValueTask<Stream> ConnectAsync(
        Uri url, LiveCredentials credentials, string scope, Func<ReceivedHello, bool> isExpected,
        CancellationToken cancel)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        IDisposable? unfinished = null;
        try
        {
            var socket = await PeerSocket.ConnectAsync(url, deadline, PeerLimits.HandshakeTimeout)
                .ConfigureAwait(false);
            unfinished = socket;
            var stream = await TlsClient
                .SecureAsync(new NetworkStream(socket, ownsSocket: true), url, credentials, deadline.Token)
                .ConfigureAwait(false);
            unfinished = stream;
            await HandshakeAsync(stream, url, scope, isExpected, deadline.Token).ConfigureAwait(false);
            unfinished = null;
            return stream;
        }
        catch (Exception error) when (error is SocketException or IOException
            || (error is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            var reason = error is OperationCanceledException ? "no response in time" : SocketText.Of(error);
            throw new PeerHttpException($"{reason} ({MemberUrl.WithPort(url)})", error);
        }
        finally
        {
            unfinished?.Dispose();
        }
    }

    /// <summary>
    /// Connects to a peer URL, and returns the handshake message (hello) in which the node there identifies itself;
    /// null if no node of this scope responds.
    /// </summary>
    public static async Task<ReceivedHello?> IdentifyAsync(
        Uri url, LiveCredentials credentials, string scope, CancellationToken cancel)
    {
        ReceivedHello? received = null;
        try
        {
            await ConnectAsync(url, credentials, scope, RememberAndReject, cancel).ConfigureAwait(false);
        }
        catch (PeerHttpException)
        {
            // This is expected. The callback rejects every node, so that the connection is closed as soon as the node
            // has identified itself.
        }

        return received;

        bool RememberAndReject(ReceivedHello speaker)
        {
            received = speaker;
            return false;
        }
    }

    private static async Task HandshakeAsync(
        Stream stream, Uri url, string scope, Func<ReceivedHello, bool> isExpected, CancellationToken cancel)
    {
        await stream.WriteAsync(PeerWire.EncodeSpeaker(PeerHandshake.WhoIsThere, Request), cancel)
            .ConfigureAwait(false);

        // This reader cannot consume any HTTP bytes by reading ahead, because the listener sends nothing after the
        // handshake until it receives the first request.
        var input = PipeReader.Create(stream, new StreamPipeReaderOptions(leaveOpen: true));
        var header = await PeerHandshake.ReadExactlyAsync(input, PeerWire.ResponseHeaderBytes, cancel)
            .ConfigureAwait(false);
        if (!PeerWire.TryDecodeResponseHeader(header, out var verdict, out var error))
        {
            throw new IOException(error);
        }

        if (verdict is not PeerVerdict.Http)
        {
            var reason = await PeerHandshake.ReadTextAsync(input, cancel).ConfigureAwait(false);
            throw new IOException($"{reason ?? "the reason was damaged"} (code {(byte)verdict}, {verdict})");
        }

        var received = await PeerHandshake.ReadSpeakerAsync(input, cancel).ConfigureAwait(false);
        if (received.Error is { } damage)
        {
            throw new IOException(damage);
        }

        var refusal = received.Scope.WhyRefusedBy(scope);
        if (refusal is not null || !isExpected(received))
        {
            var reason = refusal ?? $"another node responded: id {received.Hello.Node:x16}";
            throw new PeerHttpException($"{reason} ({MemberUrl.WithPort(url)})") { IsOtherNode = true };
        }
    }
}
