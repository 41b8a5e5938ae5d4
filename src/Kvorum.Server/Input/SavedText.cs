using System.Text;
using System.Text.Json;
using System.Text.Unicode;

namespace Kvorum.Server;

/// <summary>
/// Reads text files as editors and PowerShell save them: in UTF-8, or in the encoding that a byte order mark indicates.
/// </summary>
internal static class SavedText
{
    /// <summary>The size limit for a JSON settings file.</summary>
    public const int JsonBytesMax = 1 << 20;

    /// <summary>
    /// The encodings that are detected by their byte order mark. UTF-32 comes first, because its little-endian mark
    /// begins with that of UTF-16.
    /// </summary>
    private static readonly Encoding[] WideEncodings =
    [
        new UTF32Encoding(bigEndian: false, byteOrderMark: true, throwOnInvalidCharacters: true),
        new UTF32Encoding(bigEndian: true, byteOrderMark: true, throwOnInvalidCharacters: true),
        new UnicodeEncoding(bigEndian: false, byteOrderMark: true, throwOnInvalidBytes: true),
        new UnicodeEncoding(bigEndian: true, byteOrderMark: true, throwOnInvalidBytes: true),
    ];

    /// <summary>
    /// Converts text to UTF-8 without a byte order mark. Invalid input is left unchanged for the parser to reject.
    /// </summary>
    public static ReadOnlyMemory<byte> ToUtf8(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            foreach (var encoding in WideEncodings)
            {
                if (bytes.Span.StartsWith(encoding.Preamble))
                {
                    return Encoding.UTF8.GetBytes(encoding.GetString(bytes.Span[encoding.Preamble.Length..]));
                }
            }
        }
        catch (DecoderFallbackException)
        {
            return bytes;
        }

        return bytes.Span.StartsWith(Encoding.UTF8.Preamble) ? bytes[Encoding.UTF8.Preamble.Length..] : bytes;
    }

    /// <exception cref="FormatException">The encoding is unknown; the message names the line and the byte.</exception>
    public static string Decode(ReadOnlyMemory<byte> bytes)
    {
        var utf8 = ToUtf8(bytes).Span;
        if (utf8 is [0, not 0, ..] or [not 0, 0, ..])
        {
            throw new FormatException("expected text in UTF-8, found UTF-16 without a byte order mark");
        }

        if (Utf8.IsValid(utf8))
        {
            return Encoding.UTF8.GetString(utf8);
        }

        _ = Utf8.ToUtf16(utf8, new char[utf8.Length], out var read, out _, replaceInvalidSequences: false);
        throw new FormatException(
            $"expected text in UTF-8, found the byte 0x{utf8[read]:x2} in line {utf8[..read].Count((byte)'\n') + 1}");
    }

    /// <summary>Reads a file or a pipe to its end.</summary>
    /// <exception cref="FormatException">It is a directory, or too large.</exception>
    public static byte[] ReadBytes(string path, int bytesMax)
    {
        using var file = Directory.Exists(path)
            ? throw new FormatException("expected a file, found a directory")
            : path == "/dev/stdin" && OperatingSystem.IsWindows() ? Console.OpenStandardInput()
            : new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        var bytes = LargeArray.Allocate(bytesMax + 1);
        var count = file.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        return count <= bytesMax
            ? bytes[..count]
            : throw new FormatException($"expected at most {bytesMax} bytes, found more");
    }

    /// <summary>Parses JSON that people edit: comments and trailing commas are allowed.</summary>
    /// <exception cref="FormatException">It is not JSON; the message names the line and the character.</exception>
    public static JsonDocument ParseJson(ReadOnlyMemory<byte> bytes)
    {
        var text = Decode(bytes);
        try
        {
            return JsonDocument.Parse(
                text, new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true });
        }
        catch (JsonException e)
        {
            // The parser reports a zero-based line and byte position. Show only the offending character, because the
            // line may hold a password.
            var number = (int)(e.LineNumber ?? 0);
            var line = Encoding.UTF8.GetBytes(text.Split('\n').ElementAtOrDefault(number) ?? "");
            var rest = Encoding.UTF8.GetString(line.AsSpan((int)Math.Min(e.BytePositionInLine ?? 0, line.Length)));
            var found = rest.Length > 0 ? UserInputText.Quote(Rune.GetRuneAt(rest, 0).ToString()) : "nothing more";
            throw new FormatException(
                $"expected a JSON object, found {found} in line {number + 1} ({e.Message.Split(". ")[0]})", e);
        }
    }
}
