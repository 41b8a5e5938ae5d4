using System.Globalization;

namespace Kvorum.Server.Input;

/// <summary>
/// Cleans and quotes text that users supply. Environment files, unit files and manifests are not read by a shell, so
/// their quotes and carriage returns arrive as part of the value.
/// </summary>
internal static class UserInputText
{
    /// <summary>The longest value that is quoted whole. It fits the URLs of the largest cluster.</summary>
    public const int QuotedLengthMax = 2_000;

    private const string OpeningQuotes = "\"'“‘„";
    private const string ClosingQuotes = "\"'”’“";

    /// <summary>Removes white space, invisible characters and matching quotes around a value.</summary>
    public static string Clean(string text)
    {
        var rest = text.AsSpan();
        while (rest.Length > 0)
        {
            var quote = OpeningQuotes.IndexOf(rest[0], StringComparison.Ordinal);
            if (IsBlank(rest[0]) || IsBlank(rest[^1]))
            {
                rest = IsBlank(rest[0]) ? rest[1..] : rest[..^1];
            }
            else if (quote >= 0 && rest.Length > 1 && rest[1..].IndexOf(ClosingQuotes[quote]) == rest.Length - 2)
            {
                rest = rest[1..^1];
            }
            else
            {
                break;
            }
        }

        return rest.ToString();
    }

    /// <summary>Quotes a value for a message, on one line, escaped unambiguously, and shortened if necessary.</summary>
    public static string Quote(string text) =>
        $"'{Escape(Shorten(text, QuotedLengthMax).Replace(@"\", @"\\", StringComparison.Ordinal))}'";

    /// <summary>Keeps the start and the end of a long text, and says how much is omitted between them.</summary>
    public static string Shorten(string text, int lengthMax)
    {
        if (text.Length <= lengthMax)
        {
            return text;
        }

        var kept = lengthMax / 4;
        var from = char.IsLowSurrogate(text[kept]) ? kept - 1 : kept;
        var to = text.Length - (char.IsLowSurrogate(text[^kept]) ? kept - 1 : kept);
        return $"{text[..from]}[{to - from} characters omitted]{text[to..]}";
    }

    /// <summary>
    /// Replaces invisible characters and terminal control characters with escapes such as \r or \u00a0.
    /// </summary>
    public static string Escape(string text) => string.Concat(text.Select(letter => letter switch
    {
        '\r' => @"\r",
        '\n' => @"\n",
        '\t' => @"\t",
        not ' ' when IsBlank(letter) || char.IsControl(letter) => $@"\u{(int)letter:x4}",
        _ => letter.ToString(),
    }));

    /// <summary>Escapes and truncates untrusted text for a message.</summary>
    public static string Excerpt(string text, int lengthMax = 128) =>
        Escape(text.Length > lengthMax ? $"{text[..lengthMax]}..." : text);

    /// <summary>
    /// Quotes a value as one argument of a suggested command, for a POSIX shell or, on Windows, PowerShell.
    /// </summary>
    public static string ShellWord(string text) =>
        text.All(letter => char.IsAsciiLetterOrDigit(letter) || "/._-:=,".Contains(letter, StringComparison.Ordinal))
            ? text
            : $"'{text.Replace("'", OperatingSystem.IsWindows() ? "''" : @"'\''", StringComparison.Ordinal)}'";

    /// <summary>Completes HOST:PORT and :PORT, which etcd's clients accept, to a URL.</summary>
    public static string WithScheme(string endpoint, bool usesTls) =>
        endpoint.Contains("://", StringComparison.Ordinal)
            ? endpoint
            : $"{(usesTls ? "https" : "http")}://{(endpoint.StartsWith(':') ? "127.0.0.1" : "")}{endpoint}";

    public static bool IsQuote(char letter) =>
        (OpeningQuotes + ClosingQuotes).Contains(letter, StringComparison.Ordinal);

    public static bool IsBlank(char letter) =>
        char.IsWhiteSpace(letter) || char.GetUnicodeCategory(letter) is UnicodeCategory.Format;
}
