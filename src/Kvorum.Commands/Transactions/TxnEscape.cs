using System.Text;

namespace Kvorum.Commands.Transactions;

/// <summary>Decodes the escapes of a double-quoted word: those of Go's strings, and JSON's surrogate pairs.</summary>
internal static class TxnEscape
{
    /// <summary>The most bytes that one escape stands for.</summary>
    public const int BytesMax = 4;

    public const string Forms =
        @"\n, \r, \t, \a, \b, \f, \v, \\, \"", \xNN, \NNN up to 377, or a whole character as \uNNNN or \UNNNNNNNN";

    private const int CodeUnitLength = 6;

    /// <param name="text">Text that starts with a backslash.</param>
    /// <returns>The number of characters read, which is 0 for an invalid escape, and of bytes written.</returns>
    public static (int Read, int Written) Decode(ReadOnlySpan<char> text, Span<byte> output)
    {
        if (text is [_, 'u' or 'U', ..])
        {
            var (length, code) = CodePointOf(text);
            return code is { } value && Rune.TryCreate(value, out var rune)
                ? (length, rune.EncodeToUtf8(output))
                : default;
        }

        (int Length, uint? Value) escape = text switch
        {
            [_, 'a', ..] => (2, '\a'),
            [_, 'b', ..] => (2, '\b'),
            [_, 'f', ..] => (2, '\f'),
            [_, 'n', ..] => (2, '\n'),
            [_, 'r', ..] => (2, '\r'),
            [_, 't', ..] => (2, '\t'),
            [_, 'v', ..] => (2, '\v'),
            [_, '\\' or '"' or '\'', ..] => (2, text[1]),
            [_, 'x', ..] => (4, NumberOf(text[2..], digits: 2, radix: 16)),
            _ => (4, NumberOf(text[1..], digits: 3, radix: 8)),
        };
        output[0] = (byte)escape.Value.GetValueOrDefault();
        return escape.Value <= byte.MaxValue ? (escape.Length, 1) : default;
    }

    /// <summary>Returns the UTF-16 code unit of a leading <c>\uNNNN</c>; null if the text has none.</summary>
    public static char? CodeUnitOf(ReadOnlySpan<char> text) =>
        text is ['\\', 'u', .. var rest] ? (char?)NumberOf(rest, digits: 4, radix: 16) : null;

    private static (int Length, uint? Code) CodePointOf(ReadOnlySpan<char> text)
    {
        if (CodeUnitOf(text) is not { } first)
        {
            return (10, text[1] == 'U' ? NumberOf(text[2..], digits: 8, radix: 16) : null);
        }

        return CodeUnitOf(text[CodeUnitLength..]) is { } second && char.IsSurrogatePair(first, second)
            ? (2 * CodeUnitLength, (uint)char.ConvertToUtf32(first, second))
            : (CodeUnitLength, first);
    }

    private static uint? NumberOf(ReadOnlySpan<char> text, int digits, uint radix)
    {
        var number = 0U;
        for (var i = 0; i < digits; i++)
        {
            var digit = i >= text.Length || !char.IsAsciiHexDigit(text[i]) ? radix
                : (uint)(char.IsAsciiDigit(text[i]) ? text[i] - '0' : char.ToLowerInvariant(text[i]) - 'a' + 10);
            if (digit >= radix)
            {
                return null;
            }

            number = (number * radix) + digit;
        }

        return number;
    }
}
