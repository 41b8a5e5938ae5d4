using Kvorum.Cli;
using Kvorum.Commands.Locks;

namespace Kvorum.Commands.Tests;

/// <summary>Only a bare 'kvorum lock list' or 'ls' takes no lock.</summary>
public sealed class LockVerbTests
{
    [Theory]
    [InlineData("list", true, true)]
    [InlineData("ls --output json", true, true)]
    [InlineData("status", false, true)]
    [InlineData("holder", false, true)]
    [InlineData("help", false, true)]
    [InlineData("LIST", false, true)]
    [InlineData("reports", false, false)]
    [InlineData("status ./no-such-program.sh", false, false)]
    [InlineData("list no-such-program", false, false)]
    [InlineData("release no-such-program", false, false)]
    [InlineData("list -- no-such-program", false, false)]
    [InlineData("-- list", false, false)]
    [InlineData("list --ttl 10m", false, false)]
    [InlineData("list --wait=0", false, false)]
    public void Every_other_name_and_every_command_takes_the_lock(string line, bool lists, bool hasHint)
    {
        var parsed = CommandLine.Root().Parse($"lock {line}");
        var (name, command) = (parsed.GetRequiredValue<string>("NAME"), parsed.GetValue<string[]>("COMMAND") ?? []);
        using var hints = new StringWriter();

        Assert.Empty(parsed.Errors);
        Assert.Equal(lists, LockVerbs.Lists(parsed, name, command, hints));
        Assert.Equal(hasHint, $"{hints}".Contains("kvorum locks", StringComparison.Ordinal));
    }
}
