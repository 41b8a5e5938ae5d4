using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>Uncompressed bytes of the newest rows, and of the rows that compaction can drop.</summary>
/// <param name="Saved">By how much their compressed values are shorter.</param>
internal readonly record struct DataSizes(long Live, long History, long Saved = 0)
{
    private const int RowOverheadBytes = 64;
    private const int Bytes = 16, BytesWithSaved = 24;

    public long Total => Live + History;

    /// <summary>The part of the total that RocksDB is given. Another thread may see fields of two moments.</summary>
    public double StoredShare => Saved > 0 ? Math.Max(0, 1 - ((double)Saved / Total)) : 1;

    /// <summary>What a stored row counts. The last delta of a list stands for the whole list.</summary>
    public static long Of(int keyLength, ReadOnlySpan<byte> row) =>
        RowOverheadBytes + keyLength + Rows.ValueLength(row);

    /// <exception cref="EngineCorruptException">The record has another length.</exception>
    public static DataSizes Decode(ReadOnlySpan<byte> bytes, string path) => bytes.Length is Bytes or BytesWithSaved
        ? new(
            BinaryPrimitives.ReadInt64LittleEndian(bytes), BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]),
            bytes.Length == Bytes ? 0 : BinaryPrimitives.ReadInt64LittleEndian(bytes[Bytes..]))
        : throw new EngineCorruptException(
            $"{path}: expected {Bytes} or {BytesWithSaved} bytes of data sizes, found {bytes.Length}.");

    public DataSizes Plus(long live, long history, long saved = 0) =>
        new(Live + live, History + history, Saved + saved);

    public byte[] Encode()
    {
        var bytes = new byte[Saved == 0 ? Bytes : BytesWithSaved];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, Live);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(8), History);
        if (Saved != 0)
        {
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(Bytes), Saved);
        }

        return bytes;
    }
}
