using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Kvorum.Client;

namespace Kvorum.Commands.Keys;

/// <summary>Formats binary keys and values for text and JSON output.</summary>
internal static class ByteText
{
    /// <summary>Formats bytes as a single line, with control characters escaped.</summary>
    public static string Shown(Bytes bytes) => ShownText.Of(bytes.Span);

    /// <summary>Formats bytes for a table cell. A long value is truncated and followed by its size.</summary>
    public static string Short(Bytes bytes)
    {
        const int BytesMax = 60;
        const int TextMax = 80;
        if (Shown(bytes.Memory[..Math.Min(bytes.Length, BytesMax)]) is { Length: > TextMax } escaped)
        {
            return string.Create(CultureInfo.InvariantCulture, $"{escaped[..TextMax]}… ({bytes.Length:N0} bytes)");
        }

        if (bytes.Length <= BytesMax)
        {
            return Shown(bytes);
        }

        // Back up over UTF-8 continuation bytes, to avoid splitting a character.
        var end = BytesMax;
        while (end > BytesMax - 4 && (bytes.Span[end] & 0xC0) == 0x80)
        {
            end--;
        }

        return string.Create(
            CultureInfo.InvariantCulture, $"{Shown(bytes.Memory[..end])}… ({bytes.Length:N0} bytes)");
    }

    /// <summary>
    /// Adds bytes as a JSON string. Invalid UTF-8 is written as base64, with a NAME_encoding property.
    /// </summary>
    public static JsonObject With(this JsonObject json, string name, Bytes bytes)
    {
        var isText = Utf8.IsValid(bytes.Span);
        json[name] = isText ? Encoding.UTF8.GetString(bytes.Span) : Convert.ToBase64String(bytes.Span);
        return json.WithOptional($"{name}_encoding", isText ? null : "base64");
    }
}
