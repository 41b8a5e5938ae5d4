using System.Text.Json;

namespace Kvorum.Client;

/// <summary>Tells the keys of a set's JSON members from other keys under its prefix (docs/layouts.md).</summary>
internal static class MemberKeys
{
    /// <summary>Accepts whatever a serializer's options or converters may have written.</summary>
    private static readonly JsonReaderOptions Lenient = new()
    {
        MaxDepth = int.MaxValue,
        AllowTrailingCommas = true,
        CommentHandling = JsonCommentHandling.Skip,
    };

    /// <summary>
    /// Whether the part of a key after the prefix is one JSON value, as <c>"a/b"</c> is and <c>eu/"a"</c> is not. It
    /// need not fit the set's type, so a member that has become unreadable is still counted and cleared.
    /// </summary>
    public static bool IsJson(ReadOnlySpan<byte> suffix)
    {
        // Numbers and literals have no slash. This spares an exception for each key of another collection.
        if (suffix.Contains((byte)'/') && suffix[0] is not ((byte)'"' or (byte)'{' or (byte)'['))
        {
            return false;
        }

        try
        {
            var reader = new Utf8JsonReader(suffix, Lenient);
            return reader.Read() && reader.TrySkip() && !reader.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }
}
