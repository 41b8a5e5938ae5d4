using System.CommandLine;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Kvorum.Cli;
using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Tests;

/// <summary>The manual and the examples of --help agree with the command tree.</summary>
public sealed partial class CommandPageTests
{
    private readonly Command[] _commands = [.. Leaves(CommandLine.Root())];

    [Fact]
    public void The_manual_lists_every_command_and_option()
    {
        var common = _commands.SelectMany(command => command.Options).CountBy(Row)
            .Where(row => row.Value > _commands.Length / 2).Select(row => row.Key).ToList();
        string[] lines =
        [
            "", "### Options of most commands", "", "| Option | Meaning |", "|---|---|", .. common,
            .. CommandLine.Root().Subcommands.Where(top => !top.Hidden).SelectMany(top => Section(top, common)), "", "",
        ];

        Assert.All(
            _commands.SelectMany(command => command.Options).Where(IsListed),
            option => Assert.False(string.IsNullOrEmpty(option.Description), $"{option.Name} has no description."));
        GeneratedPage.AssertCurrent(
            "docs/cli.md",
            "<!-- commands: written by CommandPageTests -->\n",
            "<!-- commands: end -->\n",
            string.Join('\n', lines));
    }

    [Fact]
    public void The_manual_lists_every_exit_code()
    {
        var comments = XDocument.Load(Path.ChangeExtension(typeof(ExitCode).Assembly.Location, "xml"));
        var rows = typeof(ExitCode).GetFields().OrderBy(code => code.GetValue(null)).Select(code =>
        {
            var comment = comments.Descendants("member")
                .Single(member => member.Attribute("name")?.Value == $"F:{typeof(ExitCode).FullName}.{code.Name}");
            return $"| {code.GetValue(null)} | {comment.Value.Trim()} |\n";
        });

        GeneratedPage.AssertCurrent(
            "docs/cli.md",
            "<!-- exit codes: written by CommandPageTests -->\n",
            "<!-- exit codes: end -->\n",
            $"\n| Code | Meaning |\n|---|---|\n{string.Concat(rows)}\n");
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

    /// <summary>A command or group, with a row for each of its arguments and options.</summary>
    private static IEnumerable<string> Section(Command top, List<string> common)
    {
        Command[] leaves = [.. Leaves(top)];
        var isGroup = leaves.Length > 1;
        var aliases = top.Aliases.Count > 0 ? $" Also called {List(top.Aliases)}." : "";

        // Leave out a description that the group's table has too, and a usage that only repeats the heading.
        string[] description = leaves.Contains(top) ? [] : [$"{top.Description}", ""];
        string[] usage = Usage(leaves[0]) == top.Name ? [] : [$"`kvorum {Usage(leaves[0])}`", ""];
        string[] purpose = isGroup
            ? [
                .. description, "| Command | Purpose |", "|---|---|",
                .. leaves.Select(leaf => $"| `{Usage(leaf)}` | {Cell(leaf.Description)} |"),
            ]
            : [.. usage, $"{leaves[0].Description}{aliases}"];
        string[] rows =
        [
            .. from leaf in leaves
               from row in leaf.Arguments.Select(argument => $"| `{argument.Name}` | {Cell(argument.Description)} |")
                   .Concat(leaf.Options.Where(IsListed).Select(Row).Except(common))
               group leaf.Name by row into names
               select isGroup ? $"{names.Key} {List(names)} |" : names.Key,
        ];
        string[] table = rows.Length == 0 ? []
            : isGroup ? ["", "| Argument or option | Meaning | Commands |", "|---|---|---|", .. rows]
            : ["", "| Argument or option | Meaning |", "|---|---|", .. rows];
        return ["", $"### {top.Name}", "", .. purpose, .. table];
    }

    private static IEnumerable<Command> Leaves(Command command) =>
        (Help.IsRunnable(command) ? [command] : Enumerable.Empty<Command>())
        .Concat(command.Subcommands.Where(one => !one.Hidden).SelectMany(Leaves));

    /// <summary>The settings of a node have their own page.</summary>
    private static bool IsListed(Option option) => !option.Hidden
        && !ServeSettingsTable.All.Any(one => option.Description == $"{one.Summary} [default: {one.DefaultText}]");

    private static string Name(Command command) => Help.PathOf(command)["kvorum ".Length..];

    private static string Usage(Command command) => Name(command) + Help.ArgumentsOf(command);

    private static string Usage(Option option) =>
        Cell($"{string.Join(", ", option.Aliases.Append(option.Name))} {option.HelpName}".TrimEnd());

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
