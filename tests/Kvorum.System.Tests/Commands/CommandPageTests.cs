using System.CommandLine;
using System.Text.RegularExpressions;
using Kvorum.Cli;
using Kvorum.Cli.Serve;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>The manual and the examples of --help agree with the command tree.</summary>
public sealed partial class CommandPageTests
{
    private readonly Command[] _commands = [.. Leaves(CommandLine.Root())];

    [Fact]
    public void The_manual_lists_every_command_and_option()
    {
        var common = _commands.SelectMany(command => command.Options).CountBy(Row)
            .Where(row => row.Value > _commands.Length / 2).Select(row => row.Key).ToList();
        var commands =
            from top in CommandLine.Root().Subcommands.Where(command => !command.Hidden)
            let options = Leaves(top).SelectMany(command => command.Options)
                .Where(option => IsListed(option) && !common.Contains(Row(option))).Select(Usage)
            select $"| {List(Leaves(top).Select(Usage))} | {Cell(top.Description)} | {List(options)} |";
        string[] lines =
        [
            "", "| Command | Purpose | Options |", "|---|---|---|", .. commands,
            "", "| Option of most commands | Meaning |", "|---|---|", .. common, "", "",
        ];

        GeneratedPage.AssertCurrent(
            "docs/cli.md",
            "<!-- commands: written by CommandPageTests -->\n",
            "<!-- commands: end -->\n",
            string.Join('\n', lines));
    }

    [Fact]
    public void Every_example_parses()
    {
        var lines = _commands.SelectMany(Help.ExamplesOf)
            .Where(example => !example.Contains('$', StringComparison.Ordinal))
            .Select(example => Arguments().Match(example.Replace("\\\n", "", StringComparison.Ordinal)).Value)
            .ToList();

        Assert.NotEmpty(lines);
        Assert.All(lines, line => Assert.Empty(CommandLine.Root().Parse(line).Errors));
    }

    private static IEnumerable<Command> Leaves(Command command) =>
        (Help.IsRunnable(command) ? [command] : Enumerable.Empty<Command>())
        .Concat(command.Subcommands.Where(one => !one.Hidden).SelectMany(Leaves));

    /// <summary>The settings of a node have their own page.</summary>
    private static bool IsListed(Option option) => !option.Hidden
        && !ServeSettingsTable.All.Any(one => option.Description == $"{one.Summary} [default: {one.DefaultText}]");

    private static string Name(Command command) => Help.PathOf(command)["kvorum ".Length..];

    private static string Usage(Command command) => Name(command) + string.Concat(command.Arguments.Select(
        argument => argument.Arity.MinimumNumberOfValues == 0 ? $" [{argument.Name}]" : $" {argument.Name}"));

    private static string Usage(Option option) => Cell($"{option.Name} {option.HelpName}".TrimEnd());

    /// <summary>A default that is an absolute path depends on the machine.</summary>
    private static string? Meaning(Option option) =>
        option is { HasDefaultValue: true } and not Option<bool> && $"{option.GetDefaultValue()}" is [_, ..] value
        && !Path.IsPathRooted(value)
            ? $"{option.Description} [default: {value}]"
            : option.Description;

    private static string Cell(string? text) => (text ?? "").Replace("|", "\\|", StringComparison.Ordinal);

    private static string Row(Option option) => $"| `{Usage(option)}` | {Cell(Meaning(option))} |";

    private static string List(IEnumerable<string> items) =>
        string.Join(", ", items.Distinct().Select(item => $"`{item}`"));

    [GeneratedRegex("(?<=kvorum )[^#<>|]*")]
    private static partial Regex Arguments();
}
