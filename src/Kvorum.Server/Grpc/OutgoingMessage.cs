using Google.Protobuf;

namespace Kvorum.Server.Grpc;

/// <summary>A message that waits for the next flush: an object, or the parts of its protobuf encoding.</summary>
/// <param name="Bytes">The size of the encoding.</param>
internal readonly record struct OutgoingMessage(IMessage? Decoded, ReadOnlyMemory<byte>[]? Parts, int Bytes)
{
    /// <summary>The message object, for pipes that do not send protobuf.</summary>
    public IMessage Message =>
        Decoded ?? throw new InvalidOperationException("Expected a message object, found its protobuf encoding.");
}
