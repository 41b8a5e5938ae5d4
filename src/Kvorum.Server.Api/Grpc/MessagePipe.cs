using Google.Protobuf;

namespace Kvorum.Server.Api.Grpc;

/// <summary>Reads and writes a call's messages, as gRPC frames or as JSON.</summary>
internal abstract class MessagePipe
{
    /// <summary>The next message; null at the end of the caller's stream.</summary>
    public abstract ValueTask<TRequest?> ReadAsync<TRequest>(
        MessageParser<TRequest> parser, CancellationToken cancel)
        where TRequest : class, IMessage<TRequest>;

    /// <summary>Reads the single request of a call.</summary>
    public abstract ValueTask<TRequest> ReadOnlyAsync<TRequest>(MessageParser<TRequest> parser)
        where TRequest : class, IMessage<TRequest>;

    /// <summary>Buffers a message until the next flush.</summary>
    public abstract void Add(IMessage message);

    /// <summary>
    /// Buffers a message that is already encoded, as the concatenation of these parts. Only gRPC pipes support it.
    /// </summary>
    /// <param name="parts">Protobuf, without a frame header. They must not change until the flush completes.</param>
    public virtual void AddEncoded(ReadOnlyMemory<byte>[] parts) =>
        throw new NotSupportedException("Expected a pipe that sends protobuf.");

    /// <summary>Sends the buffered messages. Waits while the client is not reading.</summary>
    public abstract ValueTask FlushAsync(CancellationToken cancel);

    /// <summary>Sends the only response of a call.</summary>
    public virtual ValueTask SendOnlyAsync(IMessage message, GrpcCall call)
    {
        Add(message);
        return FlushAsync(call.Cancel);
    }
}
