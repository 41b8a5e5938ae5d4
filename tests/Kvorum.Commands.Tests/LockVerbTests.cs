using Kvorum.Cli;
using Kvorum.Commands.Locks;

namespace Kvorum.Commands.Tests;

/// <summary>'kvorum lock list' takes no lock, unless the command line shows that it is meant to.</summary>
public sealed class LockVerbTests
{
    [Theory]
    [InlineData("list", "")]
    [InlineData("LS --output json", "")]
    [InlineData("--list", "")]
    [InlineData("-l", "")]
    [InlineData("status nightly-reports", "nightly-reports")]
    [InlineData("reports", null)]
    [InlineData("all", null)]
    [InlineData("list -- no-such-program", null)]
    [InlineData("-- list", null)]
    [InlineData("list --ttl 10m", null)]
    [InlineData("list --wait=0", null)]
    [InlineData("status dotnet --info", null)]
    [InlineData("release", null)]
    [InlineData("release -- ./publish.sh", null)]
    public void A_question_lists_and_a_deliberate_use_locks(string line, string? prefix) =>
        Assert.Equal(prefix, PrefixOf(line));

    [Theory]
    [InlineData("release nightly-reports")]
    [InlineData("unlock nightly-reports")]
    [InlineData("help")]
    [InlineData("list --limit 5")]
    public void Another_imagined_subcommand_is_refused(string line) =>
        Assert.Contains("kvorum locks", Assert.Throws<UsageException>(() => PrefixOf(line)).Message);

    private static string? PrefixOf(string line)
    {
        var parsed = CommandLine.Root().Parse($"lock {line}");
        Assert.Empty(parsed.Errors);
        return LockVerbs.PrefixOf(
            parsed, parsed.GetRequiredValue<string>("NAME"), parsed.GetValue<string[]>("COMMAND") ?? []);
    }
}
