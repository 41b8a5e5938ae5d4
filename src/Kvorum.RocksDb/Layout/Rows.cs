using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Rows as they are stored: numbers in little-endian order, then the value.</summary>
internal static class Rows
{
    /// <summary>Revision, creation, version and lease.</summary>
    public const int HeaderBytes = 8 + 4 + 8 + 8 + 8;

    /// <summary>In the history the revision stands first that superseded the row.</summary>
    public const int HistoryHeaderBytes = 8 + HeaderBytes;

    /// <summary>In that place for a tombstone: it may never be superseded.</summary>
    public const long Tombstone = -1;

    /// <summary>Writes a row into a buffer that is made longer when it must.</summary>
    /// <returns>Its bytes.</returns>
    public static ReadOnlySpan<byte> Write(ref byte[] buffer, in RowHeader header, ReadOnlySpan<byte> value)
    {
        var bytes = Room(ref buffer, HeaderBytes + value.Length);
        BinaryPrimitives.WriteInt64LittleEndian(bytes, header.Mod.Main);
        BinaryPrimitives.WriteInt32LittleEndian(bytes[8..], header.Mod.Sub);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[12..], header.CreateRevision);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[20..], header.Version);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[28..], header.Lease);
        value.CopyTo(bytes[HeaderBytes..]);
        return bytes;
    }

    /// <summary>A row's bytes as they stand in the history.</summary>
    /// <param name="since">Main revision of the row that superseded it, or <see cref="Tombstone"/>.</param>
    public static ReadOnlySpan<byte> WriteHistory(ref byte[] buffer, long since, ReadOnlySpan<byte> row)
    {
        var bytes = Room(ref buffer, 8 + row.Length);
        BinaryPrimitives.WriteInt64LittleEndian(bytes, since);
        row.CopyTo(bytes[8..]);
        return bytes;
    }

    public static RowHeader Header(ReadOnlySpan<byte> row, bool isTombstone = false) => new(
        new Revision(BinaryPrimitives.ReadInt64LittleEndian(row), BinaryPrimitives.ReadInt32LittleEndian(row[8..])),
        BinaryPrimitives.ReadInt64LittleEndian(row[12..]),
        BinaryPrimitives.ReadInt64LittleEndian(row[20..]),
        BinaryPrimitives.ReadInt64LittleEndian(row[28..]),
        isTombstone);

    private static Span<byte> Room(ref byte[] buffer, int length)
    {
        if (buffer.Length < length)
        {
            buffer = LargeArray.Allocate(Math.Max(length, buffer.Length * 2));
        }

        return buffer.AsSpan(0, length);
    }
}
