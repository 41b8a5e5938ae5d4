using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Parsing;
using Kvorum.Commands;
using Kvorum.Commands.Parsing;
using Kvorum.Server.Input;

namespace Kvorum.Cli;

/// <summary>
/// Parses a command line, and rejects unknown options that System.CommandLine would accept as arguments.
/// </summary>
internal static class CommandParser
{
    /// <param name="args">The arguments after etcd's flags have been translated.</param>
    /// <param name="typed">The arguments as the user typed them.</param>
    /// <exception cref="UsageException">The command line is invalid.</exception>
    public static ParseResult Parse(Command root, string[] args, string[] typed, Action<string> warn)
    {
        // Turn off response files and bundled short options, because a value may start with '@' or '-o'.
        var parsing = new ParserConfiguration { ResponseFileTokenReplacer = null, EnablePosixBundling = false };
        if (args is [var first, ..] && first.StartsWith("[suggest", StringComparison.Ordinal))
        {
            return root.Parse(args, parsing);
        }

        args = CommandPath.MoveToFront(root, args is [] ? ["--help"] : args);
        var parsed = root.Parse(args, parsing);
        if (parsed.Action == root.Options.OfType<HelpOption>().Single().Action)
        {
            return HelpFollowsLockedProgram(parsed)
                ? throw UsageErrors.Refusal(
                    parsed.CommandResult.Command, "To pass -h or --help to COMMAND, write '--' before COMMAND.")
                : parsed;
        }

        var command = parsed.CommandResult.Command;
        if (ProblemsOf(parsed, typed).Length > 0)
        {
            parsed = root.Parse(OutputFormat.ExpandShortForm(command, args), parsing);
            if (ProblemsOf(parsed, typed) is [_, ..] problems)
            {
                throw UsageErrors.Refusal(command, problems);
            }
        }

        // Warn about accepted arguments that look like options. Do not quote them, because they may be secrets.
        foreach (var (_, owner) in Words(parsed, typed).Where(word => OptionTypos.IsDoubtful(word.Text)))
        {
            warn($"Warning: a word that begins with '--' is used for {owner?.Name}. {Escape(owner)}");
        }

        return parsed;
    }

    /// <summary>
    /// Whether a help option appears after the name of the program that 'lock' is to run, as in 'lock a pg_dump -h db'.
    /// This is treated as an error, because otherwise Kvorum would print its help and exit with 0 without running the
    /// program.
    /// </summary>
    private static bool HelpFollowsLockedProgram(ParseResult parsed)
    {
        var program = parsed.CommandResult.Children.OfType<ArgumentResult>()
            .Where(result => result.Argument.Name == "COMMAND").SelectMany(result => result.Tokens).FirstOrDefault();
        return parsed.CommandResult.Command.Name == "lock"
            && parsed.Tokens.SkipWhile(token => !ReferenceEquals(token, program))
                .Any(token => token is { Type: TokenType.Option, Value: "-h" or "-?" or "--help" });
    }

    private static string[] ProblemsOf(ParseResult parsed, string[] typed)
    {
        var command = parsed.CommandResult.Command;
        string[] own = [.. command.Options.Where(option => !option.Hidden).Select(option => option.Name), "--help"];
        var check = new OptionTypos(parsed.RootCommandResult.Command, own, command);
        var words = Words(parsed, typed).ToList();
        var refused = words.Where(word => check.Refuses(word.Text, RoleOf(command, word.Owner)));

        // If there are too many arguments, also look for an unknown option that was parsed as an argument. Such an
        // option is the likely cause of the error, because it took the place of a real argument.
        var displacing = words.Where(word =>
            parsed.UnmatchedTokens.Count > 0 && word.Owner is Argument && check.Refuses(word.Text, ArgumentRole.Name));
        return refused.Concat(displacing).FirstOrDefault() switch
        {
            ({ } text, Option { Arity.MinimumNumberOfValues: > 0 } option) =>
            [
                $"{option.Name} needs a value, but is followed by {UserInputText.Quote(OptionTypos.NameOf(text))}.",
                Escape(option),
            ],
            ({ } text, Argument argument) => [Explain(command, check, text), Escape(argument)],
            ({ } text, _) => [Explain(command, check, text)],
            _ when SwitchWithText(command, typed) is { } name => [$"{name}: expected true, false or no value."],
            _ => [.. UsageErrors.Of(parsed)],
        };
    }

    /// <summary>
    /// Returns the words that could be unknown options, each with the argument or option that consumed it.
    /// </summary>
    private static IEnumerable<(string Text, Symbol? Owner)> Words(ParseResult parsed, string[] typed)
    {
        var candidates = parsed.Tokens.TakeWhile(token => token.Type is not TokenType.DoubleDash)
            .Where(token => token.Type is TokenType.Argument);
        foreach (var token in candidates)
        {
            var result = parsed.CommandResult.Children.FirstOrDefault(
                child => child.Tokens.Any(taken => ReferenceEquals(taken, token)));
            var owner = (Symbol?)(result as OptionResult)?.Option ?? (result as ArgumentResult)?.Argument;
            var isJoined = owner is Option && !typed.Contains(token.Value);
            var isForLockedProgram = parsed.CommandResult.Command.Name == "lock" && owner?.Name == "COMMAND"
                && !ReferenceEquals(result?.Tokens[0], token);
            if (!isJoined && !isForLockedProgram)
            {
                yield return (token.Value, owner);
            }
        }
    }

    private static ArgumentRole RoleOf(Command command, Symbol? owner) =>
        owner is Option { Arity.MinimumNumberOfValues: > 0 } ? ArgumentRole.Value
        : owner?.Name == "NAME" && command.Parents.Any(parent => parent.Name == "quota") ? ArgumentRole.Prefix
        : OptionTypos.RoleOf(command.Name, owner?.Name);

    /// <summary>
    /// Finds a Boolean option that was given a non-Boolean value, such as --dry-run=no. System.CommandLine would read
    /// that as --dry-run followed by the argument 'no'. --prefix is exempt, because reading --prefix=app/ in that way
    /// does what the user intended.
    /// </summary>
    private static string? SwitchWithText(Command command, string[] typed) => typed.TakeWhile(word => word != "--")
        .Select(word => word.Split('=', 2))
        .FirstOrDefault(parts => parts is [not "--prefix", [_, ..] text] && !bool.TryParse(text, out _)
            && command.Options.Any(option => option is Option<bool> && option.Name == parts[0]))?[0];

    private static string Explain(Command command, OptionTypos check, string word)
    {
        var name = OptionTypos.NameOf(word);
        var argument = command.Arguments.FirstOrDefault(one => Suggestion.IsWithin(0, name, one.Name));
        return argument is null
            ? check.Explain(word)
            : $"Unknown option {UserInputText.Quote(name)}. {argument.Name} is an argument: {Help.UsageOf(command)}";
    }

    private static string Escape(Symbol? owner) => owner is Option
        ? $"If it is meant as the value, write {owner.Name}=VALUE."
        : $"If it is meant as {owner?.Name}, write '--' before it.";
}
