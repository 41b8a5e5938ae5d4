using System.Text.Json;
using Kvorum.SystemTests.Archive;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>What 'member' and 'leader' tell programs, on a cluster whose members really change.</summary>
[Trait("Campaign", "sample")]
[Trait("Leadership", "stable")]
public sealed class MemberCommandTests
{
    [Fact]
    public Task Every_change_of_members_is_told_as_json() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var fresh = cluster.Add(existing: true);
        var added = await JsonAsync(
            cluster, "member", "add", fresh.Name, "--peer-url", fresh.PeerUrl, "--learner", "--wait", "false");
        Assert.Equal(["n1", "n2", "n3"], Names(added, "voters_after"));

        fresh.Start();
        await Wait.UntilAsync("the learner is in sync", Wait.Usual, async () =>
        {
            using var trial = await KvorumProcess.RunAsync(
                ["member", "promote", fresh.Name, "--dry-run", "--endpoints", cluster.Nodes[0].ClientUrl]);
            return trial.ExitCode == 0;
        });
        var promoted = await JsonAsync(cluster, "member", "promote", fresh.Name);
        Assert.Contains("n4", Names(promoted, "voters_after"));
        Assert.False(promoted.GetProperty("change_in_progress").GetBoolean());
        Assert.Equal(4, (await JsonAsync(cluster, "member", "list")).GetProperty("members").GetArrayLength());

        var moved = await JsonAsync(cluster, "leader", "move", "n4");
        Assert.Equal("n4", moved.GetProperty("leader").GetString());
        Assert.Equal("n4", (await JsonAsync(cluster, "leader", "show")).GetProperty("leader").GetString());

        var next = cluster.Add(existing: true);
        var replaced = await JsonAsync(
            cluster, "member", "replace", "n1", next.Name, "--peer-url", next.PeerUrl, "--dry-run");
        Assert.Equal(["n2", "n3", "n4", "n5"], Names(replaced, "voters_after").Order(StringComparer.Ordinal));
        var removed = await JsonAsync(cluster, "member", "remove", "n1");
        Assert.Equal(["n2", "n3", "n4"], Names(removed, "voters_after").Order(StringComparer.Ordinal));
    });

    [Fact]
    public Task A_move_without_a_target_is_not_repeated_when_its_response_is_lost() => Cluster.RunAsync(
        3, async cluster =>
        {
            var former = await cluster.LeaderAsync();
            var term = (await JsonAsync(cluster, "leader", "show")).GetProperty("term").GetInt64();
            using var link = new FrozenLink(former.ClientUrl) { DropsResponsesFrom = "POST /v1/leader" };

            using var move = await KvorumProcess.RunAsync(
                ["leader", "move", "--output=json", "--timeout=15s", $"--endpoints={link.Url},{former.ClientUrl}"]);

            Assert.True(move.ExitCode == 0, move.Errors);
            Assert.NotEqual(former.Name, CommandFixture.Parse(move.Output).GetProperty("leader").GetString());
            Assert.Equal(term + 1, CommandFixture.Parse(move.Output).GetProperty("term").GetInt64());
        }, "--election-timeout=5s");

    [Fact]
    public Task Prune_removes_nobody_unless_a_quorum_remains() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        var others = cluster.Nodes.Where(node => node != leader).ToArray();
        await JsonAsync(
            cluster, "member", "add", "idle", "--peer-url", cluster.Add(existing: true).PeerUrl, "--learner",
            "--wait", "false");
        using var all = await PruneAsync("n1", "n2", "n3", "idle");
        Assert.Equal(1, all.ExitCode);
        Assert.Contains("no member was removed", all.Errors, StringComparison.Ordinal);
        var planned = await JsonAsync(cluster, "member", "prune", "n9", leader.Name, "idle", "--dry-run");
        Assert.Equal(["idle", leader.Name], Names(planned, "would_remove"));
        Assert.Equal(["n9"], Names(planned, "skipped"));

        // The learner could go, but without the second healthy voter there would be no quorum.
        others[0].Kill();
        await Wait.UntilAsync("the leader to miss a voter", Wait.Usual, async () =>
        {
            using var trial = await KvorumProcess.RunAsync(
                ["member", "prune", others[1].Name, "--dry-run", "--endpoints", leader.ClientUrl]);
            return trial.ExitCode == 1;
        });
        using var half = await PruneAsync(others[1].Name, "idle");
        Assert.Equal(1, half.ExitCode);
        Assert.Contains($"without {others[0].Name}, so no member was removed", half.Errors, StringComparison.Ordinal);
        Assert.Equal(["idle"], Names(await JsonAsync(cluster, "member", "prune", "idle"), "removed"));

        var rest = await JsonAsync(cluster, "member", "prune", others[1].Name, others[0].Name, "idle");
        Assert.Equal([others[0].Name, others[1].Name], Names(rest, "removed"));

        Task<KvorumProcess> PruneAsync(params string[] names) =>
            KvorumProcess.RunAsync(["member", "prune", .. names, "--endpoints", leader.ClientUrl]);
    });

    [Fact]
    public Task Prune_says_where_it_stopped() => Cluster.RunAsync(1, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        foreach (var name in (string[])["first", "second"])
        {
            await JsonAsync(
                cluster, "member", "add", name, "--peer-url", cluster.Add(existing: true).PeerUrl, "--learner",
                "--wait", "false");
        }

        // Another operator removes the second member just before the command does.
        using var proxy = new CuttingProxy(new Uri(leader.ClientUrl).Port)
        {
            BeforeForwarding = piece => piece.Span.StartsWith("DELETE /v1/members/second"u8)
                ? leader.SendAsync(HttpMethod.Delete, "/v1/members/second")
                : Task.CompletedTask,
        };
        using var prune = await KvorumProcess.RunAsync(
            ["member", "prune", "first", "second", "--endpoints", $"http://127.0.0.1:{proxy.Port}"]);

        Assert.Equal(1, prune.ExitCode);
        Assert.Contains("Removed first, and stopped at second.", prune.Errors, StringComparison.Ordinal);
    });

    private static IEnumerable<string?> Names(JsonElement document, string list) =>
        document.GetProperty(list).EnumerateArray().Select(name => name.GetString());

    private static async Task<JsonElement> JsonAsync(Cluster cluster, params string[] arguments)
    {
        var endpoints = string.Join(',', cluster.Running.Select(node => node.ClientUrl));
        using var process = await KvorumProcess.RunAsync(
            [.. arguments, "--output", "json", "--endpoints", endpoints]);
        Assert.True(process.ExitCode == 0, $"{string.Join(' ', arguments)}: {process.ExitCode} {process.Errors}");
        return CommandFixture.Parse(process.Output);
    }
}
