using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Encodes and decodes stored rows: a little-endian header, followed by the value.</summary>
internal static class Rows
{
    /// <summary>The size of the header: main and sub revision, create revision, version and lease.</summary>
    public const int HeaderBytes = 8 + 4 + 8 + 8 + 8;

    /// <summary>
    /// The header size of a row in the history table. Such a row starts with the revision of the newer row that
    /// replaced it, followed by the ordinary header.
    /// </summary>
    public const int HistoryHeaderBytes = HistoryPrefixBytes + HeaderBytes;

    /// <summary>The size of the first field of a history row: the revision of the newer row that replaced it.</summary>
    public const int HistoryPrefixBytes = sizeof(long);

    /// <summary>
    /// A history row starts with the revision of the row that replaced it. A tombstone may never be replaced, so it
    /// stores this value there instead.
    /// </summary>
    public const long Tombstone = -1;

    /// <summary>
    /// The longest value that is stored inside its row. From cluster version 5 on, a longer value is stored separately
    /// in <see cref="Table.Values"/>.
    /// </summary>
    public const int InlineBytesMax = 1_024;

    /// <summary>
    /// A flag for a row that does not contain its complete value, because the value is a delta or is stored separately.
    /// The flag is kept in the sign bit of the sub-revision field.
    /// </summary>
    private const byte IndirectFlag = 0x80;

    private const int IndirectFlagOffset = 11;
    private const int SeparateBytes = HeaderBytes + sizeof(int);
    private const int DeltaHeaderBytes = HeaderBytes + Keys.RevisionBytes;

    /// <summary>Encodes a row into the buffer, which grows if necessary.</summary>
    /// <returns>The encoded row.</returns>
    public static ReadOnlySpan<byte> Write(ref byte[] buffer, in RowHeader header, ReadOnlySpan<byte> value)
    {
        var bytes = Reserve(ref buffer, HeaderBytes + value.Length);
        WriteHeader(bytes, header);
        value.CopyTo(bytes[HeaderBytes..]);
        return bytes;
    }

    /// <summary>Encodes a row whose value is stored separately. The row holds only the value's length.</summary>
    public static ReadOnlySpan<byte> WriteSeparate(ref byte[] buffer, in RowHeader header, int valueLength)
    {
        var bytes = Reserve(ref buffer, SeparateBytes);
        WriteHeader(bytes, header);
        bytes[IndirectFlagOffset] |= IndirectFlag;
        BinaryPrimitives.WriteInt32LittleEndian(bytes[HeaderBytes..], valueLength);
        return bytes;
    }

    /// <param name="chainStart">
    /// The revision of the complete value on which this chain of deltas builds. Get it by calling
    /// <see cref="ChainStart"/> on the key's previous row.
    /// </param>
    public static ReadOnlySpan<byte> WriteDelta(
        ref byte[] buffer, in RowHeader header, Revision chainStart, ListDelta delta)
    {
        var bytes = Reserve(ref buffer, DeltaHeaderBytes + delta.Encoded.Length);
        WriteHeader(bytes, header);
        bytes[IndirectFlagOffset] |= IndirectFlag;
        WriteRevision(bytes[HeaderBytes..], chainStart);
        delta.Encoded.CopyTo(bytes[DeltaHeaderBytes..]);
        return bytes;
    }

    public static bool IsDelta(ReadOnlySpan<byte> row) => IsIndirect(row) && row.Length != SeparateBytes;

    public static bool IsSeparate(ReadOnlySpan<byte> row) => IsIndirect(row) && row.Length == SeparateBytes;

    public static int ValueLength(ReadOnlySpan<byte> row) => IsDelta(row) ? Delta(row).ListLength
        : IsSeparate(row) ? BinaryPrimitives.ReadInt32LittleEndian(row[HeaderBytes..])
        : row.Length - HeaderBytes;

    public static ListDelta Delta(ReadOnlySpan<byte> row) => new(row[DeltaHeaderBytes..]);

    /// <summary>
    /// For a row that stores a delta, returns the revision of the complete value to which the key's sequence of deltas
    /// is applied. For any other row, returns the row's own revision.
    /// </summary>
    public static Revision ChainStart(ReadOnlySpan<byte> row) => ReadRevision(IsDelta(row) ? row[HeaderBytes..] : row);

    /// <summary>Encodes a row for the history table.</summary>
    /// <param name="since">
    /// The main revision of the newer row that replaced this row, or <see cref="Tombstone"/>.
    /// </param>
    public static ReadOnlySpan<byte> WriteHistory(ref byte[] buffer, long since, ReadOnlySpan<byte> row)
    {
        var bytes = Reserve(ref buffer, HistoryPrefixBytes + row.Length);
        BinaryPrimitives.WriteInt64LittleEndian(bytes, since);
        row.CopyTo(bytes[HistoryPrefixBytes..]);
        return bytes;
    }

    public static RowHeader Header(ReadOnlySpan<byte> row, bool isTombstone = false) => new(
        ReadRevision(row),
        BinaryPrimitives.ReadInt64LittleEndian(row[12..]),
        BinaryPrimitives.ReadInt64LittleEndian(row[20..]),
        BinaryPrimitives.ReadInt64LittleEndian(row[28..]),
        isTombstone);

    private static bool IsIndirect(ReadOnlySpan<byte> row) => (row[IndirectFlagOffset] & IndirectFlag) != 0;

    private static Revision ReadRevision(ReadOnlySpan<byte> bytes) => new(
        BinaryPrimitives.ReadInt64LittleEndian(bytes),
        BinaryPrimitives.ReadInt32LittleEndian(bytes[8..]) & int.MaxValue);

    private static void WriteRevision(Span<byte> bytes, Revision revision)
    {
        BinaryPrimitives.WriteInt64LittleEndian(bytes, revision.Main);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], revision.Sub);
    }

    private static void WriteHeader(Span<byte> bytes, in RowHeader header)
    {
        WriteRevision(bytes, header.Mod);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[12..], header.CreateRevision);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[20..], header.Version);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[28..], header.Lease);
    }

    private static Span<byte> Reserve(ref byte[] buffer, int length)
    {
        if (buffer.Length < length)
        {
            buffer = LargeArray.Allocate(Math.Max(length, buffer.Length * 2));
        }

        return buffer.AsSpan(0, length);
    }
}
