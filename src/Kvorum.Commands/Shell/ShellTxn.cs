using System.Text;
using Kvorum.Commands.Transactions;

namespace Kvorum.Commands.Shell;

/// <summary>
/// Parses the shell's one-line transactions. They are either JSON, or the conditions and operations of 'kvorum txn'
/// joined by the keywords 'if', 'and', 'then' and 'else'.
/// </summary>
internal static class ShellTxn
{
    /// <exception cref="UsageException">The transaction is malformed.</exception>
    public static TxnPlan Read(string line, CommandWord[] words)
    {
        var text = words is [{ Text: ['{', ..] } json] ? json.Text : Lines(line, words);
        try
        {
            return TxnCommand.Read(Encoding.UTF8.GetBytes(text));
        }
        catch (UsageException e)
        {
            // Omit the error's line and column, because they refer to the text generated above, not to what the user
            // typed.
            throw new UsageException($"txn: {e.Problem ?? e.Message}");
        }
    }

    private static string Lines(string line, CommandWord[] words)
    {
        List<string>[] parts = [[], [], []];
        var part = 1;
        var start = 0;
        if (words[0] is { Text: "if", IsQuoted: false })
        {
            part = 0;
            start = 1;
        }

        for (var at = start; at <= words.Length; at++)
        {
            var keyword = at == words.Length ? "and" : words[at].IsQuoted ? null : words[at].Text;
            if (keyword is not ("and" or "then" or "else"))
            {
                continue;
            }

            if (at == start || (keyword == "then" && part != 0) || (keyword == "else" && part == 2))
            {
                throw new UsageException(
                    "txn: expected [if CONDITION then] OPERATION [else OPERATION], with 'and' between several. Quote "
                    + "keys and values that are one of these words.");
            }

            parts[part].Add(TextOf(line, words.AsSpan(start..at), isCondition: part == 0));
            part = keyword switch { "then" => 1, "else" => 2, _ => part };
            start = at + 1;
        }

        return parts[1].Count + parts[2].Count > 0
            ? string.Join('\n', parts.Select(lines => string.Concat(lines)))
            : throw new UsageException("txn: expected 'then' and an operation after the conditions.");
    }

    /// <summary>
    /// Returns a condition or an operation as typed. Only JSON values get quotes, because their spaces end no word in
    /// the shell.
    /// </summary>
    private static string TextOf(string line, ReadOnlySpan<CommandWord> words, bool isCondition)
    {
        var text = new StringBuilder();
        var copied = words[0].Start;
        foreach (var word in isCondition ? words[^1..] : words)
        {
            if (word is { IsQuoted: false, Text: ['{' or '[', .., '}' or ']'] })
            {
                text.Append(line.AsSpan(copied..word.Start)).Append(CommandWords.Quote(word.Text, always: true));
                copied = word.End;
            }
        }

        return text.Append(line.AsSpan(copied..words[^1].End)).Append('\n').ToString();
    }
}
