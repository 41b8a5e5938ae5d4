using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using Kvorum.Commands;
using Kvorum.Server;

namespace Kvorum.Cli;

/// <summary>Explains a command line that does not parse, by its cause instead of the parser's symptoms.</summary>
internal static class UsageErrors
{
    public static IEnumerable<string> Of(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        if (command.Subcommands.Count > 0)
        {
            return [UnknownCommand(command, parsed.UnmatchedTokens is [var first, ..] ? first : null)];
        }

        var beforeCommand = parsed.Tokens.TakeWhile(token => token != parsed.CommandResult.IdentifierToken);
        if (beforeCommand.FirstOrDefault(token => token.Value.StartsWith('-')) is { } early)
        {
            return [UnknownCommand(command, early.Value)];
        }

        var values = parsed.CommandResult.Children.OfType<ArgumentResult>()
            .SelectMany(argument => argument.Tokens).Select(token => token.Value).ToArray();

        // The parser takes an unknown option for a value, and then complains about the value that follows it.
        var option = parsed.Tokens.TakeWhile(token => token.Type is not TokenType.DoubleDash)
            .Select(token => token.Value)
            .FirstOrDefault(word => word is ['-', '-', ..] or ['-', >= 'A']
                && (values.Contains(word) || parsed.UnmatchedTokens.Contains(word)));
        if (option is not null)
        {
            var names = command.Options.Where(one => !one.Hidden).Select(one => one.Name);
            var name = option.Split('=')[0]; // The rest may be a password.
            return [$"Unknown option {TypedText.Quote(name)}.{Suggestion.For(name, names)}"];
        }

        return parsed.UnmatchedTokens.Count > 0
            ? TooMany(command, values, parsed.UnmatchedTokens)
            : parsed.Errors.Select(error => Reword(command, error)).Distinct();
    }

    public static string UnknownCommand(Command parent, string? typed)
    {
        var names = parent.Subcommands.Where(child => !child.Hidden).Select(child => child.Name).ToArray();
        return typed switch
        {
            null => $"Expected a command: {Choices(names)}.",
            ['-', ..] => $"Expected a command before {TypedText.Quote(typed.Split('=')[0])}: options follow it."
                + Suggestion.For(typed, ["--help", "--version"]),
            _ => $"Unknown command {TypedText.Quote(typed)}.{Suggestion.For(typed, names)}",
        };
    }

    private static IEnumerable<string> TooMany(Command command, string[] values, IReadOnlyList<string> extra)
    {
        yield return $"Unexpected argument {TypedText.Quote(extra[0])}. Usage: {Usage(command)}";
        if (command.Arguments is [.., { Name: "VALUE" or "ITEM" or "KEY" }] && values is [.. var before, var last])
        {
            string[] words = [.. before, string.Join(' ', [last, .. extra])];
            yield return $"Quote text that contains spaces: {Help.PathOf(command)} "
                + string.Join(' ', words.Select(TypedText.ShellWord));
        }
    }

    private static string Reword(Command command, ParseError error)
    {
        var symbol = error.SymbolResult switch
        {
            OptionResult option => option.Option,
            ArgumentResult { Parent: OptionResult option } => option.Option,
            ArgumentResult argument => (Symbol)argument.Argument,
            _ => null,
        };
        if (symbol is not null && error.SymbolResult?.Tokens is [.., var token]
            && error.Message.Contains("\n\t", StringComparison.Ordinal)) // The parser's list of allowed values.
        {
            var choices = symbol.GetCompletions(CompletionContext.Empty).Select(item => item.Label).ToArray();
            return $"{symbol.Name}: expected {Choices(choices)}, found {TypedText.Quote(token.Value)}."
                + Suggestion.For(token.Value, choices);
        }

        return (symbol, error.SymbolResult?.Tokens.Count) switch
        {
            (Argument, 0) => $"{symbol.Name} is missing. Usage: {Usage(command)}",
            (Option option, 0) when error.SymbolResult is not OptionResult { IdentifierToken: null } =>
                $"{option.Name} needs a value: {option.Name} {option.HelpName ?? "VALUE"}",
            _ => error.Message,
        };
    }

    private static string Usage(Command command) => Help.PathOf(command) + string.Concat(command.Arguments.Select(
        argument => argument.Arity.MinimumNumberOfValues == 0 ? $" [{argument.Name}]" : $" {argument.Name}"));

    private static string Choices(string[] names) =>
        names is [_, .., var last] ? $"{string.Join(", ", names[..^1])} or {last}" : string.Concat(names);
}
