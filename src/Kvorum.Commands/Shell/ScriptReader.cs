using System.Text;

namespace Kvorum.Commands.Shell;

/// <summary>The lines of a script as they arrive, whatever their line endings.</summary>
/// <param name="encoding">Applies unless a byte order mark names another.</param>
internal sealed class ScriptReader(Stream input, Encoding encoding) : IDisposable
{
    private const int LineLengthMax = 8 * 1024 * 1024;

    /// <summary>Stands for undecodable bytes. Unlike U+FFFD it is a noncharacter, which no text contains.</summary>
    private const char Invalid = '\uFFFF';

    private readonly StreamReader _reader = new(input, Encoding.GetEncoding(
        encoding.CodePage, EncoderFallback.ReplacementFallback, new DecoderReplacementFallback($"{Invalid}")));

    private int _number = 1;

    /// <summary>The next line, empty for a comment; null after the last.</summary>
    /// <exception cref="UsageException">It is longer than any command, or in another encoding.</exception>
    public string? ReadLine()
    {
        var line = new StringBuilder();
        var hasQuotedReturn = false;
        int letter;
        while ((letter = _reader.Read()) is >= 0 and not '\n')
        {
            if (letter == '\r' && !hasQuotedReturn && CommandWords.Read(CommandOf(line)).Problem is null)
            {
                break;
            }

            hasQuotedReturn |= letter == '\r';
            if (line.Append((char)letter).Length > LineLengthMax)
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

    /// <summary>Concatenated files have byte order marks in the middle.</summary>
    private static string CommandOf(StringBuilder line) =>
        line.ToString().TrimStart('\uFEFF', ' ', '\t') is not ['#', ..] and var text ? text.TrimEnd('\r') : "";
}
