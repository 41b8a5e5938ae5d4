using System.Buffers;
using System.IO.Pipelines;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Grpc;

/// <summary>Messages as gRPC frames on an HTTP/2 stream.</summary>
internal sealed class FramePipe(HttpContext http, GrpcCall call) : BudgetedPipe(call, copies: 1)
{
    private readonly PipeReader _input = http.Request.BodyReader;
    private readonly PipeWriter _output = http.Response.BodyWriter;

    public override ValueTask<TRequest?> ReadAsync<TRequest>(MessageParser<TRequest> parser, CancellationToken cancel)
        where TRequest : class => ReadAsync(parser, isOnly: false, cancel);

    // No cancellation token is passed, because it would add overhead and the read ends anyway if the client
    // disconnects. With isOnly, the result is never null.
    public override ValueTask<TRequest> ReadOnlyAsync<TRequest>(MessageParser<TRequest> parser) =>
        ReadAsync(parser, isOnly: true, CancellationToken.None)!;

    /// <summary>
    /// Sends the response of a unary call. Normally the response is buffered, and flushed together with the trailers.
    /// It is not buffered if it is large, or if too many buffered responses are still waiting for clients to read them.
    /// </summary>
    public override ValueTask SendOnlyAsync(IMessage message, GrpcCall call)
    {
        var bytes = message.CalculateSize();
        if (!Call.Memory.TryBufferResponse(bytes))
        {
            return base.SendOnlyAsync(message, call);
        }

        if (bytes > MemoryCosts.IncludedBytes)
        {
            // Request one buffer for the whole frame. The memory pool then counts that buffer as response memory.
            _output.GetSpan(GrpcFraming.HeaderBytes + bytes);
        }

        Counters?.CountSent(bytes);
        GrpcFraming.Write(_output, message);
        return default;
    }

    public override void AddEncoded(ReadOnlyMemory<byte>[] parts)
    {
        var bytes = 0;
        foreach (var part in parts)
        {
            bytes = checked(bytes + part.Length);
        }

        Enqueue(new OutgoingMessage(null, parts, bytes));
    }

    protected override async ValueTask SendAsync(
        List<OutgoingMessage> messages, TransferDeadline? deadline, CancellationToken cancel)
    {
        var unflushed = 0;
        try
        {
            foreach (var written in FrameSlices.Write(_output, messages))
            {
                unflushed += written;
                if (unflushed >= ServerLimits.SliceBytes)
                {
                    deadline?.Extend(unflushed);
                    unflushed = 0;
                    RequireReader(await _output.FlushAsync(cancel).ConfigureAwait(false));
                }
            }
        }
        catch (OperationCanceledException)
        {
            Call.Abort(); // Abort the call, because an error status cannot follow a partly written frame.
            throw;
        }

        RequireReader(await _output.FlushAsync(cancel).ConfigureAwait(false));
    }

    /// <param name="isOnly">
    /// Whether to read on to the end of the stream, which must then hold exactly one message.
    /// </param>
    private async ValueTask<TRequest?> ReadAsync<TRequest>(
        MessageParser<TRequest> parser, bool isOnly, CancellationToken cancel)
        where TRequest : class, IMessage<TRequest>
    {
        Call.Memory.ShrinkBody(0);
        TRequest? request = null;
        TransferDeadline? deadline = null;
        var received = 0L;
        try
        {
            while (true)
            {
                if (!isOnly || !_input.TryRead(out var read))
                {
                    read = await _input.ReadAsync(cancel).ConfigureAwait(false);
                }

                var rest = read.Buffer;
                deadline?.Extend(rest.Length - received);
                if (request is null)
                {
                    var isComplete = GrpcFraming.TryTake(ref rest, Call.Limits.MessageBytes, out var message);
                    var length = isComplete ? message.Length : AnnouncedLength(rest);
                    await Call.Memory.ReserveBodyAsync(length, MemoryCosts.BodyCopies).ConfigureAwait(false);
                    if (isComplete)
                    {
                        Counters?.CountReceived(length);
                        request = Parse(parser, message);
                    }
                }

                if ((request is not null && !isOnly) || (read.IsCompleted && rest.IsEmpty))
                {
                    _input.AdvanceTo(rest.Start);
                    return request is null && isOnly ? throw NotOneMessage("none") : request;
                }

                if (read.IsCompleted || (request is not null && !rest.IsEmpty))
                {
                    throw request is null ? CutShort() : NotOneMessage("more");
                }

                received = rest.Length;
                deadline ??= Call.Memory.BeginReceiving();
                _input.AdvanceTo(rest.Start, rest.End);
            }
        }
        catch (IOException gone) when (gone is not BadHttpRequestException)
        {
            // Report the client's disconnection as a cancellation. The read fails before RequestAborted is cancelled,
            // so the IOException would otherwise be logged as a server error.
            throw new OperationCanceledException("The client disconnected.", gone);
        }
        finally
        {
            deadline?.Dispose();
        }
    }

    /// <summary>Returns the length from a frame's header; 0 until the header is complete.</summary>
    private static int AnnouncedLength(in ReadOnlySequence<byte> frame)
    {
        var reader = new SequenceReader<byte>(frame);
        return reader.TryRead(out _) && reader.TryReadBigEndian(out int length) ? length : 0;
    }

    private TRequest Parse<TRequest>(MessageParser<TRequest> parser, in ReadOnlySequence<byte> message)
        where TRequest : class, IMessage<TRequest>
    {
        if (message.Length > Call.Limits.Fields)
        {
            var empty = parser.ParseFrom(ByteString.Empty);
            if (FieldCount.Of(message, empty.Descriptor) > Call.Limits.Fields)
            {
                throw empty is Protocol.Etcd.TxnRequest ? EtcdErrors.TooManyOperations() : EtcdErrors.RequestTooLarge();
            }
        }

        LargeArray.KeepHeadroom(message.Length);
        try
        {
            return LargeArray.Retry(static input => GrpcFraming.Parse(input.parser, input.message), (parser, message));
        }
        catch (GrpcException) when (typeof(TRequest) == typeof(Protocol.Etcd.TxnRequest)
            && FieldCount.IsTooDeep(message, Protocol.Etcd.TxnRequest.Descriptor))
        {
            throw EtcdErrors.NestedTooDeeply();
        }
    }

    private static GrpcException NotOneMessage(string found) =>
        new(GrpcStatusCode.Internal, $"Call: expected one message, found {found}.");

    private static GrpcException CutShort() =>
        new(GrpcStatusCode.Internal, "Message: the stream ended before the message was complete.");
}
