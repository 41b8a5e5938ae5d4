using Google.Protobuf;

namespace Kvorum.Server.Grpc;

/// <summary>How a call's messages travel: as gRPC frames, or as JSON.</summary>
internal abstract class MessagePipe
{
    /// <summary>The next message; null at the end of the caller's stream.</summary>
    public abstract ValueTask<TRequest?> ReadAsync<TRequest>(
        MessageParser<TRequest> parser, CancellationToken cancel)
        where TRequest : class, IMessage<TRequest>;

    /// <summary>The only message of a call.</summary>
    public abstract ValueTask<TRequest> ReadOnlyAsync<TRequest>(MessageParser<TRequest> parser)
        where TRequest : class, IMessage<TRequest>;

    /// <summary>Puts a message into the buffer of what is to be sent.</summary>
    public abstract void Add(IMessage message);

    /// <summary>The same for a message that is the concatenation of these parts. Only gRPC takes them.</summary>
    /// <param name="parts">Protobuf, without a frame header. They must not change until the flush completes.</param>
    public virtual void AddEncoded(ReadOnlyMemory<byte>[] parts) =>
        throw new NotSupportedException("Expected a pipe that sends protobuf.");

    /// <summary>Sends what was added; waits while the caller does not read.</summary>
    public abstract ValueTask FlushAsync(CancellationToken cancel);

    /// <summary>Sends the only response of a call.</summary>
    public virtual ValueTask SendOnlyAsync(IMessage message, GrpcCall call)
    {
        Add(message);
        return FlushAsync(call.Cancel);
    }
}
