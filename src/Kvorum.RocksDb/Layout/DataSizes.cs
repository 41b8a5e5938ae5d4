using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Uncompressed bytes of the newest rows, and of the rows that compaction can drop.</summary>
internal readonly record struct DataSizes(long Live, long History)
{
    private const int RowOverheadBytes = 64;
    private const int Bytes = 16;

    public long Total => Live + History;

    /// <summary>
    /// The accounted size of a stored row. A list's last delta counts as the size of the entire list.
    /// </summary>
    public static long Of(int keyLength, ReadOnlySpan<byte> row) =>
        RowOverheadBytes + keyLength + Rows.ValueLength(row);

    /// <exception cref="EngineCorruptException">The record has the wrong length.</exception>
    public static DataSizes Decode(ReadOnlySpan<byte> bytes, string path) => bytes.Length == Bytes
        ? new(BinaryPrimitives.ReadInt64LittleEndian(bytes), BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]))
        : throw new EngineCorruptException($"{path}: expected {Bytes} bytes of data sizes, found {bytes.Length}.");

    public DataSizes Plus(long live, long history) => new(Live + live, History + history);

    public byte[] Encode()
    {
        var bytes = new byte[Bytes];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Live);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8), History);
        return bytes;
    }
}
