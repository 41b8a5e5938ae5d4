using System.Buffers;
using System.Net;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>The request body of a streaming gRPC call.</summary>
internal sealed class MessageBody : HttpContent
{
    private readonly ReadOnlyMemory<byte> _first;
    private readonly TaskCompletionSource<Stream> _stream = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _end = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="first">Framed messages to send with the headers.</param>
    public MessageBody(ReadOnlyMemory<byte> first = default)
    {
        _first = first;
        Headers.TryAddWithoutValidation("Content-Type", GrpcText.ContentType);
    }

    /// <summary>Encodes a message with its gRPC length prefix.</summary>
    public static byte[] Frame(IMessage message)
    {
        var output = new ArrayBufferWriter<byte>(GrpcFraming.HeaderBytes + message.CalculateSize());
        GrpcFraming.Write(output, message);
        return output.WrittenSpan.ToArray();
    }

    /// <summary>Sends one message. Must not be called concurrently.</summary>
    public async Task WriteAsync(IMessage message, CancellationToken cancellationToken)
    {
        var stream = await _stream.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        await stream.WriteAsync(Frame(message), cancellationToken).ConfigureAwait(false);
        await stream.FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Ends the request stream.</summary>
    public void End() => _end.TrySetResult();

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
        SerializeToStreamAsync(stream, context, CancellationToken.None);

    protected override async Task SerializeToStreamAsync(
        Stream stream, TransportContext? context, CancellationToken cancellationToken)
    {
        await stream.WriteAsync(_first, cancellationToken).ConfigureAwait(false);
        await stream.FlushAsync(cancellationToken).ConfigureAwait(false); // Flush to send the request headers at once.
        _stream.TrySetResult(stream);
        await _end.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }

    protected override void Dispose(bool disposing)
    {
        _stream.TrySetCanceled();
        _end.TrySetResult();
        base.Dispose(disposing);
    }
}
