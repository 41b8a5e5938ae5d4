using Google.Protobuf;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Tracing;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Grpc;

/// <summary>A method of a service, to be called as gRPC or as JSON.</summary>
internal abstract class GrpcMethod(string service, string name, Need need)
{
    public string Service { get; } = service;

    public string Name { get; } = name;

    /// <summary>The HTTP/2 request path.</summary>
    public string Path { get; } = $"/{service}/{name}";

    public Access Access { get; } = MethodAccess.Of(service, name);

    public Need Need { get; } = need;

    /// <summary>Whether etcd's Go client repeats a call after a timeout (client/v3/retry.go).</summary>
    public virtual bool IsRepeatedByGo => false;

    /// <summary>Whether it only reads a range of keys. etcd's Go client retries that after any refusal.</summary>
    public virtual bool IsRange => false;

    public bool IsWatch => Need is Need.History;

    /// <summary>The category of the memory budget that is kept free for its calls; null if there is none.</summary>
    public MemoryUse? ProtectedUse { private get; init; }

    /// <summary>Whether the method streams its responses.</summary>
    public abstract bool IsStreaming { get; }

    /// <summary>The value of the grpc_type metric label, such as "unary".</summary>
    public abstract string Kind { get; }

    /// <summary>
    /// Whether a call may run longer than the request timeout. Such calls are ended when the server stops.
    /// </summary>
    public virtual bool IsLongRunning => IsStreaming;

    /// <summary>
    /// Whether calls get a tracing span. Streams do not, because they may never end; nor do health checks, which would
    /// flood the traces.
    /// </summary>
    public bool IsTraced => Spans.IsOn && !IsStreaming && Service != "grpc.health.v1.Health";

    /// <summary>The category of the memory budget that its calls use.</summary>
    public MemoryUse Use => ProtectedUse ?? (IsLongRunning ? MemoryUse.Streams : MemoryUse.Requests);

    /// <summary>Creates a method with one request and one response.</summary>
    public static GrpcMethod Unary<TRequest, TResponse>(
        string service, string name, Need need, MessageParser<TRequest> parser,
        Func<TRequest, GrpcCall, ValueTask<TResponse>> handle, bool isLongRunning = false, bool isRepeatedByGo = false,
        MemoryUse? use = null)
        where TRequest : class, IMessage<TRequest>
        where TResponse : class, IMessage<TResponse> =>
        new UnaryMethod<TRequest, TResponse>(
            service, name, need, parser.WithDiscardUnknownFields(true), handle, isLongRunning, isRepeatedByGo)
        {
            ProtectedUse = use,
        };

    /// <summary>Creates a server-streaming or bidirectional method.</summary>
    public static GrpcMethod Stream<TRequest, TResponse>(
        string service, string name, Need need, MessageParser<TRequest> parser,
        Func<MessageReader<TRequest>, MessageWriter<TResponse>, GrpcCall, Task> handle, bool hasOneRequest = false,
        MemoryUse? use = null)
        where TRequest : class, IMessage<TRequest>
        where TResponse : class, IMessage<TResponse> =>
        new StreamMethod<TRequest, TResponse>(
            service, name, need, parser.WithDiscardUnknownFields(true), handle, hasOneRequest)
        {
            ProtectedUse = use,
        };

    /// <summary>Runs a call. The host converts any exception to a status.</summary>
    public abstract Task RunAsync(HttpContext http, GrpcCall call, MessagePipe pipe);
}

/// <summary>A method with one request and one response.</summary>
internal sealed class UnaryMethod<TRequest, TResponse>(
    string service, string name, Need need, MessageParser<TRequest> parser,
    Func<TRequest, GrpcCall, ValueTask<TResponse>> handle, bool isLongRunning, bool isRepeatedByGo)
    : GrpcMethod(service, name, need)
    where TRequest : class, IMessage<TRequest>
    where TResponse : class, IMessage<TResponse>
{
    public override bool IsStreaming => false;

    public override bool IsLongRunning => isLongRunning;

    public override string Kind => "unary";

    public override bool IsRepeatedByGo => isRepeatedByGo;

    public override async Task RunAsync(HttpContext http, GrpcCall call, MessagePipe pipe)
    {
        var request = await pipe.ReadOnlyAsync(parser).ConfigureAwait(false);
        if (isLongRunning)
        {
            call.Memory.KeepBody();
        }

        await call.WaitOrReferAsync(needsLeader: Need is Need.Leader).ConfigureAwait(false);
        var response = await handle(request, call).ConfigureAwait(false);
        await pipe.SendOnlyAsync(response, call).ConfigureAwait(false);
    }
}

/// <summary>
/// A streaming method. Its handler reads from a <see cref="MessageReader{T}"/> and writes to a
/// <see cref="MessageWriter{T}"/>. When it returns, the call ends with status OK.
/// </summary>
internal sealed class StreamMethod<TRequest, TResponse>(
    string service, string name, Need need, MessageParser<TRequest> parser,
    Func<MessageReader<TRequest>, MessageWriter<TResponse>, GrpcCall, Task> handle, bool hasOneRequest)
    : GrpcMethod(service, name, need)
    where TRequest : class, IMessage<TRequest>
    where TResponse : class, IMessage<TResponse>
{
    public override bool IsStreaming => true;

    public override string Kind => hasOneRequest ? "server_stream" : "bidi_stream";

    public override Task RunAsync(HttpContext http, GrpcCall call, MessagePipe pipe) =>
        handle(new MessageReader<TRequest>(pipe, parser), new MessageWriter<TResponse>(pipe), call);
}

/// <summary>Reads a call's request messages.</summary>
internal readonly struct MessageReader<TRequest>(MessagePipe pipe, MessageParser<TRequest> parser)
    where TRequest : class, IMessage<TRequest>
{
    /// <summary>Reads the next request; null at the end of the client's stream.</summary>
    public ValueTask<TRequest?> ReadAsync(CancellationToken cancel) => pipe.ReadAsync(parser, cancel);

    /// <summary>Reads the single request of a server-streaming call.</summary>
    public ValueTask<TRequest> ReadOnlyAsync() => pipe.ReadOnlyAsync(parser);
}

/// <summary>Writes a call's response messages. Not thread-safe.</summary>
internal readonly struct MessageWriter<TResponse>(MessagePipe pipe)
    where TResponse : class, IMessage<TResponse>
{
    /// <summary>Buffers a message until the next flush.</summary>
    public void Add(TResponse message) => pipe.Add(message);

    /// <inheritdoc cref="MessagePipe.AddEncoded"/>
    public void AddEncoded(ReadOnlyMemory<byte>[] parts) => pipe.AddEncoded(parts);

    /// <summary>Sends the buffered messages. Waits while the client is not reading.</summary>
    public ValueTask FlushAsync(CancellationToken cancel) => pipe.FlushAsync(cancel);
}
