using System.Buffers;
using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// Writes little-endian fields into a reusable buffer, and passes it to the sink whenever it is full.
/// </summary>
internal sealed class ChunkWriter(ByteSink sink) : IDisposable
{
    private readonly byte[] _buffer = LargeArray.Rent(SnapshotFormat.ChunkBytes);
    private int _used;

    public void U8(byte value) => Reserve(1)[0] = value;

    public void U16(int value) => BinaryPrimitives.WriteUInt16LittleEndian(Reserve(2), checked((ushort)value));

    public void U32(uint value) => BinaryPrimitives.WriteUInt32LittleEndian(Reserve(4), value);

    public void U64(ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(Reserve(8), value);

    public void I64(long value) => U64((ulong)value);

    public void Bytes(ReadOnlySpan<byte> bytes)
    {
        while (bytes.Length > _buffer.Length - _used)
        {
            var space = _buffer.Length - _used;
            bytes[..space].CopyTo(_buffer.AsSpan(_used));
            _used += space;
            bytes = bytes[space..];
            Flush();
        }

        bytes.CopyTo(_buffer.AsSpan(_used));
        _used += bytes.Length;
    }

    /// <summary>Passes the buffered bytes to the sink.</summary>
    public void Flush()
    {
        sink(_buffer.AsSpan(0, _used));
        _used = 0;
    }

    /// <summary>Returns the buffer to the pool. Call it only once, and do not use the writer afterwards.</summary>
    public void Dispose() => ArrayPool<byte>.Shared.Return(_buffer);

    private Span<byte> Reserve(int length)
    {
        if (length > _buffer.Length - _used)
        {
            Flush();
        }

        var space = _buffer.AsSpan(_used, length);
        _used += length;
        return space;
    }
}
