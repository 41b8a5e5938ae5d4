using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Settings;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>Encodes rows straight from the engine, as the <c>kvs</c> field of a <c>RangeResponse</c>.</summary>
internal static class RangeEncoding
{
    private const byte HeaderTag = 0x0A;
    private const byte KvsTag = 0x12;
    private const byte CountTag = 0x20;
    private const byte KeyTag = 0x0A;
    private const byte CreateRevisionTag = 0x10;
    private const byte ModRevisionTag = 0x18;
    private const byte VersionTag = 0x20;
    private const byte ValueTag = 0x2A;
    private const byte LeaseTag = 0x30;

    /// <summary>The encoded size of a length-delimited field with a one-byte tag.</summary>
    public static int FieldSize(int length) => 1 + CodedOutputStream.ComputeLengthSize(length) + length;

    /// <param name="valueLength">0 to leave the value out.</param>
    public static int SizeOf(in Row row, int valueLength) => FieldSize(ContentSize(row, valueLength));

    /// <summary>
    /// Encodes a row into the output, and normally returns null. If the value is large, it returns the value and the
    /// lease field that follows it instead of writing them, so that the caller can send them in smaller pieces.
    /// </summary>
    public static byte[]? Write(IBufferWriter<byte> output, in Row row, int valueLength)
    {
        var endBytes = valueLength + SizeOf(row.Header.Lease);
        var large = valueLength > ServerLimits.SliceBytes ? LargeArray.Allocate(endBytes) : null;
        var size = SizeOf(row, valueLength) - (large?.Length ?? 0);
        Write(output.GetSpan(size), row, valueLength, large);
        output.Advance(size);
        return large;
    }

    /// <summary>Returns the encoded size of a complete range response that contains only this row.</summary>
    public static int SizeOfOnly(V3.ResponseHeader header, in Row row) =>
        FieldSize(header.CalculateSize()) + SizeOf(row, row.ValueLength) + SizeOf(1);

    /// <summary>Writes a one-row response as a gRPC frame. Nothing is written if the value cannot be read.</summary>
    public static void WriteOnly(IBufferWriter<byte> output, V3.ResponseHeader header, in Row row, int size)
    {
        var frame = output.GetSpan(GrpcFraming.HeaderBytes + size);
        frame[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(frame[1..], size);
        var headerBytes = header.CalculateSize();
        var rest = Write(frame[GrpcFraming.HeaderBytes..], HeaderTag, headerBytes);
        header.WriteTo(rest[..headerBytes]);
        Write(Write(rest[headerBytes..], row, row.ValueLength, large: null), CountTag, 1);
        output.Advance(GrpcFraming.HeaderBytes + size);
    }

    /// <summary>Writes a tag and a varint, or nothing for zero.</summary>
    /// <returns>The rest of the span, after the written bytes.</returns>
    public static Span<byte> Write(Span<byte> bytes, byte tag, long number)
    {
        if (number == 0)
        {
            return bytes;
        }

        bytes[0] = tag;
        var count = 1;
        var rest = (ulong)number;
        for (; rest >= 0x80; rest >>= 7)
        {
            bytes[count++] = (byte)(rest | 0x80);
        }

        bytes[count] = (byte)rest;
        return bytes[(count + 1)..];
    }

    private static Span<byte> Write(Span<byte> bytes, in Row row, int valueLength, byte[]? large)
    {
        var rest = Write(Write(bytes, KvsTag, ContentSize(row, valueLength)), KeyTag, row.Key.Length);
        row.Key.CopyTo(rest);
        rest = Write(rest[row.Key.Length..], CreateRevisionTag, row.Header.CreateRevision);
        rest = Write(Write(rest, ModRevisionTag, row.Header.Mod.Main), VersionTag, row.Header.Version);
        rest = Write(rest, ValueTag, valueLength);
        rest = large is null ? rest : large;
        if (valueLength > 0)
        {
            row.CopyValueTo(rest);
        }

        return Write(rest[valueLength..], LeaseTag, row.Header.Lease);
    }

    private static int ContentSize(in Row row, int valueLength) =>
        SizeOf(row.Key.Length) + row.Key.Length + SizeOf(row.Header.CreateRevision) + SizeOf(row.Header.Mod.Main)
        + SizeOf(row.Header.Version) + SizeOf(row.Header.Lease) + SizeOf(valueLength) + valueLength;

    private static int SizeOf(long number) => number == 0 ? 0 : 1 + CodedOutputStream.ComputeInt64Size(number);
}
