using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Kvorum.Client;

namespace Kvorum.Commands.Keys;

/// <summary>Keys and values, which are bytes, in output that is text.</summary>
internal static class ByteText
{
    /// <summary>One line, whatever the bytes are, and nothing in it that acts on a terminal.</summary>
    public static string Shown(Bytes bytes) => ShownText.Of(bytes.Span);

    /// <summary>The same for a column of a table: a long one ends with how long it is.</summary>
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

        // Not in the middle of a character.
        var end = BytesMax;
        while (end > BytesMax - 4 && (bytes.Span[end] & 0xC0) == 0x80)
        {
            end--;
        }

        return string.Create(
            CultureInfo.InvariantCulture, $"{Shown(bytes.Memory[..end])}… ({bytes.Length:N0} bytes)");
    }

    /// <summary>Text as it is; other bytes as base64, and a second member that says so.</summary>
    public static JsonObject With(this JsonObject json, string name, Bytes bytes)
    {
        var isText = Utf8.IsValid(bytes.Span);
        json[name] = isText ? Encoding.UTF8.GetString(bytes.Span) : Convert.ToBase64String(bytes.Span);
        return json.WithOptional($"{name}_encoding", isText ? null : "base64");
    }
}
