using System.Buffers;
using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Encodes a value of <see cref="Table.Changes"/>: a list of changed keys in revision order.</summary>
internal static class ChangeBlock
{
    /// <summary>
    /// An entry's header holds the main revision, the sub revision (sign bit set for a delete) and the key's length.
    /// </summary>
    private const int HeaderBytes = sizeof(long) + sizeof(int) + sizeof(ushort);

    public static void Append(ArrayBufferWriter<byte> block, ReadOnlySpan<byte> key, Revision revision, bool isDelete)
    {
        var entry = block.GetSpan(HeaderBytes + key.Length);
        BinaryPrimitives.WriteInt64LittleEndian(entry, revision.Main);
        BinaryPrimitives.WriteInt32LittleEndian(entry[8..], revision.Sub | (isDelete ? int.MinValue : 0));
        BinaryPrimitives.WriteUInt16LittleEndian(entry[12..], checked((ushort)key.Length));
        key.CopyTo(entry[HeaderBytes..]);
        block.Advance(HeaderBytes + key.Length);
    }

    /// <summary>Decodes the first change of a non-empty block, and advances the block past it.</summary>
    /// <returns>The changed key.</returns>
    public static ReadOnlySpan<byte> Take(scoped ref ReadOnlySpan<byte> block, out Revision revision, out bool isDelete)
    {
        var sub = BinaryPrimitives.ReadInt32LittleEndian(block[8..]);
        revision = new Revision(BinaryPrimitives.ReadInt64LittleEndian(block), sub & int.MaxValue);
        isDelete = sub < 0;
        var key = block.Slice(HeaderBytes, BinaryPrimitives.ReadUInt16LittleEndian(block[12..]));
        block = block[(HeaderBytes + key.Length)..];
        return key;
    }
}
