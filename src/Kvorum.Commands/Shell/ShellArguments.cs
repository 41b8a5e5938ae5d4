using System.CommandLine;
using Kvorum.Commands.Parsing;

namespace Kvorum.Commands.Shell;

/// <summary>
/// Validates a shell command's arguments by the same rules as the command line. A quoted word is never treated as an
/// option.
/// </summary>
internal static class ShellArguments
{
    /// <returns>
    /// The arguments, and the value of the command's option as <see cref="ShellVerb.TakeOption"/> returns it (null if
    /// the option is absent).
    /// </returns>
    /// <exception cref="UsageException">An option is unknown, or the number of arguments is wrong.</exception>
    public static (CommandWord[] Arguments, string? Option) Read(
        Command root, ShellVerb verb, List<CommandWord> words, Action<string> warn)
    {
        string? option = null;
        if (verb.Name != "txn") // Skip 'txn', whose arguments have their own parser.
        {
            words = QuoteAfterDoubleDash(verb, words);
            option = verb.TakeOption(words);
            CheckOptions(root, verb, words, warn);
        }

        return verb.ArgumentCountError(words.Count) is { } misfit
            ? throw new UsageException(misfit)
            : ([.. words], option);
    }

    /// <summary>
    /// Removes a "--" separator, and marks the words after it as quoted so that they are not read as options. "--" is
    /// treated as an ordinary argument instead if it is the last word, or if the command accepts all the words,
    /// including "--", as arguments.
    /// </summary>
    private static List<CommandWord> QuoteAfterDoubleDash(ShellVerb verb, List<CommandWord> words)
    {
        var at = words.FindIndex(word => word is { Text: "--", IsQuoted: false });
        var withoutOption = words.ToList();
        verb.TakeOption(withoutOption);
        return at < 0 || at == words.Count - 1 || withoutOption.Count <= verb.ArgumentsMax
            ? words
            : [.. words[..at], .. words[(at + 1)..].Select(word => word with { IsQuoted = true })];
    }

    private static void CheckOptions(Command root, ShellVerb verb, List<CommandWord> words, Action<string> warn)
    {
        string[] own = verb.Option is null ? [] : [verb.Option.Split(' ')[0]];
        var command = root.Subcommands.FirstOrDefault(one => one.Name == verb.Name || verb.Aliases.Contains(one.Name));
        var check = new OptionTypos(root, own, command);
        foreach (var (index, word) in words.Index().Where(entry => !entry.Item.IsQuoted))
        {
            var argument = verb.Arguments.Split(' ').ElementAtOrDefault(index)?.Trim('[', ']');
            var role = words.Count > verb.ArgumentsMax ? ArgumentRole.Name : OptionTypos.RoleOf(verb.Name, argument);
            if (check.Refuses(word.Text, role))
            {
                var name = OptionTypos.NameOf(word.Text);
                var problem = own.Contains(name) ? $"Incorrect use of {name}." : check.Explain(word.Text);
                throw new UsageException(
                    $"{problem}{Environment.NewLine}Tip: {verb.Usage}. Quote an argument that begins with a dash.");
            }

            if (OptionTypos.IsDoubtful(word.Text))
            {
                warn($"Warning: {argument} begins with '--', but is not an option. Quote it if you mean it.");
            }
        }
    }
}
