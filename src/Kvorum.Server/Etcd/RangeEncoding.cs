using System.Buffers;
using Google.Protobuf;
using Kvorum.Kv;

namespace Kvorum.Server.Etcd;

/// <summary>Encodes rows straight from the engine, as the <c>kvs</c> field of a <c>RangeResponse</c>.</summary>
internal static class RangeEncoding
{
    private const byte KvsTag = 0x12;
    private const byte KeyTag = 0x0A;
    private const byte CreateRevisionTag = 0x10;
    private const byte ModRevisionTag = 0x18;
    private const byte VersionTag = 0x20;
    private const byte ValueTag = 0x2A;
    private const byte LeaseTag = 0x30;

    /// <summary>Of a field with a one-byte tag and a length.</summary>
    public static int FieldSize(int length) => 1 + CodedOutputStream.ComputeLengthSize(length) + length;

    /// <param name="valueLength">0 to leave the value out.</param>
    public static int SizeOf(in Row row, int valueLength) => FieldSize(ContentSize(row, valueLength));

    /// <summary>Writes a row. If its value is large, the rest is returned, to be sent in slices.</summary>
    public static byte[]? Write(IBufferWriter<byte> output, in Row row, int valueLength)
    {
        var content = ContentSize(row, valueLength);
        var endBytes = valueLength + SizeOf(row.Header.Lease);
        var large = valueLength > ServerLimits.SliceBytes ? LargeArray.Allocate(endBytes) : null;
        var size = FieldSize(content) - (large?.Length ?? 0);
        var rest = Write(Write(output.GetSpan(size), KvsTag, content), KeyTag, row.Key.Length);
        row.Key.CopyTo(rest);
        rest = Write(rest[row.Key.Length..], CreateRevisionTag, row.Header.CreateRevision);
        rest = Write(Write(rest, ModRevisionTag, row.Header.Mod.Main), VersionTag, row.Header.Version);
        rest = Write(rest, ValueTag, valueLength);
        rest = large is null ? rest : large;
        if (valueLength > 0)
        {
            row.CopyValueTo(rest);
        }

        Write(rest[valueLength..], LeaseTag, row.Header.Lease);
        output.Advance(size);
        return large;
    }

    /// <summary>Writes a tag and a varint, or nothing for zero.</summary>
    /// <returns>The bytes after them.</returns>
    public static Span<byte> Write(Span<byte> bytes, byte tag, long number)
    {
        if (number == 0)
        {
            return bytes;
        }

        bytes[0] = tag;
        var (count, rest) = (1, (ulong)number);
        for (; rest >= 0x80; rest >>= 7)
        {
            bytes[count++] = (byte)(rest | 0x80);
        }

        bytes[count] = (byte)rest;
        return bytes[(count + 1)..];
    }

    private static int ContentSize(in Row row, int valueLength) =>
        SizeOf(row.Key.Length) + row.Key.Length + SizeOf(row.Header.CreateRevision) + SizeOf(row.Header.Mod.Main)
        + SizeOf(row.Header.Version) + SizeOf(row.Header.Lease) + SizeOf(valueLength) + valueLength;

    private static int SizeOf(long number) => number == 0 ? 0 : 1 + CodedOutputStream.ComputeInt64Size(number);
}
