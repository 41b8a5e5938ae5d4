using Kvorum.Client;

namespace Kvorum.Commands.Transactions;

/// <summary>Syntax errors, shared by the text and JSON transaction parsers, and the text's operators.</summary>
internal static class TxnSyntax
{
    /// <param name="before">The input up to the error.</param>
    /// <param name="hint">
    /// Extra text for the exception's message, which is shown for input from stdin. The interactive shell shows
    /// <c>Problem</c> instead, which omits the hint.
    /// </param>
    public static UsageException SyntaxError(ReadOnlySpan<char> before, string expected, string found, string hint = "")
    {
        var line = before.Count('\n') + 1;
        var column = before.Length - (before.LastIndexOf('\n') + 1) + 1;
        return new UsageException($"stdin, line {line}, column {column}: expected {expected}{hint}, found {found}.")
        {
            Problem = $"expected {expected}, found {found}.",
        };
    }

    public static Comparison? ComparisonOf(string text) => text switch
    {
        "=" or "==" => Comparison.Equal,
        "!=" => Comparison.NotEqual,
        ">" => Comparison.Greater,
        "<" => Comparison.Less,
        _ => null,
    };
}
