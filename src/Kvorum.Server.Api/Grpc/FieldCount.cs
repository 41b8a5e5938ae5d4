using System.Buffers;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// Counts the fields of an encoded protobuf message without allocating. A limit on the message's length does not bound
/// the memory needed to parse it, because two encoded bytes can become a 100-byte object.
/// </summary>
internal static class FieldCount
{
    /// <summary>The parser's own recursion limit.</summary>
    private const int DepthMax = 100;

    /// <summary>
    /// Counts a message's fields, including nested ones. It does not reject malformed input; the parser does that
    /// afterwards.
    /// </summary>
    public static long Of(ReadOnlySequence<byte> message, MessageDescriptor type)
    {
        var deepest = 0;
        return Of(message, type, depth: 0, ref deepest);
    }

    /// <summary>Whether a message is nested more deeply than the parser allows.</summary>
    public static bool IsTooDeep(ReadOnlySequence<byte> message, MessageDescriptor type)
    {
        var deepest = 0;
        _ = Of(message, type, depth: 0, ref deepest);
        return deepest > DepthMax;
    }

    private static long Of(ReadOnlySequence<byte> message, MessageDescriptor type, int depth, ref int deepest)
    {
        deepest = Math.Max(deepest, depth);
        var reader = new SequenceReader<byte>(message);
        var count = 0L;
        while (!reader.End && depth <= DepthMax)
        {
            var tag = ReadVarint(ref reader);
            var wireType = WireFormat.GetTagWireType(tag);
            var number = wireType is WireFormat.WireType.Varint or WireFormat.WireType.LengthDelimited
                ? ReadVarint(ref reader)
                : 0;
            var length = Math.Min(reader.Remaining, wireType switch
            {
                WireFormat.WireType.LengthDelimited => number,
                WireFormat.WireType.Fixed64 => 8,
                WireFormat.WireType.Fixed32 => 4,
                _ => 0L,
            });
            count += 1 + type.FindFieldByNumber(WireFormat.GetTagFieldNumber(tag)) switch
            {
                { FieldType: FieldType.Message } field =>
                    Of(message.Slice(reader.Position, length), field.MessageType, depth + 1, ref deepest),
                // A packed field has at most one item per byte.
                { IsRepeated: true, FieldType: not (FieldType.Bytes or FieldType.String) } => length,
                _ => 0,
            };
            reader.Advance(length);
        }

        return count;
    }

    /// <summary>Reads a varint's low 32 bits, as the parser does for tags and lengths.</summary>
    private static uint ReadVarint(ref SequenceReader<byte> reader)
    {
        var value = 0u;
        for (var shift = 0; reader.TryRead(out var part); shift += 7)
        {
            value |= shift < 32 ? (part & 0x7Fu) << shift : 0;
            if (part < 0x80)
            {
                break;
            }
        }

        return value;
    }
}
