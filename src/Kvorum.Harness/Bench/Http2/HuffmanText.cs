namespace Kvorum.Harness.Bench.Http2;

/// <summary>Decodes HPACK's Huffman-coded strings (RFC 7541 §5.2).</summary>
/// <remarks>
/// The code is canonical: codes of equal length are ordered by byte value. The lengths from appendix B therefore define
/// it completely.
/// </remarks>
internal static class HuffmanText
{
    private const int BitsMin = 5;
    private const int BitsMax = 30;

    /// <summary>The maximum padding at the end of a string, which must be shorter than a byte.</summary>
    private const int PaddingBitsMax = 7;

    /// <summary>For each code length in bits, the byte values whose code has that length, in ascending order.</summary>
    private static readonly byte[][] Symbols = SymbolsByLength();

    /// <summary>The code length in bits for each byte value.</summary>
    private static ReadOnlySpan<byte> Lengths =>
    [
        13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28, 28,
        28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7, 8, 15,
        6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6,
        15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22,
        20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23,
        23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22,
        22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27, 27, 26,
        27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25, 24, 24, 26, 23, 26, 27,
        26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
    ];

    /// <exception cref="InvalidDataException">The bytes are not a valid Huffman string.</exception>
    public static string Decode(ReadOnlySpan<byte> encoded)
    {
        var text = new char[encoded.Length * 8 / BitsMin];
        var count = 0;
        var code = 0;
        var first = 0;
        var length = 0;
        foreach (var b in encoded)
        {
            for (var bit = 7; bit >= 0; bit--)
            {
                // "first" is the smallest code of the current length. Codes of one length are consecutive, so code -
                // first is the index of the symbol.
                code = (code << 1) | ((b >> bit) & 1);
                first <<= 1;
                length++;
                var symbols = Symbols[length];
                if (code - first < symbols.Length)
                {
                    text[count++] = (char)symbols[code - first];
                    code = 0;
                    first = 0;
                    length = 0;
                    continue;
                }

                first += symbols.Length;
                if (length == BitsMax)
                {
                    throw new InvalidDataException("Header field: unexpected EOS in a Huffman string.");
                }
            }
        }

        return length <= PaddingBitsMax && code == (1 << length) - 1
            ? new string(text, 0, count)
            : throw new InvalidDataException("Header field: invalid Huffman padding.");
    }

    private static byte[][] SymbolsByLength()
    {
        var symbols = new byte[BitsMax + 1][];
        for (var length = 0; length <= BitsMax; length++)
        {
            var those = new List<byte>();
            for (var symbol = 0; symbol < Lengths.Length; symbol++)
            {
                if (Lengths[symbol] == length)
                {
                    those.Add((byte)symbol);
                }
            }

            symbols[length] = [.. those];
        }

        return symbols;
    }
}
