using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Kvorum.Kv;

/// <summary>
/// Encodes and parses list values, which are JSON arrays of strings in UTF-8 (RFC 8259). Output is canonical: it has no
/// white space, and escapes only quotes, backslashes and control characters. Input may use any legal escape and white
/// space, but an unpaired surrogate is rejected as invalid text.
/// </summary>
internal static class StringList
{
    /// <summary>The bytes that must be escaped inside a JSON string.</summary>
    private static readonly SearchValues<byte> Special = SearchValues.Create(
        [.. Enumerable.Range(0, 0x20).Select(control => (byte)control), (byte)'"', (byte)'\\']);

    private static readonly SearchValues<byte> WhiteSpace = SearchValues.Create(" \t\n\r"u8);

    /// <summary>
    /// Returns whether <paramref name="json"/> is a JSON array of strings, and sets <paramref name="count"/> to the
    /// number of strings.
    /// </summary>
    public static bool TryParse(ReadOnlySpan<byte> json, out int count) =>
        TryScan(json, null, out count, out _);

    /// <summary>
    /// Parses a JSON array of strings. Returns false, with <paramref name="items"/> null, if <paramref name="json"/> is
    /// anything else.
    /// </summary>
    public static bool TryParse(ReadOnlySpan<byte> json, out List<string>? items)
    {
        items = [];
        if (!TryScan(json, items, out _, out _))
        {
            items = null;
            return false;
        }

        return true;
    }

    /// <summary>Encodes strings as a JSON array in canonical form: no white space and minimal escaping.</summary>
    /// <exception cref="ArgumentException">A string contains an unpaired surrogate.</exception>
    public static byte[] Encode(IEnumerable<string> items)
    {
        var output = new ArrayBufferWriter<byte>();
        output.Write("["u8);
        var isFirst = true;
        foreach (var item in items)
        {
            if (!isFirst)
            {
                output.Write(","u8);
            }

            isFirst = false;
            var text = ToUtf8(item);
            var length = QuotedLength(text);
            WriteQuoted(text, output.GetSpan(length)[..length]);
            output.Advance(length);
        }

        output.Write("]"u8);
        return output.WrittenSpan.ToArray();
    }

    /// <summary>
    /// Builds the delta that appends an item to the stored list, in <paramref name="buffer"/>. The existing items are
    /// not re-encoded.
    /// </summary>
    internal static CommandStatus TryAppend(
        scoped in Row stored, scoped ReadOnlySpan<byte> item, ListBuffer buffer, out ListDelta delta)
    {
        delta = default;
        var (count, itemsEnd) = stored.IsDelta ? (stored.Delta.ItemCount, stored.ValueLength - 1) : default;
        if (!Utf8.IsValid(item) || !(stored.IsDelta || TryScan(stored.Value, null, out count, out itemsEnd)))
        {
            return CommandStatus.NotAList;
        }

        var separator = count > 0 ? ","u8 : default;
        var suffixLength = separator.Length + QuotedLength(item) + 1;
        if (itemsEnd + suffixLength > KvLimits.ValueBytesMax)
        {
            return CommandStatus.ValueTooLarge;
        }

        var encoded = buffer.Take(ListDelta.HeaderBytes + suffixLength);
        var suffix = encoded[ListDelta.HeaderBytes..];
        separator.CopyTo(suffix);
        WriteQuoted(item, suffix[separator.Length..^1]);
        suffix[^1] = (byte)']';
        delta = ListDelta.Complete(encoded, itemsEnd, count + 1);
        return CommandStatus.Ok;
    }

    /// <param name="itemsEnd">
    /// The offset at which another item would be appended: just after the last item, or after the opening bracket if
    /// the list is empty.
    /// </param>
    private static bool TryScan(ReadOnlySpan<byte> json, List<string>? items, out int count, out int itemsEnd)
    {
        count = 0;
        itemsEnd = 0;
        var position = SkipWhiteSpace(json, 0);
        if (!Utf8.IsValid(json) || !IsAt(json, position, '['))
        {
            return false;
        }

        itemsEnd = position + 1;
        position = SkipWhiteSpace(json, itemsEnd);
        if (!IsAt(json, position, ']'))
        {
            while (true)
            {
                if (!TryString(json, ref position, items))
                {
                    return false;
                }

                count++;
                itemsEnd = position;
                position = SkipWhiteSpace(json, position);
                if (!IsAt(json, position, ','))
                {
                    break;
                }

                position = SkipWhiteSpace(json, position + 1);
            }
        }

        return IsAt(json, position, ']') && SkipWhiteSpace(json, position + 1) == json.Length;
    }

    private static bool TryString(ReadOnlySpan<byte> json, ref int position, List<string>? items)
    {
        if (!IsAt(json, position, '"'))
        {
            return false;
        }

        position++;
        var text = items is null ? null : new StringBuilder();
        while (true)
        {
            var plain = json[position..].IndexOfAny(Special);
            if (plain < 0)
            {
                return false;
            }

            text?.Append(ToUtf16(json.Slice(position, plain)));
            position += plain;
            if (json[position] == '"')
            {
                position++;
                items?.Add(text!.ToString()); // text is non-null whenever items is.
                return true;
            }

            if (json[position] != '\\' || !TryEscape(json, ref position, text))
            {
                return false;
            }
        }
    }

