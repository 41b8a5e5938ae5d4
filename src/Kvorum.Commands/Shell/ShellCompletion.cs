namespace Kvorum.Commands.Shell;

/// <summary>The word that Tab should complete.</summary>
/// <param name="Start">The index in the line at which the word starts.</param>
/// <param name="Prefix">The part of the word typed so far, without quotes.</param>
internal readonly record struct ShellCompletion(WordKind Kind, int Start, string Prefix, bool IsQuoted)
{
    /// <param name="before">The line up to the cursor.</param>
    public static ShellCompletion At(string before)
    {
        var (words, problem) = CommandWords.Read(before);
        var isNew = words.Count == 0 || (problem is null && words[^1].End < before.Length);
        var typed = isNew ? new CommandWord("", before.Length, before.Length, IsQuoted: false) : words[^1];
        var wordIndex = isNew ? words.Count : words.Count - 1;
        var kind = wordIndex switch
        {
            0 => WordKind.Command,
            1 => ShellVerb.Find(words[0].Text)?.Completes ?? WordKind.Nothing,
            _ => WordKind.Nothing,
        };
        return new ShellCompletion(kind, typed.Start, typed.Text, typed.IsQuoted);
    }

    /// <summary>Returns the names that start with the typed text, quoted where necessary.</summary>
    public IReadOnlyList<string> Candidates(IEnumerable<string> names)
    {
        var prefix = Prefix;
        string[] fitting = [.. names.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))];
        var isQuoted = IsQuoted || fitting.Any(name => CommandWords.Quote(name) != name);
        return [.. fitting.Select(name => CommandWords.Quote(name, isQuoted))];
    }
}
