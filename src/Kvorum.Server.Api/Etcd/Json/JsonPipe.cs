using System.Buffers;
using System.IO.Pipelines;
using System.Text.Encodings.Web;
using System.Text.Json;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Input;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Etcd.Json;

/// <summary>
/// Reads and writes messages as JSON in an HTTP body: one object, or a sequence of them for a stream.
/// </summary>
internal sealed class JsonPipe(HttpContext http, GrpcCall call, bool isStream)
    : BudgetedPipe(call, isStream ? StreamCopies : 1)
{
    /// <summary>
    /// The memory needed to send a streamed message, as a multiple of the message's size. The message is in memory in
    /// three forms: as an object, as base64 text, and as a copy of that text in the web server's buffer.
    /// </summary>
    public const int StreamCopies = 4;

    /// <summary>Uses relaxed escaping, because responses are never embedded in HTML.</summary>
    public static readonly JsonWriterOptions WriterOptions =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    private const int DepthMax = 64;

    private readonly PipeReader _input = http.Request.BodyReader;

    public override async ValueTask<TRequest?> ReadAsync<TRequest>(
        MessageParser<TRequest> parser, CancellationToken cancel)
        where TRequest : class
    {
        var memory = Call.Memory;
        var lengthMax = Math.Min(http.Request.ContentLength ?? long.MaxValue, Call.Limits.JsonBytes);
        var scanner = new JsonScanner(Call.Limits);
        TransferDeadline? deadline = null;
        memory.ShrinkBody(0);
        try
        {
            while (true)
            {
                var read = await _input.ReadAsync(cancel).ConfigureAwait(false);
                // These defaults make AdvanceTo consume the whole buffer if the try block throws. Otherwise the try
                // block replaces them with the real positions.
                var consumed = read.Buffer.End;
                var examined = read.Buffer.End;
                try
                {
                    deadline?.Extend(read.Buffer.Length - scanner.Length);
                    foreach (var piece in read.Buffer.Slice(scanner.Length))
                    {
                        scanner.Scan(piece.Span);
                    }

                    var text = read.Buffer.Slice(0, scanner.Length);
                    var isComplete = scanner.IsComplete || read.IsCompleted;
                    await memory
                        .ReserveOpenBodyAsync(text.Length, isComplete ? text.Length : lengthMax, MemoryCosts.BodyCopies)
                        .ConfigureAwait(false);
                    consumed = isComplete ? text.End : text.Start;
                    examined = text.End;
                    if (isComplete)
                    {
                        Counters?.CountReceived(text.Length, messages: scanner.HasText ? 1 : 0);
                        memory.ShrinkBody(text.Length * MemoryCosts.BodyCopies);

                        // Copy the text to a single array. Given segmented input, the parser would rent a buffer, and
                        // the array pool would then keep one such buffer per thread.
                        return scanner.HasText ? Parse(text.ToArray(), parser) : null;
                    }

                    deadline ??= memory.BeginReceiving();
                }
                finally
                {
                    _input.AdvanceTo(consumed, examined);
                }
            }
        }
        finally
        {
            deadline?.Dispose();
        }
    }

    /// <summary>Reads the call's only request. A missing or empty body is treated as an empty object.</summary>
    public override async ValueTask<TRequest> ReadOnlyAsync<TRequest>(MessageParser<TRequest> parser)
    {
        var request = await ReadAsync(parser, http.RequestAborted).ConfigureAwait(false);
        if (request is null)
        {
            Counters?.CountReceived(bytes: 0);
        }

        return request ?? parser.ParseFrom(ByteString.Empty);
    }

    /// <summary>Encodes a message as JSON in slices. Each slice is valid until the next is requested.</summary>
    /// <param name="isStream">Whether to wrap the message in a "result" object, as streams do.</param>
    public static IEnumerable<(ReadOnlyMemory<byte> Text, bool IsLast)> Encode(IMessage message, bool isStream)
    {
        var buffer = new ArrayBufferWriter<byte>(1024);
        using var json = new Utf8JsonWriter(buffer, WriterOptions);
        if (isStream)
        {
            json.WriteStartObject();
            json.WritePropertyName("result"u8);
        }

        foreach (var pending in MessageJsonWriter.WriteInSteps(json, message))
        {
            if (buffer.WrittenCount + pending >= ServerLimits.SliceBytes)
            {
                json.Flush();
                yield return (buffer.WrittenMemory, false);
                buffer.ResetWrittenCount();
            }
        }

        if (isStream)
        {
            json.WriteEndObject();
        }

        json.Flush();
        yield return (buffer.WrittenMemory, true);
    }

    /// <summary>Parses one complete JSON message.</summary>
    /// <exception cref="GrpcException">The text is not JSON, or does not match the message type.</exception>
    public static TRequest Parse<TRequest>(ReadOnlyMemory<byte> text, MessageParser<TRequest> parser)
        where TRequest : class, IMessage<TRequest>
    {
        try
        {
            using var document = JsonDocument.Parse(
                SavedText.WithoutUtf8Mark(text), new JsonDocumentOptions { MaxDepth = DepthMax });
            var request = parser.ParseFrom(ByteString.Empty);
            MessageJsonReader.Read(document.RootElement, request);
            return request;
        }
        catch (JsonException e)
        {
            throw new GrpcException(
                GrpcStatusCode.InvalidArgument, $"Body: expected JSON, found a syntax error: {e.Message}", e);
        }
    }

    /// <summary>
    /// Sends the messages. On a stream, each message is written in one call, so that it becomes one HTTP/1.1 chunk.
    /// Clients such as etcd3gw parse every chunk as a complete message.
    /// </summary>
    protected override async ValueTask SendAsync(
        List<OutgoingMessage> messages, TransferDeadline? deadline, CancellationToken cancel)
    {
        foreach (var message in messages.Select(outgoing => outgoing.Message))
        {
            foreach (var (text, _) in isStream ? [(Line(message), true)] : Encode(message, isStream: false))
            {
                deadline?.Extend(text.Length);
                RequireReader(await WriteAsync(http, text, cancel).ConfigureAwait(false));
            }
        }
    }

    /// <summary>
    /// Writes bytes to the response. On HTTP/1.1, the write is not cancelled if the client half-closes the connection.
    /// Such a client still expects a complete response, and cancelling would make Kestrel abort the connection. The
    /// write may instead continue until the connection's grace period ends. Cancellation for any other reason aborts
    /// the connection.
    /// </summary>
    public static ValueTask<FlushResult> WriteAsync(
        HttpContext http, ReadOnlyMemory<byte> text, CancellationToken cancel)
    {
        var output = http.Response.BodyWriter;
        if (cancel.IsCancellationRequested || !HttpProtocol.IsHttp11(http.Request.Protocol))
        {
            return output.WriteAsync(text, cancel);
        }

        var write = output.WriteAsync(text, CancellationToken.None);
        return write.IsCompleted ? write : FinishAsync(http, write, cancel);
    }

    private static async ValueTask<FlushResult> FinishAsync(
        HttpContext http, ValueTask<FlushResult> write, CancellationToken cancel)
    {
        var closed = http.RequestAborted;
        using var abort = cancel.Register(() =>
        {
            if (!closed.IsCancellationRequested)
            {
                http.Abort();
            }
        });
        var result = await write.ConfigureAwait(false);
        cancel.ThrowIfCancellationRequested();
        return result;
    }

    /// <summary>
    /// Encodes a message as one line of JSON. A long message is encoded twice, the first time only to find the exact
    /// buffer size. Growing the buffer instead would take up to three times the memory.
    /// </summary>
    private static ReadOnlyMemory<byte> Line(IMessage message)
    {
        var length = 0;
        foreach (var (text, isLast) in Encode(message, isStream: true))
        {
            if (isLast && length == 0)
            {
                return (byte[])[.. text.Span, (byte)'\n'];
            }

            length += text.Length;
        }

        var line = new ArrayBufferWriter<byte>(length + 1);
        foreach (var (text, _) in Encode(message, isStream: true))
        {
            line.Write(text.Span);
        }

        line.Write("\n"u8);
        return line.WrittenMemory;
    }
}
