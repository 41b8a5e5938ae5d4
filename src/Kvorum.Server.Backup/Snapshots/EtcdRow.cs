using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Encodes one version of a key as etcd stores it: an mvccpb.KeyValue, keyed by revision. A tombstone has only the key
/// field.
/// </summary>
internal static class EtcdRow
{
    /// <summary>The size of an encoded revision: main revision, '_', sub revision. A tombstone appends 't'.</summary>
    public const int RevisionBytes = 17;

    public const int RevisionBytesMax = RevisionBytes + 1;

    // Protobuf tags of leasepb.Lease. Both fields are varints.
    public const byte LeaseIdTag = 1 << 3;
    public const byte LeaseTtlTag = 2 << 3;

    /// <summary>The maximum size of a tag and a 64-bit varint.</summary>
    public const int NumberFieldBytesMax = 1 + 10;

    /// <summary>The maximum size of the six fields, excluding the bytes of the key and value.</summary>
    private const int FieldBytesMax = 6 * NumberFieldBytesMax;

    // Protobuf tags of mvccpb.KeyValue. Wire type 2 is length-delimited, and 0 is varint.
    private const byte KeyTag = (1 << 3) | 2;
    private const byte CreateRevisionTag = 2 << 3;
    private const byte ModRevisionTag = 3 << 3;
    private const byte VersionTag = 4 << 3;
    private const byte ValueTag = (5 << 3) | 2;
    private const byte LeaseTag = 6 << 3;

    /// <returns>The number of bytes written.</returns>
    public static int WriteRevision(Span<byte> output, Revision revision, bool isTombstone)
    {
        BinaryPrimitives.WriteInt64BigEndian(output, revision.Main);
        output[8] = (byte)'_';
        BinaryPrimitives.WriteInt64BigEndian(output[9..], revision.Sub);
        if (!isTombstone)
        {
            return RevisionBytes;
        }

        output[RevisionBytes] = (byte)'t';
        return RevisionBytesMax;
    }

    /// <summary>An upper bound on the bytes that <see cref="WriteValue"/> writes.</summary>
    public static int ValueBytesMax(in Row row) => row.Key.Length + row.Value.Length + FieldBytesMax;

    /// <returns>The number of bytes written.</returns>
    public static int WriteValue(Span<byte> output, in Row row)
    {
        var length = WriteBytes(output, KeyTag, row.Key);
        if (row.Header.IsTombstone)
        {
            return length;
        }

        length += WriteNumber(output[length..], CreateRevisionTag, row.Header.CreateRevision);
        length += WriteNumber(output[length..], ModRevisionTag, row.Header.Mod.Main);
        length += WriteNumber(output[length..], VersionTag, row.Header.Version);
        length += WriteBytes(output[length..], ValueTag, row.Value);
        return length + WriteNumber(output[length..], LeaseTag, row.Header.Lease);
    }

    /// <summary>Writes a varint field, or nothing if the number is 0.</summary>
    public static int WriteNumber(Span<byte> output, byte tag, long number)
    {
        if (number == 0)
        {
            return 0;
        }

        output[0] = tag;
        return 1 + WriteVarint(output[1..], (ulong)number);
    }

    private static int WriteBytes(Span<byte> output, byte tag, ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return 0;
        }

        output[0] = tag;
        var start = 1 + WriteVarint(output[1..], (ulong)bytes.Length);
        bytes.CopyTo(output[start..]);
        return start + bytes.Length;
    }

    private static int WriteVarint(Span<byte> output, ulong number)
    {
        var length = 0;
        while (number >= 0x80)
        {
            output[length++] = (byte)(number | 0x80);
            number >>= 7;
        }

        output[length] = (byte)number;
        return length + 1;
    }
}
