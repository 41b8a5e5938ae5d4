using System.Buffers;
using System.Buffers.Binary;

namespace Kvorum.Storage;

/// <summary>
/// Writes or reads a snapshot's body as compressed blocks (body format 2). The compressed data is stored inside the
/// file's checksummed chunks, so a snapshot transfer can send, resume and verify the file without decompressing it.
/// </summary>
internal sealed class CompressedBody : IDisposable
{
    public const int BlockBytes = 256 * 1024;

    /// <summary>The size of a block's header, which holds its stored and uncompressed lengths.</summary>
    private const int HeaderBytes = 8;

    private readonly BlockCodec _codec = new();
    private readonly byte[] _block = LargeArray.Rent(BlockBytes);
    private readonly byte[] _stored = LargeArray.Rent(BlockBytes);
    private int _start;
    private int _end;

    /// <summary>
    /// Reads into the buffer and returns the byte count, which is short only at the end of the input.
    /// </summary>
    public delegate int Source(Span<byte> buffer);

    public void Write(ReadOnlySpan<byte> bytes, Action<ReadOnlySpan<byte>> sink)
    {
        while (!bytes.IsEmpty)
        {
            var count = Math.Min(bytes.Length, BlockBytes - _end);
            bytes[..count].CopyTo(_block.AsSpan(_end));
            bytes = bytes[count..];
            _end += count;
            if (_end == BlockBytes)
            {
                Flush(sink);
            }
        }
    }

    public void Flush(Action<ReadOnlySpan<byte>> sink)
    {
        if (_end == 0)
        {
            return;
        }

        var length = _codec.Encode(_block.AsSpan(0, _end), _stored);
        Span<byte> header = stackalloc byte[HeaderBytes];
        BinaryPrimitives.WriteInt32LittleEndian(header, length);
        BinaryPrimitives.WriteInt32LittleEndian(header[4..], _end);
        sink(header);
        sink(_stored.AsSpan(0, length));
        _end = 0;
    }

    /// <summary>Reads decompressed bytes until the buffer is full or the body ends, and returns their count.</summary>
    /// <exception cref="InvalidDataException">A block is malformed.</exception>
    public int Read(Span<byte> buffer, Source source)
    {
        var done = 0;
        while (done < buffer.Length && (_start < _end || TryReadBlock(source)))
        {
            var count = Math.Min(buffer.Length - done, _end - _start);
            _block.AsSpan(_start, count).CopyTo(buffer[done..]);
            _start += count;
            done += count;
        }

        return done;
    }

    /// <summary>Returns the buffers to the pool, so it must be called only once.</summary>
    public void Dispose()
    {
        _codec.Dispose();
        ArrayPool<byte>.Shared.Return(_block);
        ArrayPool<byte>.Shared.Return(_stored);
    }

    private bool TryReadBlock(Source source)
    {
        Span<byte> header = stackalloc byte[HeaderBytes];
        var count = source(header);
        if (count == 0)
        {
            return false;
        }

        var stored = BinaryPrimitives.ReadInt32LittleEndian(header);
        var length = BinaryPrimitives.ReadInt32LittleEndian(header[4..]);
        if (count < HeaderBytes || stored <= 0 || stored > length || length > BlockBytes)
        {
            throw new InvalidDataException("a compressed block has an invalid header");
        }

        if (source(_stored.AsSpan(0, stored)) < stored
            || !_codec.TryDecode(_stored.AsSpan(0, stored), _block.AsSpan(0, length)))
        {
            throw new InvalidDataException("a compressed block is truncated or malformed");
        }

        _start = 0;
        _end = length;
        return true;
    }
}
