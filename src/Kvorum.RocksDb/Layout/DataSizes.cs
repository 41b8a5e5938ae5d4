using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// The uncompressed size of the data in bytes. <c>Live</c> counts the current version of each key, and <c>History</c>
/// counts the rows that compaction can drop.
/// </summary>
internal readonly record struct DataSizes(long Live, long History)
{
    private const int RowOverheadBytes = 64;
    private const int Bytes = 16;

    public long Total => Live + History;

    /// <summary>
    /// Returns the size with which a stored row is counted in these totals. Appends to a list are stored as deltas, and
    /// the last delta is counted with the size of the entire list.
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
