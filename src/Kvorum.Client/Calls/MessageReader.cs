using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>Reads the messages and the final status of a gRPC response.</summary>
/// <param name="onData">Called for each part of a large message.</param>
internal sealed class MessageReader<TResponse>(
    HttpResponseMessage response, Stream stream, MessageParser<TResponse> parser, Action? onData = null)
    where TResponse : class, IMessage<TResponse>
{
    /// <summary>
    /// The largest message accepted. A node returns at most 64 MiB of rows, so a larger message is invalid.
    /// </summary>
    private const int MessageBytesMax = 128 << 20;

    private readonly byte[] _header = new byte[GrpcFraming.HeaderBytes];

    /// <summary>
    /// Reads the next message. Returns null at the end of the stream, after which <see cref="Status"/> is available.
    /// </summary>
    /// <exception cref="IOException">The response was interrupted.</exception>
    /// <exception cref="GrpcException">The data is not a valid message.</exception>
    public async ValueTask<TResponse?> ReadAsync(CancellationToken cancellationToken)
    {
        var read = await stream.ReadAtLeastAsync(_header, _header.Length, throwOnEndOfStream: false, cancellationToken)
            .ConfigureAwait(false);
        if (read == 0)
        {
            return null;
        }

        var length = BinaryPrimitives.ReadUInt32BigEndian(_header.AsSpan(1));
        if (read < _header.Length || _header[0] != 0 || length > MessageBytesMax)
        {
            throw new GrpcException(
                GrpcStatusCode.Internal,
                response.StatusCode == HttpStatusCode.OK
                    ? $"Invalid response: expected uncompressed gRPC messages of at most {MessageBytesMax} bytes."
                    : Status().Detail);
        }

        var body = ArrayPool<byte>.Shared.Rent((int)length);
        try
        {
            for (var done = 0; done < length; done += CallClock.PartBytes)
            {
                if (length > CallClock.PartBytes)
                {
                    onData?.Invoke();
                }

                var part = body.AsMemory(done, Math.Min(CallClock.PartBytes, (int)length - done));
                await stream.ReadExactlyAsync(part, cancellationToken).ConfigureAwait(false);
            }

            return parser.ParseFrom(body.AsSpan(0, (int)length));
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new GrpcException(GrpcStatusCode.Internal, $"Invalid response: {e.Message}", e);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(body);
        }
    }

    /// <summary>How the call ended; known once <see cref="ReadAsync"/> has returned null.</summary>
    public (GrpcStatusCode Code, string Detail) Status()
    {
        if (HeaderOf(response, GrpcText.StatusHeader) is not { } status)
        {
            var hint = (int)response.StatusCode switch
            {
                413 => "a proxy may limit the size of requests",
                426 => "a proxy forwarded gRPC as HTTP/1; it must forward TCP or HTTP/2",
                502 or 503 or 504 => "a proxy may have had no response from a node",
                _ => "is this a node's client URL?",
            };
            return response.StatusCode == HttpStatusCode.OK
                ? (GrpcStatusCode.Unknown, "the response ended without a status")
                : (GrpcStatusCode.Unavailable, $"HTTP status {(int)response.StatusCode}: {hint}");
        }

        var code = int.TryParse(status, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? (GrpcStatusCode)number
            : GrpcStatusCode.Unknown;
        return (code, GrpcText.Decode(HeaderOf(response, GrpcText.MessageHeader) ?? ""));
    }

    /// <summary>Returns a trailer's value, or else that of the header, as in a trailers-only response.</summary>
    public static string? HeaderOf(HttpResponseMessage response, string name) =>
        response.TrailingHeaders.TryGetValues(name, out var values) || response.Headers.TryGetValues(name, out values)
            ? values.FirstOrDefault()
            : null;
}
