using System.Text;

namespace Kvorum.Commands.Shell;

/// <summary>Reads a script line by line as it arrives, with any kind of line ending.</summary>
/// <param name="encoding">The encoding to use if there is no byte order mark.</param>
internal sealed class ScriptReader(Stream input, Encoding encoding) : IDisposable
{
    private const int LineLengthMax = 8 * 1024 * 1024;

    private readonly StreamReader _reader = new(input, Encoding.GetEncoding(
        encoding.CodePage, EncoderFallback.ExceptionFallback, DecoderFallback.ExceptionFallback));

    /// <summary>Reads the next line. Returns an empty string for a comment, and null at the end of the input.</summary>
    /// <exception cref="UsageException">The line is too long, or the input has the wrong encoding.</exception>
    public string? ReadLine()
    {
        var line = new StringBuilder();
        var hasQuotedReturn = false;
        var letter = Read();
        for (; letter is >= 0 and not '\n'; letter = Read())
        {
            if (letter == '\r' && !hasQuotedReturn && CommandWords.Read(CommandOf(line)).Problem is null)
            {
                break;
            }

            hasQuotedReturn |= letter == '\r';
            line.Append((char)letter);
            if (line.Length > LineLengthMax)
            {
                throw new UsageException(
                    $"stdin: expected lines of at most {LineLengthMax} characters, found a longer one.");
            }
        }

        return letter < 0 && line.Length == 0 ? null : CommandOf(line);
    }

    public void Dispose() => _reader.Dispose();

    /// <summary>Trims a line, and returns an empty string for a comment.</summary>
    private static string CommandOf(StringBuilder line)
    {
        var text = line.ToString().TrimStart(' ', '\t');
        return text.StartsWith('#') ? "" : text.TrimEnd('\r');
    }

    private int Read()
    {
        try
        {
            return _reader.Read();
        }
        catch (DecoderFallbackException)
        {
            // The reader decodes a whole buffer at a time, so the position of the bytes is unknown.
            throw new UsageException(
                $"stdin: expected text in {encoding.WebName.ToUpperInvariant()}, found other bytes. Earlier lines may "
                + "have run.");
        }
    }
}
