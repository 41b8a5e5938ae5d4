using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>
/// Makes one small gRPC call on a new connection, entirely on the calling thread. <see cref="HttpClient"/> needs the
/// thread pool even for synchronous calls, so this class implements a minimal subset of HTTP/2 (RFC 9113). It does not
/// decode headers, so a failed call simply returns no responses.
/// </summary>
internal static class BlockingCall
{
    /// <summary>
    /// The maximum size of an HTTP/2 frame. All request messages of a call must fit in one frame. HTTP/2's initial
    /// flow-control window is about four times this size, so this class need not implement flow control.
    /// </summary>
    public const int FrameBytesMax = 16_384;

    private const int FrameHeaderBytes = 9;
    private const byte EndStream = 1;
    private const byte Ack = 1;
    private const byte EndHeaders = 4;

    private enum FrameType : byte
    {
        Data = 0,
        Headers = 1,
        Reset = 3,
        Settings = 4,
        GoAway = 7,
    }

    /// <param name="limit">The timeout for connecting, and for each read and write.</param>
    /// <returns>One response for each request, or fewer if the server ended the call first.</returns>
    /// <exception cref="IOException">The connection failed, or a response is malformed.</exception>
    /// <exception cref="SocketException">There is no connection.</exception>
    /// <exception cref="System.Security.Authentication.AuthenticationException">TLS failed.</exception>
    public static List<TResponse> Run<TResponse>(
        Endpoint endpoint, SslClientAuthenticationOptions? tls, GrpcMethod<TResponse> method,
        IReadOnlyList<IMessage> requests, string? authorization, TimeSpan limit)
        where TResponse : class, IMessage<TResponse>
    {
        var url = endpoint.Url;
        using var plain = new NetworkStream(Connect(endpoint, limit), ownsSocket: true);
        using var secure = url.Scheme == Uri.UriSchemeHttps ? new SslStream(plain) : null;
        secure?.AuthenticateAsClient(OptionsFor(url, tls));
        var stream = secure ?? (Stream)plain;
        var authority = url.HostNameType is UriHostNameType.Dns ? $"{url.IdnHost}:{url.Port}" : url.Authority;
        byte[] headers =
        [
            .. Field(":method", "POST"), .. Field(":scheme", url.Scheme), .. Field(":path", method.Path),
            .. Field(":authority", authority), .. Field("content-type", GrpcText.ContentType),
            .. Field("te", "trailers"), .. authorization is null ? [] : Field("authorization", authorization),
        ];
        var flags = method.StaysOpen ? default : EndStream;
        stream.Write(
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(FrameType.Settings, 0, []),
            .. Frame(FrameType.Headers, EndHeaders, headers),
            .. Frame(FrameType.Data, flags, [.. requests.SelectMany(MessageBody.Frame)]),
        ]);
        return ReadResponses(stream, method.Parser, method.StaysOpen ? requests.Count : int.MaxValue);
    }

    private static Socket Connect(Endpoint endpoint, TimeSpan limit)
    {
        var addresses = endpoint.Target is { } one ? [one] : Dns.GetHostAddresses(endpoint.Url.IdnHost);
        var socket = AddressRace.TryConnect(addresses, endpoint.Url.Port, limit)
            ?? throw new IOException("no connection");
        var milliseconds = (int)limit.TotalMilliseconds;
        socket.ReceiveTimeout = milliseconds;
        socket.SendTimeout = milliseconds;
        return socket;
    }

    private static SslClientAuthenticationOptions OptionsFor(Uri url, SslClientAuthenticationOptions? tls)
    {
        tls ??= new SslClientAuthenticationOptions();
        return new SslClientAuthenticationOptions
        {
            TargetHost = url.IdnHost,
            ApplicationProtocols = [SslApplicationProtocol.Http2],
            AllowRenegotiation = false,
            AllowTlsResume = tls.AllowTlsResume,
            CertificateChainPolicy = tls.CertificateChainPolicy,
            CertificateRevocationCheckMode = tls.CertificateRevocationCheckMode,
            CipherSuitesPolicy = tls.CipherSuitesPolicy,
            ClientCertificateContext = tls.ClientCertificateContext,
            ClientCertificates = tls.ClientCertificates,
            EnabledSslProtocols = tls.EnabledSslProtocols,
            LocalCertificateSelectionCallback = tls.LocalCertificateSelectionCallback,
            RemoteCertificateValidationCallback = tls.RemoteCertificateValidationCallback,
        };
    }

    /// <summary>Reads until the call ends, or until it has this many responses.</summary>
    private static List<TResponse> ReadResponses<TResponse>(Stream stream, MessageParser<TResponse> parser, int count)
        where TResponse : class, IMessage<TResponse>
    {
        List<TResponse> responses = [];
        byte[] unparsed = [];
        var header = new byte[FrameHeaderBytes];
        var payload = new byte[FrameBytesMax];
        for (var bytesLeft = 8 * FrameBytesMax; bytesLeft > 0;)
        {
            stream.ReadExactly(header);
            var length = (int)(BinaryPrimitives.ReadUInt32BigEndian(header) >> 8);
            var type = (FrameType)header[3];
            var flags = header[4];
            if (length > FrameBytesMax || type is FrameType.GoAway)
            {
                break;
            }

            stream.ReadExactly(payload, 0, length);
            bytesLeft -= FrameHeaderBytes + length;
            if (type is FrameType.Data)
            {
                unparsed = Parse([.. unparsed, .. payload.AsSpan(0, length)], parser, responses);
            }

            if (type is FrameType.Settings && (flags & Ack) == 0)
            {
                stream.Write(Frame(FrameType.Settings, Ack, []));
            }
            else if (responses.Count >= count || type is FrameType.Reset
                || (type is FrameType.Data or FrameType.Headers && (flags & EndStream) != 0))
            {
                return responses;
            }
        }

        throw new IOException("the server closed the connection, or does not speak HTTP/2");
    }

    /// <summary>Adds the complete messages to the responses, and returns the remaining bytes.</summary>
    private static byte[] Parse<TResponse>(
        ReadOnlySpan<byte> body, MessageParser<TResponse> parser, List<TResponse> responses)
        where TResponse : class, IMessage<TResponse>
    {
        while (body.Length >= GrpcFraming.HeaderBytes && body[0] == 0)
        {
            var length = BinaryPrimitives.ReadUInt32BigEndian(body[1..]);
            if (length > body.Length - GrpcFraming.HeaderBytes)
            {
                break;
            }

            responses.Add(parser.ParseFrom(body.Slice(GrpcFraming.HeaderBytes, (int)length)));
            body = body[(GrpcFraming.HeaderBytes + (int)length)..];
        }

        return body.ToArray();
    }

    /// <summary>Builds an HTTP/2 frame. SETTINGS use stream 0, and all other frames stream 1.</summary>
    private static byte[] Frame(FrameType type, byte flags, ReadOnlySpan<byte> payload) =>
    [
        (byte)(payload.Length >> 16), (byte)(payload.Length >> 8), (byte)payload.Length, (byte)type, flags,
        0, 0, 0, (byte)(type is FrameType.Settings ? 0 : 1), .. payload,
    ];

    /// <summary>Encodes a header as a never-indexed HPACK literal (RFC 7541 §6.2.3).</summary>
    private static byte[] Field(string name, string value) => [0x10, .. Text(name), .. Text(value)];

    /// <summary>
    /// Encodes an HPACK string: its length as an integer with a 7-bit prefix, then its bytes (RFC 7541 §5).
    /// </summary>
    private static List<byte> Text(string text)
    {
        List<byte> encoded = [(byte)Math.Min(text.Length, 127)];
        for (var rest = text.Length - 127; rest >= 0; rest = rest < 128 ? -1 : rest >> 7)
        {
            encoded.Add((byte)(rest < 128 ? rest : (rest & 127) | 128));
        }

        encoded.AddRange(Encoding.Latin1.GetBytes(text));
        return encoded;
    }
}
