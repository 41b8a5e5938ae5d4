using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>What all commands have in common: an option for the form of their output, colour for eyes alone.</summary>
[Collection(CommandCollection.Name)]
[Trait("Campaign", "sample")]
public sealed class OutputTests(CommandFixture kvorum)
{
    [Fact]
    public async Task Members_leader_and_status_have_the_three_forms()
    {
        var members = await kvorum.JsonAsync(["member", "list"]);
        Assert.Equal(kvorum.Endpoint, members.GetProperty("members")[0].GetProperty("client_urls")[0].GetString());
        var lines = await kvorum.RunAsync(["member", "list", "--output", "simple"]);
        Assert.StartsWith("n1, voter, ", lines, StringComparison.Ordinal);
        Assert.Equal("n1", (await kvorum.JsonAsync(["leader", "show"])).GetProperty("leader").GetString());
        Assert.Equal("n1", await kvorum.RunAsync(["leader", "show", "--output", "simple"]));
        Assert.Equal("n1", (await kvorum.JsonAsync(["status"]))[0].GetProperty("name").GetString());
    }

    [Fact]
    public async Task Finalizing_a_new_cluster_succeeds_and_shows_its_version()
    {
        Assert.Contains("Cluster version 8.", await kvorum.RunAsync(["upgrade", "finalize"]), StringComparison.Ordinal);
        Assert.False((await kvorum.JsonAsync(["upgrade", "status"])).GetProperty("rollback_possible").GetBoolean());
    }

    [Fact]
    public async Task Long_work_has_the_three_forms()
    {
        string[][] commands =
        [
            ["sim", "--seed", "3", "--nodes", "1"],
            ["verify", "judges", "--seed", "1", "--histories", "10"],
            ["bench", "--total", "10", "--clients", "1", "--endpoints", kvorum.Endpoint],
        ];
        foreach (var command in commands)
        {
            using var json = await KvorumProcess.RunAsync([.. command, "--output", "json"]);
            Assert.Equal(JsonValueKind.Object, CommandFixture.Parse(json.Output).ValueKind);
            using var simple = await KvorumProcess.RunAsync([.. command, "--output", "simple"]);
            Assert.Matches(@"\A([a-z][^,\n]*, .*\n?)+\z", simple.Output);
        }
    }

    [Fact]
    public async Task Colour_and_a_bar_appear_on_a_terminal_and_no_colour_with_NO_COLOR()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/script"), "There is no 'script' here to make a terminal with.");
        var status = $"status --endpoints {kvorum.Endpoint}";
        Assert.Contains("\u001b[", await OnTerminalAsync(status, noColour: ""), StringComparison.Ordinal);
        Assert.DoesNotContain("\u001b[3", await OnTerminalAsync(status, noColour: "1"), StringComparison.Ordinal);
        var bench = $"bench --endpoints {kvorum.Endpoint} --clients 1 --seconds 1";
        Assert.Matches(@"measuring \[#+-+\] +[0-9]+ %", await OnTerminalAsync(bench, noColour: "1"));
    }

    private static async Task<string> OnTerminalAsync(string command, string noColour)
    {
        using var script = KvorumProcess.Start(
            "script", ["--quiet", "--return", "--command", $"'{KvorumProcess.Binary}' {command}", "/dev/null"],
            new Dictionary<string, string> { ["TERM"] = "xterm-256color", ["NO_COLOR"] = noColour });
        Assert.Equal(0, await script.WaitForExitAsync(Wait.Usual));
        return script.Output;
    }
}
