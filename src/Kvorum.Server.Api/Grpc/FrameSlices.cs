using System.Buffers;
using System.Buffers.Binary;
using System.Collections;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Grpc;

/// <summary>Encodes a large gRPC frame step by step, so that its encoded form is never in memory as a whole.</summary>
internal static class FrameSlices
{
    /// <summary>
    /// Writes one gRPC frame incrementally. Each iteration writes up to about <see cref="ServerLimits.SliceBytes"/>
    /// bytes, and yields the number of bytes written.
    /// </summary>
    public static IEnumerable<int> Write(IBufferWriter<byte> output, IMessage message, int size)
    {
        var header = output.GetSpan(GrpcFraming.HeaderBytes);
        header[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(header[1..], size);
        output.Advance(GrpcFraming.HeaderBytes);
        return WriteMessage(output, message, size);
    }

    /// <summary>
    /// Writes the messages as gRPC frames incrementally. Each iteration writes a part of limited size, and yields the
    /// number of bytes written.
    /// </summary>
    public static IEnumerable<int> Write(IBufferWriter<byte> output, List<OutgoingMessage> messages)
    {
        EncodedFrames? encoded = null;
        for (var index = 0; index < messages.Count;)
        {
            if (messages[index].Decoded is not { } message)
            {
                yield return (encoded ??= new EncodedFrames(messages)).WriteSlice(output, ref index);
                continue;
            }

            foreach (var written in Write(output, message, messages[index++].Bytes))
            {
                yield return written;
            }
        }
    }

    private static IEnumerable<int> WriteMessage(IBufferWriter<byte> output, IMessage message, int size)
    {
        if (size > ServerLimits.SliceBytes)
        {
            return message.Descriptor.Fields.InFieldNumberOrder()
                .Where(field => !field.HasPresence || field.Accessor.HasValue(message))
                .SelectMany(field => WriteField(output, field, field.Accessor.GetValue(message)));
        }

        return WriteWhole(output, message, size);
    }

    private static int[] WriteWhole(IBufferWriter<byte> output, IMessage message, int size)
    {
        // Request a buffer first. The protobuf library calls Advance before it requests one, which Kestrel forbids
        // after a flush.
        output.GetSpan();
        message.WriteTo(output);
        return [size];
    }

    private static IEnumerable<int> WriteField(IBufferWriter<byte> output, FieldDescriptor field, object value)
    {
        switch (value)
        {
            case IList items when field.FieldType is FieldType.Message or FieldType.Bytes:
                return items.Cast<object>().SelectMany(item => WriteField(output, field, item));
            case IMessage message:
                var size = message.CalculateSize();
                WritePrefix(output, field, size);
                return WriteMessage(output, message, size);
            case ByteString bytes when field.IsRepeated || !bytes.IsEmpty:
                WritePrefix(output, field, bytes.Length);
                return WriteBytes(output, bytes.Memory);
            default:
                // A message is the concatenation of its fields, so the library can encode each one alone.
                var alone = WithOnly(field, value);
                return WriteWhole(output, alone, alone.CalculateSize());
        }
    }

    private static IEnumerable<int> WriteBytes(IBufferWriter<byte> output, ReadOnlyMemory<byte> bytes)
    {
        for (var start = 0; start < bytes.Length; start += ServerLimits.SliceBytes)
        {
            var length = Math.Min(ServerLimits.SliceBytes, bytes.Length - start);
            output.Write(bytes.Span.Slice(start, length));
            yield return length;
        }
    }

    private static IMessage WithOnly(FieldDescriptor field, object value)
    {
        var message = field.ContainingType.Parser.ParseFrom(ByteString.Empty);
        if (value is not IList items)
        {
            field.Accessor.SetValue(message, value);
            return message;
        }

        foreach (var item in items)
        {
            ((IList)field.Accessor.GetValue(message)).Add(item);
        }

        return message;
    }

    private static void WritePrefix(IBufferWriter<byte> output, FieldDescriptor field, int length)
    {
        WriteVarint(output, WireFormat.MakeTag(field.FieldNumber, WireFormat.WireType.LengthDelimited));
        WriteVarint(output, (uint)length);
    }

    private static void WriteVarint(IBufferWriter<byte> output, uint value)
    {
        var bytes = output.GetSpan(5);
        var count = 0;
        for (; value >= 0x80; value >>= 7)
        {
            bytes[count++] = (byte)(value | 0x80);
        }

        bytes[count] = (byte)value;
        output.Advance(count + 1);
    }
}
