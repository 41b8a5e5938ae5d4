using System.Text;
using System.Text.Json;

namespace Kvorum.Server.Input;

/// <summary>
/// Reads text files as editors and PowerShell save them: in UTF-8, or in the encoding that a byte order mark indicates.
/// </summary>
internal static class SavedText
{
    /// <summary>The size limit for a JSON settings file.</summary>
    public const int JsonBytesMax = 1 << 20;

    private static readonly Encoding Unmarked = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false);

    /// <summary>
    /// Moves a seekable stream to the start of its text, after any byte order mark, and returns its encoding. That
    /// encoding throws on invalid bytes, which <see cref="StreamReader"/> itself would replace after a mark.
    /// </summary>
    public static Encoding SeekToText(Stream file)
    {
        file.Position = 0;
        using var reader = new StreamReader(file, Unmarked, leaveOpen: true);
        _ = reader.Peek();
        file.Position = reader.CurrentEncoding.Preamble.Length;
        return Encoding.GetEncoding(
            reader.CurrentEncoding.CodePage, EncoderFallback.ExceptionFallback, DecoderFallback.ExceptionFallback);
    }

    /// <exception cref="FormatException">The bytes are not valid text. The message does not show them.</exception>
    public static string Decode(ReadOnlyMemory<byte> bytes)
    {
        using var stream = new ReadOnlyMemoryStream(bytes);
        var encoding = SeekToText(stream);
        try
        {
            return encoding.GetString(bytes.Span[(int)stream.Position..]);
        }
        catch (DecoderFallbackException)
        {
            throw new FormatException($"expected text in {encoding.WebName.ToUpperInvariant()}, found other bytes");
        }
    }

    /// <summary>Skips the byte order mark of UTF-8, which <see cref="JsonDocument"/> refuses in memory.</summary>
    public static ReadOnlyMemory<byte> WithoutUtf8Mark(ReadOnlyMemory<byte> bytes) =>
        bytes.Span.StartsWith(Encoding.UTF8.Preamble) ? bytes[Encoding.UTF8.Preamble.Length..] : bytes;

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
