using System.CommandLine;
using System.CommandLine.Completions;
using System.CommandLine.Parsing;
using Kvorum.Commands;
using Kvorum.Server.Input;

namespace Kvorum.Cli;

/// <summary>Rewrites System.CommandLine's parse errors into messages that name the user's mistake.</summary>
internal static class UsageErrors
{
    public static IEnumerable<string> Of(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        var values = parsed.CommandResult.Children.OfType<ArgumentResult>()
            .SelectMany(argument => argument.Tokens).Select(token => token.Value).ToArray();
        return parsed.UnmatchedTokens.Count > 0
            ? TooMany(command, values, parsed.UnmatchedTokens)
            : parsed.Errors.Select(error => Reword(command, error)).Distinct();
    }

    public static UsageException Refusal(Command command, params string[] problems) =>
        new(string.Join(Environment.NewLine, problems.Append($"Try '{Help.PathOf(command)} --help'.")));

    public static string Choices(string[] names) =>
        names is [_, .., var last] ? $"{string.Join(", ", names[..^1])} or {last}" : string.Concat(names);

    private static IEnumerable<string> TooMany(Command command, string[] values, IReadOnlyList<string> extra)
    {
        yield return $"Unexpected argument {UserInputText.Quote(extra[0])}. Usage: {Help.UsageOf(command)}";
        if (command.Arguments is [.., { Name: "VALUE" or "ITEM" or "KEY" }] && values is [.. var before, var last])
        {
            string[] words = [.. before, string.Join(' ', [last, .. extra])];
            yield return $"Quote text that contains spaces: {Help.PathOf(command)} "
                + string.Join(' ', words.Select(UserInputText.ShellWord));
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
            // Detect a value that is not among the allowed choices. Only the parser's message for that error contains
            // an indented list.
            && error.Message.Contains("\n\t", StringComparison.Ordinal))
        {
            var choices = symbol.GetCompletions(CompletionContext.Empty).Select(item => item.Label).ToArray();
            return $"{symbol.Name}: expected {Choices(choices)}, found {UserInputText.Quote(token.Value)}."
                + Suggestion.For(token.Value, choices);
        }

        return (symbol, error.SymbolResult?.Tokens.Count) switch
        {
            (Argument, 0) => $"{symbol.Name} is missing. Usage: {Help.UsageOf(command)}",
            (Option option, 0) when error.SymbolResult is not OptionResult { IdentifierToken: null } =>
                $"{option.Name} needs a value: {option.Name} {option.HelpName ?? "VALUE"}",
            _ => error.Message,
        };
    }
}
