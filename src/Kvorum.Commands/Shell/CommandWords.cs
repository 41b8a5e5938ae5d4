using System.Globalization;
using System.Text;
using Kvorum.Commands.Transactions;

namespace Kvorum.Commands.Shell;

/// <summary>One word of a line.</summary>
/// <param name="Text">The word with its quotes removed and escapes resolved.</param>
/// <param name="Start">The word's offset in the line. The end offset is exclusive.</param>
/// <param name="IsQuoted">Whether the word began with a quote.</param>
internal readonly record struct CommandWord(string Text, int Start, int End, bool IsQuoted);

/// <summary>
/// A shell line split into words. White space separates words. If a word starts with a quote or bracket, white space
/// inside the quotes or brackets does not end it. A word that starts with a bracket is treated as JSON and kept
/// verbatim. A quote in the middle of a word, as in <c>it's</c>, is an ordinary character.
/// </summary>
/// <param name="Problem">The syntax error to show to the user; null if there is none.</param>
internal sealed record CommandWords(IReadOnlyList<CommandWord> Words, string? Problem)
{
    public static CommandWords Read(string line)
    {
        var words = new List<CommandWord>();
        for (var at = 0; at < line.Length;)
        {
            if (char.IsWhiteSpace(line[at]))
            {
                at++;
                continue;
            }

            var start = at;
            var text = new StringBuilder();
            var isQuoted = line[at] is '"' or '\'';
            var problem = isQuoted ? ReadQuoted(line, ref at, text)
                : line[at] is '{' or '[' ? ReadBrackets(line, ref at, text)
                : null;
            if (problem is null)
            {
                while (at < line.Length && !char.IsWhiteSpace(line[at]))
                {
                    text.Append(line[at++]);
                }
            }

            words.Add(new CommandWord(text.ToString(), start, at, isQuoted));
            if (problem is not null)
            {
                return new CommandWords(words, problem);
            }
        }

        return new CommandWords(words, null);
    }

    /// <summary>Quotes and escapes a text, if necessary, so that it parses as one word.</summary>
    /// <param name="always">Whether to quote a text that does not need it.</param>
    public static string Quote(string text, bool always = false)
    {
        var isPlain = text.Length > 0 && text[0] is not ('"' or '\'' or '{' or '[')
            && !text.Any(letter => char.IsWhiteSpace(letter) || char.IsControl(letter));
        if (isPlain && !always)
        {
            return text;
        }

        var quoted = new StringBuilder("\"");
        foreach (var letter in text)
        {
            _ = letter switch
            {
                '"' => quoted.Append("\\\""),
                '\\' => quoted.Append(@"\\"),
                '\n' => quoted.Append(@"\n"),
                '\r' => quoted.Append(@"\r"),
                '\t' => quoted.Append(@"\t"),
                _ when char.IsControl(letter) => quoted.Append(CultureInfo.InvariantCulture, $@"\u{(int)letter:x4}"),
                _ => quoted.Append(letter),
            };
        }

        return quoted.Append('"').ToString();
    }

    /// <summary>Reads a quoted word. Returns an error message with a one-based column, or null.</summary>
    private static string? ReadQuoted(string line, ref int at, StringBuilder text)
    {
        var start = at;
        var quote = line[at++];
        while (at < line.Length && line[at] != quote)
        {
            if (quote != '"' || line[at] != '\\')
            {
                text.Append(line[at++]);
            }
            else if (!TryReadEscape(line, ref at, text))
            {
                return $"The escape at column {at + 1} is half of a surrogate pair, which is no character.";
            }
        }

        if (at >= line.Length)
        {
            return $"The quote ({quote}) at column {start + 1} is not closed.";
        }

        at++;
        return at >= line.Length || char.IsWhiteSpace(line[at])
            ? null
            : $"After the closing quote at column {at}: expected a space, found '{line[at]}'. Write a literal {quote} "
                + $"{(quote == '"' ? "as \\\"" : "in double quotes")}.";
    }

    /// <summary>Reads an escape sequence. An unknown one is kept literally, so C:\data is unchanged.</summary>
    /// <returns>False for an unpaired surrogate, which UTF-8 cannot hold.</returns>
    private static bool TryReadEscape(string line, ref int at, StringBuilder text)
    {
        var next = at + 1 < line.Length ? line[at + 1] : '\0';
        var plain = next switch { '"' => '"', '\\' => '\\', 'n' => '\n', 'r' => '\r', 't' => '\t', _ => '\0' };
        if (plain != '\0')
        {
            text.Append(plain);
            at += 2;
            return true;
        }

        if (TxnEscape.CodeUnitOf(line.AsSpan(at)) is null)
        {
            text.Append(line[at++]);
            return true;
        }

        Span<byte> bytes = stackalloc byte[TxnEscape.BytesMax];
        var (read, written) = TxnEscape.Decode(line.AsSpan(at), bytes);
        Span<char> letters = stackalloc char[2];
        text.Append(letters[..Encoding.UTF8.GetChars(bytes[..written], letters)]);
        at += read;
        return read > 0;
    }

    private static string? ReadBrackets(string line, ref int at, StringBuilder text)
    {
        var start = at;
        var depth = 0;
        var isInString = false;
        do
        {
            var letter = line[at];
            if (isInString && letter == '\\' && at + 1 < line.Length)
            {
                text.Append(letter);
                letter = line[++at];
            }
            else if (letter == '"')
            {
                isInString = !isInString;
            }
            else if (!isInString)
            {
                depth += letter is '{' or '[' ? 1 : letter is '}' or ']' ? -1 : 0;
            }

            text.Append(letter);
            at++;
        }
        while (at < line.Length && depth > 0);
        return depth == 0
            ? null
            : $"The '{line[start]}' at column {start + 1} is not closed. Quote the value if it is not JSON.";
    }
}
