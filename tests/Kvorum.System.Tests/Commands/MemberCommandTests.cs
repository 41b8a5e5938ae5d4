using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Commands;

/// <summary>What 'member' and 'leader' tell programs, on a cluster whose members really change.</summary>
[Trait("Campaign", "sample")]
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
        await Wait.UntilAsync("the learner is in sync", Wait.Usual, async () => await fresh.StateAsync() is not null);
        var promoted = await JsonAsync(cluster, "member", "promote", fresh.Name);
        Assert.Contains("n4", Names(promoted, "voters_after"));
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
