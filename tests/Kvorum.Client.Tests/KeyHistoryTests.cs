using System.Text.Json.Nodes;

namespace Kvorum.Client.Tests;

public sealed class KeyHistoryTests
{
    [Fact]
    public Task A_history_ends_at_the_creation_or_a_compaction() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var client = ClusterFixture.Connect(cluster);
        await client.PutAsync("key", "a");
        var former = new ReadOptions { AtRevision = await client.PutAsync("key", "b") };
        await client.DeleteAsync("key");
        Assert.Empty(await ReadAsync());
        await client.PutAsync("key", "c");
        await client.PutAsync("key", "d");
        var other = await client.PutAsync("other", "");
        await client.PutAsync("key", "e");

        Assert.Equal(["3 e", "2 d", "1 c"], await ReadAsync());
        Assert.Equal(["2 b", "1 a"], await ReadAsync(former));
        await client.CompactAsync(other);
        Assert.Equal(["3 e", "2 d"], await ReadAsync());
        await Assert.ThrowsAsync<KvorumCompactedException>(() => ReadAsync(former));
        await Assert.ThrowsAsync<KvorumRefusedException>(() => ReadAsync(new() { AtRevision = other + 100 }));

        async Task<string[]> ReadAsync(ReadOptions? options = null) =>
            await client.ReadHistoryAsync("key", options).Select(one => $"{one.Version} {one.Text}").ToArrayAsync();
    });

    [Fact]
    [Trait("Campaign", "sample")]
    public Task The_command_says_what_ended_the_list() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var client = ClusterFixture.Connect(cluster);
        var last = 0L;
        for (var version = 1; version <= 21; version++)
        {
            last = await client.PutAsync("key", $"[red]\n{version}");
        }

        Assert.Equal("20 limit", await SummaryAsync());
        Assert.Equal(
            $"{last}, 21, [red]\\n21The limit of 1 ends the list; '--at {last - 1}' continues it.",
            await RunAsync(0, "--limit", "1", "-o", "simple"));
        await client.DeleteAsync("key");
        Assert.StartsWith("The key does not exist. For a deleted key", await RunAsync(3, "-o", "json"));
        Assert.Equal("20 created", await SummaryAsync("--at", $"{last - 1}"));
        await client.CompactAsync(last - 1);
        Assert.Equal("2 compacted", await SummaryAsync("--at", $"{last}", "--limit", "2"));
        Assert.Matches($@"(?s){last} +21 +\[red\]\\n21.*are compacted", await RunAsync(0, "--at", $"{last}"));
        Assert.Contains("compacted", await RunAsync(1, "--at", $"{last - 2}"));

        async Task<string> SummaryAsync(params string[] words)
        {
            var json = JsonNode.Parse(await RunAsync(0, [.. words, "-o", "json"]));
            return $"{json?["versions"]?.AsArray().Count} {json?["end"]}";
        }

        async Task<string> RunAsync(int exitCode, params string[] words)
        {
            using var run = await KvorumProcess.RunAsync(
                ["history", "key", .. words, "--endpoints", cluster.Nodes[0].ClientUrl]);
            Assert.Equal(exitCode, run.ExitCode);
            return run.Output + run.Errors;
        }
    });
}
