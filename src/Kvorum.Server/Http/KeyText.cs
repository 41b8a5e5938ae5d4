using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Unicode;
using Kvorum.Kv;

namespace Kvorum.Server.Http;

/// <summary>Decodes keys in URL paths, and encodes keys and values in JSON.</summary>
internal static class KeyText
{
    public const int SegmentBytes = 3 * 1024;

    /// <summary>Decodes the key in a URL path, which is either percent-encoded or in base64url.</summary>
    /// <exception cref="ProblemException">The key is malformed, empty or too long.</exception>
    public static byte[] FromPath(ReadOnlySpan<char> encoded, bool isBase64 = false)
    {
        byte[] key;
        if (isBase64)
        {
            key = TryFromBase64(encoded, out var bytes)
                ? bytes
                : throw new ProblemException(
                    Problem.BadTarget, $"Key: expected base64url, found {Problem.Quote(encoded)}.");
        }
        else if (!Percent.TryDecode(encoded, out key))
        {
            throw new ProblemException(
                Problem.BadTarget,
                $"Key: expected ASCII, two hexadecimal digits after a percent sign, found {Problem.Quote(encoded)}.");
        }

        Check(key);
        return key;
    }

    /// <exception cref="ProblemException">The key is empty or too long.</exception>
    public static void Check(ReadOnlySpan<byte> key)
    {
        if (key.IsEmpty)
        {
            throw new ProblemException(Problem.EmptyKey, "Key: expected at least one byte, found none.");
        }

        if (key.Length > KvLimits.KeyBytesMax)
        {
            throw new ProblemException(
                Problem.KeyTooLarge, $"Key: expected at most {KvLimits.KeyBytesMax} bytes, found {key.Length}.");
        }
    }

    public static bool TryFromBase64(ReadOnlySpan<char> text, out byte[] bytes)
    {
        bytes = [];
        if (!Base64Url.IsValid(text, out var length))
        {
            return false;
        }

        bytes = new byte[length];
        return Base64Url.TryDecodeFromChars(text, bytes, out _);
    }

    /// <summary>
    /// Writes bytes as text if they are valid UTF-8 and otherwise as base64, plus a property that names the encoding.
    /// </summary>
    public static void Write(Utf8JsonWriter json, string name, string encodingName, ReadOnlySpan<byte> bytes)
    {
        var isText = WriteValue(json, name, bytes);
        json.WriteString(encodingName, isText ? "utf-8"u8 : "base64"u8);
    }

    /// <summary>
    /// Writes bytes as a JSON property: as text if they are valid UTF-8, otherwise as base64. It writes the value in
    /// segments to save memory, because <c>Utf8JsonWriter</c> requests a buffer of up to six times the length of each
    /// string that it is given.
    /// </summary>
    /// <returns>True for text, false for base64.</returns>
    public static bool WriteValue(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        var isText = Utf8.IsValid(bytes);
        json.WritePropertyName(name);
        do
        {
            var segment = bytes[..Math.Min(bytes.Length, SegmentBytes)];
            bytes = bytes[segment.Length..];
            if (isText)
            {
                json.WriteStringValueSegment(segment, bytes.IsEmpty);
            }
            else
            {
                json.WriteBase64StringSegment(segment, bytes.IsEmpty);
            }
        }
        while (!bytes.IsEmpty);
        return isText;
    }

    /// <summary>Returns a JSON string's UTF-8 bytes; null if it contains an unpaired surrogate.</summary>
    public static byte[]? Utf8BytesOf(JsonElement text)
    {
        try
        {
            return Encoding.UTF8.GetBytes(text.GetString() ?? string.Empty);
        }
        catch (InvalidOperationException)
        {
            return null; // This exception is the only way System.Text.Json reports an unpaired surrogate.
        }
    }
}
