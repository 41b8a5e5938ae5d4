using System.Text;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests;

/// <summary>'kvorum shell' as a person and as a script have it.</summary>
[Trait("Campaign", "sample")]
public sealed class ShellTests
{
    private const int Columns = 100;

    [Fact]
    [Trait("Leadership", "stable")]
    public Task A_person_types_on_while_the_leader_is_killed() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        using var home = new TemporaryDirectory();
        using var terminal = Start(home, leader);
        await terminal.ShowsAsync($"3 of 3 nodes reachable; {leader.Name} is the leader.");
        await terminal.TypeAsync("insert greeting \"hello world\"\r");
        await terminal.ShowsAsync("Value hello world inserted to greeting successfully");

        leader.Kill(); // The only node the shell was told of.
        await terminal.TypeAsync("put greeting again\r");
        await terminal.ShowsAsync("Value again inserted to greeting successfully");
        await terminal.TypeAsync("get greet\t\r");
        await terminal.ShowsAsync("Value \"again\" found in store");
        foreach (var node in cluster.Running)
        {
            Assert.Equal("again", await node.GetAsync("greeting")); // A dump reads locally, and a follower may lag.
        }

        await terminal.TypeAsync("dump\r");
        await terminal.ShowsAsync($"{leader.Name} did not respond");
        await terminal.ShowsAsync("1 key, the same on n");

        await terminal.TypeAsync("\u001b[200~insert pasted \"a\tb\"\u001b[201~\r");
        await terminal.ShowsAsync("Value a\\tb inserted to pasted successfully");
        await terminal.TypeAsync("insert greeting\r");
        await terminal.ShowsAsync("insert expected 2 args, got 1.");
        await terminal.TypeAsync("insert greeting \"no end\r");
        await terminal.ShowsAsync("The quote (\") at column 17 is not closed.");
        await terminal.TypeAsync($"{PseudoTerminal.Up}\"\r");
        await terminal.ShowsAsync("Value no end inserted to greeting successfully");
        await terminal.TypeAsync("quit\r");
        Assert.Equal(0, await terminal.WaitForExitAsync());
        Assert.Contains("insert greeting \"no end\n", File.ReadAllText(HistoryOf(home)), StringComparison.Ordinal);
    });

    [Fact]
    public Task Ctrl_C_ends_a_watch_and_not_the_shell() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        using var home = new TemporaryDirectory();
        using var terminal = Start(home, node, "--no-history");
        await terminal.TypeAsync("watch gr\r");
        await terminal.ShowsAsync("Watching keys that begin with gr");
        await node.PutAsync("greeting", "hello");
        await node.PutAsync("other", "unseen");
        await terminal.ShowsAsync("greeting = hello (revision");

        await terminal.TypeAsync(PseudoTerminal.CtrlC);
        await terminal.ShowsAsync(">>", 2);
        await terminal.TypeAsync("get greeting\r");
        await terminal.ShowsAsync("Value \"hello\" found in store");
        Assert.DoesNotContain("unseen", terminal.Screen.Text, StringComparison.Ordinal);
        await terminal.TypeAsync($"half a line{PseudoTerminal.CtrlC}{PseudoTerminal.CtrlD}");
        Assert.Equal(0, await terminal.WaitForExitAsync());
        Assert.False(File.Exists(HistoryOf(home)));
    });

    [Fact]
    public Task A_script_runs_whole_and_its_code_is_that_of_the_first_failure() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        string[] shell = ["shell", "--endpoints", cluster.Nodes[0].ClientUrl];
        using var well = await KvorumProcess.RunAsync(
            shell, Encoding.UTF8.GetBytes("insert a {\"b\": 1}\nappend list x\n\nget a\ndelete a\nuse n2\nget list"));
        Assert.Equal((0, ""), (well.ExitCode, well.Errors));
        Assert.Equal(
            [
                "Value {\"b\": 1} inserted to a successfully", "Value x appended to list successfully",
                "Value \"{\"b\": 1}\" found in store", "Key a deleted from store",
                "What follows goes to n2; 'use all' goes back to any.", "Value \"[\"x\"]\" found in store",
            ],
            well.Output.Split('\n'));

        using var failing = await KvorumProcess.RunAsync(
            shell, Encoding.UTF8.GetBytes("get missing\ninsert a \"no end\nbogus\ninsert a 2\nquit\ninsert a 3\n"));
        Assert.Equal(3, failing.ExitCode);
        Assert.Equal("Key missing not found in store\nValue 2 inserted to a successfully", failing.Output);
        Assert.Contains("column 10 is not closed", failing.Errors, StringComparison.Ordinal);
        Assert.Equal("2", await cluster.Nodes[0].GetAsync("a"));
    });

    [Fact]
    public Task A_node_in_use_that_dies_gives_way_to_the_others() => Cluster.RunAsync(3, async cluster =>
    {
        var used = await cluster.FollowerAsync();
        using var home = new TemporaryDirectory();
        using var terminal = Start(home, await cluster.LeaderAsync());
        await terminal.TypeAsync($"use {used.Name}\r");
        await terminal.ShowsAsync($"[{used.Name}] >>");
        used.Kill();
        await terminal.TypeAsync("insert a 1\r");
        await terminal.ShowsAsync($"{used.Name} is unavailable; using any node.");
        await terminal.ShowsAsync("Value 1 inserted to a successfully");
        await terminal.TypeAsync("x\r");
        Assert.Equal(0, await terminal.WaitForExitAsync());
    });

    private static PseudoTerminal Start(TemporaryDirectory home, ClusterNode node, params string[] more)
    {
        var environment = new Dictionary<string, string> { ["XDG_STATE_HOME"] = home.Path };
        return PseudoTerminal.Start(Columns, environment, ["shell", "--endpoints", node.ClientUrl, .. more]);
    }

    private static string HistoryOf(TemporaryDirectory home) => Path.Combine(home.Path, "kvorum", "history");
}
