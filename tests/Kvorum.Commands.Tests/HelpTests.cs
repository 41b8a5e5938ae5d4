using System.CommandLine;
using Kvorum.Cli;

namespace Kvorum.Commands.Tests;

/// <summary>Help fits a terminal, and it and the suggestions agree with the command tree.</summary>
public sealed class HelpTests
{
    private readonly RootCommand _root = CommandLine.Root();

    [Fact]
    public void The_overview_lists_every_command_once_in_60_lines()
    {
        var lines = HelpPage.Of(_root).ToList();
        var listed = lines.SkipWhile(line => line != "Everyday commands:").TakeWhile(line => line != "Options:")
            .Where(line => line.StartsWith(' ')).Select(line => line.Split("  ")[1]).ToList();

        Assert.InRange(lines.Count, 1, 60);
        Assert.Equal(
            Help.ChildrenOf(_root).Select(command => command.Name).Order(),
            listed.SelectMany(row => row.Split(", ")).Select(usage => usage.Split(' ')[0]).Order());
        Assert.Empty(listed.Where(row => !row.Contains(',', StringComparison.Ordinal))
            .Except(_root.Subcommands.Select(command => command.Name + Help.ArgumentsOf(command))));
    }

    [Fact]
    public void Every_page_fits_80_columns() => Assert.All(
        UnknownOptionTests.Under(_root).SelectMany(HelpPage.Of), line => Assert.True(line.Length <= 80, line));

    [Theory]
    [InlineData("set", "kvorum put KEY VALUE")]
    [InlineData("lock", "kvorum lock NAME [COMMAND...]")]
    [InlineData("lab drop-next", "kvorum lab drop-next FROM TO [COUNT]")]
    [InlineData("member add", "kvorum member add NAME --peer-url URL")]
    public void Usage_shows_what_is_required(string command, string usage) =>
        Assert.Contains($"  {usage} [options]", HelpPage.Of(_root.Parse(command).CommandResult.Command));

    [Fact]
    public void Every_suggested_command_exists() => Assert.All(CommandSuggestion.Equivalents, row => Assert.Equal(
        $"kvorum {row.Ours.Split(" --")[0]}", Help.PathOf(_root.Parse(row.Ours).CommandResult.Command)));
}
