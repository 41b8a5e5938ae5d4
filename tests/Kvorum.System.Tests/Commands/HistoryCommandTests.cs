using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.SystemTests.Commands;

[Trait("Campaign", "sample")]
public sealed class HistoryCommandTests
{
    [Fact]
    public Task The_list_goes_through_deletions_and_says_what_ended_it() => Cluster.RunAsync(1, async cluster =>
    {
        var url = (await cluster.LeaderAsync()).ClientUrl;
        await WriteThreeLivesAsync(url);

        Assert.Equal("8 6 3 2, deleted 7 5, created", await SummaryAsync(url));
        Assert.Equal("8 6 3 2, deleted 7 5, created", await SummaryAsync(url, "--limit=6"));
        Assert.Equal("6, deleted 7 5, limit", await SummaryAsync(url, "--at=7", "--limit=3"));
        Assert.Equal(
            "8, 1, [red]\\n4\n7, 0, The limit of 2 ends the list; '--at 6' continues it.",
            await RunAsync(url, 0, "--limit=2", "--output=simple"));
        Assert.Matches(@"(?s)8 +[^\n]*\d:\d\d +1 +\[red\]\\n4.*7 +[^\n]*\d:\d\d +deleted", await RunAsync(url, 0));
        Assert.Equal("The key does not exist.", await RunAsync(url, 3, "--at=1", "--output=json"));
        Assert.All(await RowsAsync(url), row => Assert.InRange(
            (DateTimeOffset?)row?["time"] ?? default, DateTimeOffset.UtcNow.AddHours(-1), DateTimeOffset.UtcNow));

        await AssertCompactionEndsTheListAsync(url);
    });

    [Fact]
    public async Task On_etcd_the_list_has_no_times()
    {
        using var etcd = await EtcdProcess.StartVersionAsync("3.5");
        await WriteThreeLivesAsync(etcd.ClientUrl);

        Assert.Equal("8 6 3 2, deleted 7 5, created", await SummaryAsync(etcd.ClientUrl));
        Assert.All(await RowsAsync(etcd.ClientUrl), row => Assert.Null(row?["time"]));
        await AssertCompactionEndsTheListAsync(etcd.ClientUrl);
    }

    /// <summary>Its progress notifications can overtake events, so they cannot end a search.</summary>
    [Fact]
    public async Task On_an_old_etcd_only_an_existing_key_leads_to_its_deletions()
    {
        using var etcd = await EtcdProcess.StartVersionAsync("3.4");
        using var client = new KvorumClient(etcd.ClientUrl);
        await WriteThreeLivesAsync(etcd.ClientUrl);

        Assert.Equal("8 6 3 2, deleted 7 5, created", await SummaryAsync(etcd.ClientUrl));
        await client.CompactAsync(4);
        Assert.Equal("8 6 3, deleted 7 5, compacted", await SummaryAsync(etcd.ClientUrl));
        Assert.Contains("give --at a revision", await RunAsync(etcd.ClientUrl, 3, "--at=7"));
    }

    [Fact]
    public Task A_refused_search_does_not_pass_for_a_complete_history() => Cluster.RunAsync(1, async cluster =>
    {
        var url = (await cluster.LeaderAsync()).ClientUrl;
        await WriteThreeLivesAsync(url);
        using var root = new KvorumClient($"Endpoints={url};User=root;Password=pw");
        await root.Auth.AddUserAsync("root", "pw");
        await root.Auth.AddUserAsync("alice", "pw");
        await root.Auth.AddRoleAsync("reader");
        await root.Auth.GrantPermissionAsync("reader", PermissionType.Read, KeyRange.Of("key"));
        await root.Auth.GrantRoleAsync("alice", "reader");
        await root.Auth.EnableAsync();
        await Wait.UntilAsync("a cluster version with quotas", Wait.Usual, async () =>
        {
            using var quota = await KvorumProcess.RunAsync(
                ["quota", "set", "user", "alice", "--watchers=0", "--user=root:pw", "--endpoints", url]);
            return quota.ExitCode == 0;
        });

        Assert.Equal("8, deleted , incomplete", await SummaryAsync(url, "--user=alice:pw"));
        Assert.Contains("deletions up to revision 7 failed", await RunAsync(url, 1, "--user=alice:pw", "--at=7"));
    });

    /// <summary>Writes the key at revisions 2, 3, 6 and 8, and deletes it at 5 and 7.</summary>
    private static async Task WriteThreeLivesAsync(string url)
    {
        using var client = new KvorumClient($"{url};Timeout=60s");
        await client.PutAsync("key", "1");
        await client.PutAsync("key", "2");
        await client.PutAsync("other", "");
        await client.DeleteAsync("key");
        await client.PutAsync("key", "3");
        await client.DeleteAsync("key");
        Assert.Equal(8, await client.PutAsync("key", "[red]\n4"));
    }

    private static async Task AssertCompactionEndsTheListAsync(string url)
    {
        using var client = new KvorumClient($"{url};Timeout=60s");
        await client.CompactAsync(4);
        Assert.Equal("8 6 3, deleted 7 5, compacted", await SummaryAsync(url));
        await client.CompactAsync(6);
        Assert.EndsWith("created at revision 6. The history before revision 6 is compacted.", await RunAsync(url, 0));
        await client.DeleteAsync("key");
        await client.CompactAsync(9);
        Assert.Equal(", deleted 9, compacted", await SummaryAsync(url));
        Assert.Contains("compacted", await RunAsync(url, 1, "--at=8"));
        await client.CompactAsync(await client.PutAsync("other", ""));
        Assert.EndsWith("The history before revision 10 is compacted.", await RunAsync(url, 3));
    }

    private static async Task<string> SummaryAsync(string url, params string[] words)
    {
        var json = JsonNode.Parse(await RunAsync(url, 0, [.. words, "--output=json"]));
        return $"{Each("versions", "mod_revision")}, deleted {Each("deletions", "revision")}, {json?["end"]}";

        string Each(string list, string field) =>
            string.Join(' ', json?[list]?.AsArray().Select(row => row?[field]) ?? []);
    }

    private static async Task<JsonNode?[]> RowsAsync(string url)
    {
        var json = JsonNode.Parse(await RunAsync(url, 0, "--output=json"));
        JsonNode?[] rows = [.. json?["versions"]?.AsArray() ?? [], .. json?["deletions"]?.AsArray() ?? []];
        Assert.Equal(6, rows.Length);
        return rows;
    }

    private static async Task<string> RunAsync(string url, int exitCode, params string[] words)
    {
        using var run = await KvorumProcess.RunAsync(["history", "key", .. words, "--timeout=60s", "--endpoints", url]);
        Assert.True(run.ExitCode == exitCode, $"Exit code {run.ExitCode}: {run.Errors}");
        return run.Output + run.Errors;
    }
}
