using Google.Protobuf;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// A message that is queued until the next flush. It is held either as an object, or as the buffers that make up its
/// protobuf encoding.
/// </summary>
/// <param name="Bytes">The size of the encoding.</param>
internal readonly record struct OutgoingMessage(IMessage? Decoded, ReadOnlyMemory<byte>[]? Parts, int Bytes)
{
    /// <summary>The message as an object, for transports that encode it as something other than protobuf.</summary>
    public IMessage Message =>
        Decoded ?? throw new InvalidOperationException("Expected a message object, found its protobuf encoding.");
}
