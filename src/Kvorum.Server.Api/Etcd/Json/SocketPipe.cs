using System.Buffers;
using System.Net.WebSockets;
using System.Text.Json;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Etcd.Json;

/// <summary>Carries a call's requests and responses over a WebSocket, each as one text message in JSON.</summary>
internal sealed class SocketPipe(WebSocket socket, GrpcCall call, bool isStream) : BudgetedPipe(call, copies: 1)
{
    private const int ReadBytes = 4096;

    private ArrayBufferWriter<byte> _input = new();
    private Task<ValueWebSocketReceiveResult>? _receiving;
    private Task? _listening;
    private volatile bool _isClosed;

    /// <summary>Whether the client has closed the socket or disconnected.</summary>
    public bool IsClosed => _isClosed;

    /// <exception cref="OperationCanceledException">
    /// The client closed the socket, which ends the whole call.
    /// </exception>
    public override async ValueTask<TRequest?> ReadAsync<TRequest>(
        MessageParser<TRequest> parser, CancellationToken cancel)
        where TRequest : class
    {
        var memory = Call.Memory;
        var scanner = new JsonScanner(Call.Limits);
        TransferDeadline? deadline = null;
        memory.ShrinkBody(0);
        try
        {
            while (await ReceiveAsync(cancel).ConfigureAwait(false) is { } part)
            {
                _input.Advance(part.Count);
                deadline?.Extend(part.Count);
                scanner.Scan(_input.WrittenSpan[^part.Count..]);
                if (_input.WrittenCount > Call.Limits.JsonBytes)
                {
                    throw EtcdErrors.RequestTooLarge();
                }

                await memory.ReserveOpenBodyAsync(_input.WrittenCount, Call.Limits.JsonBytes, MemoryCosts.BodyCopies)
                    .ConfigureAwait(false);
                if (part.EndOfMessage)
                {
                    Counters?.CountReceived(_input.WrittenCount);
                    memory.ShrinkBody(_input.WrittenCount * MemoryCosts.BodyCopies);
                    var request = JsonPipe.Parse(_input.WrittenMemory, parser);
                    _input = Emptied(_input);
                    return request;
                }

                deadline ??= memory.BeginReceiving();
            }
        }
        finally
        {
            deadline?.Dispose();
        }

        throw new OperationCanceledException("The caller closed the socket.");
    }

    /// <summary>Reads the call's only request, and then listens in the background for the client to close.</summary>
    public override async ValueTask<TRequest> ReadOnlyAsync<TRequest>(MessageParser<TRequest> parser)
    {
        var request = await ReadAsync(parser, Call.Cancel).ConfigureAwait(false);
        _listening = ListenAsync();
        return request ?? parser.ParseFrom(ByteString.Empty);
    }

    /// <summary>Sends the call's status if the socket is still open, and closes it.</summary>
    /// <param name="detail">The error message; null on success.</param>
    public async Task EndAsync(GrpcStatusCode code, string? detail)
    {
        using var timeout = new CancellationTokenSource(ServerLimits.DrainTimeout);
        try
        {
            if (socket.State is WebSocketState.Open or WebSocketState.CloseReceived)
            {
                await SendCloseAsync(code, detail, timeout.Token).ConfigureAwait(false);
            }

            _listening ??= ListenAsync();
            await _listening.WaitAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is WebSocketException or OperationCanceledException)
        {
            // The client has disconnected or stopped reading. The socket is aborted below in any case.
        }

        socket.Abort(); // Ends the pending receive even if the client never confirms the close.
        await (_listening ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        socket.Dispose();
    }

    protected override async ValueTask SendAsync(
        List<OutgoingMessage> messages, TransferDeadline? deadline, CancellationToken cancel)
    {
        foreach (var (text, isLast) in messages.SelectMany(next => JsonPipe.Encode(next.Message, isStream)))
        {
            deadline?.Extend(text.Length);
            await socket.SendAsync(text, WebSocketMessageType.Text, isLast, cancel).ConfigureAwait(false);
        }
    }

    private static ArrayBufferWriter<byte> Emptied(ArrayBufferWriter<byte> buffer)
    {
        if (buffer.Capacity > ReadBytes)
        {
            return new ArrayBufferWriter<byte>();
        }

        buffer.ResetWrittenCount();
        return buffer;
    }

    private static WebSocketCloseStatus StatusOf(GrpcStatusCode code) => code switch
    {
        GrpcStatusCode.Ok or GrpcStatusCode.Canceled => WebSocketCloseStatus.NormalClosure,
        GrpcStatusCode.Unavailable => WebSocketCloseStatus.EndpointUnavailable,
        GrpcStatusCode.InvalidArgument => WebSocketCloseStatus.InvalidPayloadData,
        _ => WebSocketCloseStatus.InternalServerError,
    };

    private async Task SendCloseAsync(GrpcStatusCode code, string? detail, CancellationToken cancel)
    {
        if (detail is not null)
        {
            var text = new ArrayBufferWriter<byte>();
            using (var json = new Utf8JsonWriter(text, JsonPipe.WriterOptions))
            {
                JsonGateway.WriteError(json, code, detail, isStream);
            }

            await socket.SendAsync(text.WrittenMemory, WebSocketMessageType.Text, endOfMessage: true, cancel)
                .ConfigureAwait(false);
        }

        await socket.CloseOutputAsync(StatusOf(code), null, cancel).ConfigureAwait(false);
    }

    /// <returns>The next part of a message; null if the client has closed the socket.</returns>
    private async ValueTask<ValueWebSocketReceiveResult?> ReceiveAsync(CancellationToken cancel)
    {
        // The receive ignores the call's token, because cancelling it would abort the socket before the status is sent.
        _receiving ??= socket.ReceiveAsync(_input.GetMemory(ReadBytes), CancellationToken.None).AsTask();
        var part = await _receiving.WaitAsync(cancel).ConfigureAwait(false);
        _receiving = null;
        _isClosed = part.MessageType is WebSocketMessageType.Close;
        return _isClosed ? null : part;
    }

    private async Task ListenAsync()
    {
        try
        {
            while (!_isClosed)
            {
                await ReceiveAsync(CancellationToken.None).ConfigureAwait(false); // Discard any further messages.
            }
        }
        catch (WebSocketException)
        {
            _isClosed = true;
        }

        Call.End(new GrpcException(GrpcStatusCode.Canceled, "the caller closed the socket"));
    }
}