    private static bool TryEscape(ReadOnlySpan<byte> json, ref int position, StringBuilder? text)
    {
        if (position + 1 >= json.Length)
        {
            return false;
        }

        var letter = json[position + 1];
        if (letter == 'u')
        {
            return TryUnicodeEscape(json, ref position, text);
        }

        char? unescaped = letter switch
        {
            (byte)'"' => '"',
            (byte)'\\' => '\\',
            (byte)'/' => '/',
            (byte)'b' => '\b',
            (byte)'f' => '\f',
            (byte)'n' => '\n',
            (byte)'r' => '\r',
            (byte)'t' => '\t',
            _ => null,
        };
        position += 2;
        text?.Append(unescaped);
        return unescaped is not null;
    }

    private static bool TryUnicodeEscape(ReadOnlySpan<byte> json, ref int position, StringBuilder? text)
    {
        if (!TryCodeUnit(json, ref position, out var first) || char.IsLowSurrogate(first))
        {
            return false;
        }

        text?.Append(first);
        if (!char.IsHighSurrogate(first))
        {
            return true;
        }

        if (!TryCodeUnit(json, ref position, out var second) || !char.IsLowSurrogate(second))
        {
            return false;
        }

        text?.Append(second);
        return true;
    }

    /// <summary>Parses a JSON <c>\uXXXX</c> escape into a UTF-16 code unit.</summary>
    private static bool TryCodeUnit(ReadOnlySpan<byte> json, ref int position, out char unit)
    {
        unit = '\0';
        if (position + 6 > json.Length || json[position] != '\\' || json[position + 1] != 'u')
        {
            return false;
        }

        var value = 0;
        foreach (var digit in json.Slice(position + 2, 4))
        {
            if (!char.IsAsciiHexDigit((char)digit))
            {
                return false;
            }

            value = (value << 4) | (digit <= '9' ? digit - '0' : (digit | 0x20) - 'a' + 10);
        }

        position += 6;
        unit = (char)value;
        return true;
    }

    private static ReadOnlySpan<char> ToUtf16(ReadOnlySpan<byte> text)
    {
        var characters = new char[text.Length];
        Utf8.ToUtf16(text, characters, out _, out var written);
        return characters.AsSpan(0, written);
    }

    private static ReadOnlySpan<byte> ToUtf8(string item)
    {
        ArgumentNullException.ThrowIfNull(item);
        var bytes = new byte[3 * item.Length];
        var status = Utf8.FromUtf16(item, bytes, out _, out var written, replaceInvalidSequences: false);
        return status == OperationStatus.Done
            ? bytes.AsSpan(0, written)
            : throw new ArgumentException("List item: expected text, found an unpaired surrogate.");
    }

    private static int QuotedLength(ReadOnlySpan<byte> text)
    {
        var length = 2 + text.Length;
        while (text.IndexOfAny(Special) is >= 0 and var next)
        {
            length += HasShortEscape(text[next]) ? 1 : 5;
            text = text[(next + 1)..];
        }

        return length;
    }

    private static void WriteQuoted(ReadOnlySpan<byte> text, Span<byte> output)
    {
        output[0] = (byte)'"';
        output[^1] = (byte)'"';
        output = output[1..];
        while (text.IndexOfAny(Special) is >= 0 and var next)
        {
            text[..next].CopyTo(output);
            output = output[(next + WriteEscaped(text[next], output[next..]))..];
            text = text[(next + 1)..];
        }

        text.CopyTo(output);
    }

    private static bool HasShortEscape(byte character) => ShortEscape(character) != 0;

    private static byte ShortEscape(byte character) => character switch
    {
        (byte)'"' => (byte)'"',
        (byte)'\\' => (byte)'\\',
        (byte)'\b' => (byte)'b',
        (byte)'\f' => (byte)'f',
        (byte)'\n' => (byte)'n',
        (byte)'\r' => (byte)'r',
        (byte)'\t' => (byte)'t',
        _ => 0,
    };

    private static int WriteEscaped(byte character, Span<byte> output)
    {
        output[0] = (byte)'\\';
        if (HasShortEscape(character))
        {
            output[1] = ShortEscape(character);
            return 2;
        }

        var digits = "0123456789abcdef"u8;
        output[1] = (byte)'u';
        output[2] = (byte)'0';
        output[3] = (byte)'0';
        output[4] = digits[character >> 4];
        output[5] = digits[character & 0xF];
        return 6;
    }

    private static bool IsAt(ReadOnlySpan<byte> json, int position, char expected) =>
        position < json.Length && json[position] == expected;

    private static int SkipWhiteSpace(ReadOnlySpan<byte> json, int position)
    {
        var length = json[position..].IndexOfAnyExcept(WhiteSpace);
        return length < 0 ? json.Length : position + length;
    }
}
