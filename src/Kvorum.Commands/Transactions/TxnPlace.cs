using Kvorum.Client;

namespace Kvorum.Commands.Transactions;

/// <summary>What both forms of a transaction share: where something is wrong, and how conditions are made.</summary>
internal static class TxnPlace
{
    /// <param name="before">All text in front of what is wrong.</param>
    /// <param name="hint">Follows what was expected, but only for stdin.</param>
    public static UsageException Wrong(ReadOnlySpan<char> before, string expected, string found, string hint = "")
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
