using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// Reads little-endian fields without throwing. A missing or out-of-range field marks the reader as failed and reads as
/// zero or empty, so a decoder needs to check for failure only once, at the end.
/// </summary>
internal ref struct ByteReader(ReadOnlyMemory<byte> input)
{
    private readonly ReadOnlyMemory<byte> _memory = input;
    private readonly ReadOnlySpan<byte> _span = input.Span;
    private int _position;

    public bool IsFailed { get; private set; }

    /// <summary>Whether the entire input was read without a failure.</summary>
    public readonly bool IsComplete => !IsFailed && _position == _span.Length;

    public readonly int Remaining => _span.Length - _position;

    /// <summary>The unread bytes. Accessing them does not advance the reader.</summary>
    public readonly ReadOnlySpan<byte> Rest => _span[_position..];

    public byte U8() => Take(1) is { Length: 1 } bytes ? bytes[0] : (byte)0;

    /// <summary>Reads a one-byte enum value, and fails if it exceeds the maximum.</summary>
    public byte U8AtMost(byte max)
    {
        var value = U8();
        if (value > max)
        {
            Fail();
            return 0;
        }

        return value;
    }

    public int U16() => Take(2) is { Length: 2 } bytes ? BinaryPrimitives.ReadUInt16LittleEndian(bytes) : 0;

    public ulong U64() => Take(8) is { Length: 8 } bytes ? BinaryPrimitives.ReadUInt64LittleEndian(bytes) : 0;

    public long I64() => (long)U64();

    public UInt128 U128() => new(lower: U64(), upper: U64());

    public bool Bool() => U8AtMost(1) == 1;

    /// <summary>Reads a 32-bit length, and fails if it exceeds <paramref name="max"/>.</summary>
    public int Length(int max)
    {
        var value = Take(4) is { Length: 4 } bytes ? BinaryPrimitives.ReadUInt32LittleEndian(bytes) : 0;
        if (value > (uint)max)
        {
            Fail();
            return 0;
        }

        return (int)value;
    }

    /// <summary>
    /// Reads a 16-bit count of items of at least <paramref name="bytesMin"/> bytes each. Fails if it exceeds
    /// <paramref name="max"/>, or if the remaining input is too short for that many.
    /// </summary>
    public int Count(int max, int bytesMin)
    {
        var count = U16();
        if (count > max || (long)count * bytesMin > Remaining)
        {
            Fail();
            return 0;
        }

        return count;
    }

    public ReadOnlySpan<byte> Span(int length) => Take(length);

    public ReadOnlyMemory<byte> Memory(int length)
    {
        var start = _position;
        return Take(length).Length == length ? _memory.Slice(start, length) : default;
    }

    public void Fail() => IsFailed = true;

    private ReadOnlySpan<byte> Take(int length)
    {
        if (IsFailed || length > _span.Length - _position)
        {
            IsFailed = true;
            return default;
        }

        var bytes = _span.Slice(_position, length);
        _position += length;
        return bytes;
    }
}
