using System.Text;

namespace Kvorum.Commands.Shell;

/// <summary>Reads a script line by line as it arrives, with any kind of line ending.</summary>
/// <param name="encoding">The encoding to use if there is no byte order mark.</param>
internal sealed class ScriptReader(Stream input, Encoding encoding) : IDisposable
{
    private const int LineLengthMax = 8 * 1024 * 1024;

    /// <summary>
    /// The character that replaces undecodable bytes, so that they can be detected. The usual U+FFFD can occur in valid
    /// text, whereas U+FFFF is a noncharacter.
    /// </summary>
    private const char Invalid = '\uFFFF';

    private readonly StreamReader _reader = new(input, Encoding.GetEncoding(
        encoding.CodePage, EncoderFallback.ReplacementFallback, new DecoderReplacementFallback($"{Invalid}")));

    private int _number = 1;

    /// <summary>Reads the next line. Returns an empty string for a comment, and null at the end of the input.</summary>
    /// <exception cref="UsageException">The line is too long or has the wrong encoding.</exception>
    public string? ReadLine()
    {
        var line = new StringBuilder();
        var hasQuotedReturn = false;
        var letter = _reader.Read();
        for (; letter is >= 0 and not '\n'; letter = _reader.Read())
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

        var command = CommandOf(line);
        if (command.Contains(Invalid, StringComparison.Ordinal) || command is ['\0', ..] or [_, '\0', ..])
        {
            throw new UsageException(
                $"stdin: expected text in {encoding.WebName.ToUpperInvariant()}, found another encoding in line "
                + $"{_number}. Only the lines before it were run.");
        }

        _number += letter == '\n' ? 1 : 0;
        return letter < 0 && line.Length == 0 ? null : command;
    }

    public void Dispose() => _reader.Dispose();

    /// <summary>
    /// Trims a line, and returns an empty string for a comment. It also removes a byte order mark, which can start any
    /// line if files were concatenated.
    /// </summary>
    private static string CommandOf(StringBuilder line)
    {
        var text = line.ToString().TrimStart('\uFEFF', ' ', '\t');
        return text.StartsWith('#') ? "" : text.TrimEnd('\r');
    }
}
