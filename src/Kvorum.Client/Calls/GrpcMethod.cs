using Google.Protobuf;

namespace Kvorum.Client;

/// <summary>A method of etcd's gRPC API, with its path and the parser of its responses.</summary>
internal sealed record GrpcMethod<TResponse>(string Service, string Name, MessageParser<TResponse> Parser)
    where TResponse : class, IMessage<TResponse>
{
    public string Path { get; } = $"/{Service}/{Name}";

    /// <summary>Metadata that is sent with the request.</summary>
    public (string Key, string Value)? Metadata { get; init; }

    /// <summary>
    /// Whether an attempt is also sent to the other endpoints if the first is slow to respond; see
    /// <see cref="HedgedAttempt"/>.
    /// </summary>
    public bool IsHedged { get; init; }

    /// <summary>
    /// Whether the request stream must stay open until the responses have arrived. etcd's <c>grpc-proxy</c> drops the
    /// pending responses of a stream that the client has closed.
    /// </summary>
    public bool StaysOpen { get; init; }
}
