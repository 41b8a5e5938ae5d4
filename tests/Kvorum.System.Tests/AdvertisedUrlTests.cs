using System.Text;
using System.Text.Json.Nodes;
using Kvorum.Client;

namespace Kvorum.SystemTests;

/// <summary>A caller outside the nodes' network, where some or all of the advertised URLs do not work.</summary>
[Trait("Campaign", "sample")]
[Trait("Leadership", "stable")]
public sealed class AdvertisedUrlTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_interface_keeps_all_urls_and_uses_the_one_that_works()
    {
        var closed = FreePorts.Block(3);
        using var cluster = Start((node, i) => $"http://127.0.0.1:{closed + i},{node.ClientUrl}");
        var (leader, follower) = (await ConnectedLeaderAsync(cluster), await cluster.FollowerAsync());

        using var client = new KvorumClient(follower.ClientUrl);
        Assert.All(await client.ListMembersAsync(Cancel), member => Assert.Equal(2, member.ClientUrls.Count));
        Assert.Equal(leader.ClientUrl, $"{(await GetAsync(follower, "/v1/leader"))["clientUrl"]}");
        var address = (await GetAsync(follower, "/"))["status"]?["members"]?[leader.Name];
        Assert.Equal(leader.ClientUrl, $"http://{address?[2]}:{address?[3]}");
        Assert.Equal(leader.ClientUrl, await SetAsync(follower));

        var nodes = await StatusAsync(follower, exitCode: 0);
        Assert.All(cluster.Nodes, node => Assert.Equal(node.ClientUrl, $"{nodes[node.Name]["endpoint"]}"));
        Assert.All(nodes.Values, node => Assert.Null(node["via"]));
        Assert.Contains("entries_behind", await RunAsync(follower, 0, "member list --output json"));
        await RunAsync(follower, 0, "check consistency");
    }

    [Fact]
    public async Task Behind_one_forwarded_port_only_a_node_that_fails_is_unreachable()
    {
        var closed = FreePorts.Block(3);
        using var cluster = Start((_, i) => $"http://127.0.0.1:{closed + i}");
        var (leader, forwarded) = (await ConnectedLeaderAsync(cluster), await cluster.FollowerAsync());
        Assert.Equal(forwarded.ClientUrl, await SetAsync(forwarded));

        var nodes = await StatusAsync(forwarded, exitCode: 0);
        Assert.Equal(("leader", forwarded.Name), ($"{nodes[leader.Name]["role"]}", $"{nodes[leader.Name]["via"]}"));
        Assert.Contains($"ADVICE: Running, but examined only through {forwarded.Name}",
            await RunAsync(forwarded, 1, "doctor"));
        var shell = await RunAsync(forwarded, 1, "shell", "nodes\ndump\n");
        Assert.Contains($"via {forwarded.Name}", shell);
        Assert.Contains($"but {forwarded.Name} is connected to it", shell);

        // A paused process keeps its peer connections.
        var paused = cluster.Nodes.Single(node => node != leader && node != forwarded);
        paused.Pause();
        nodes = await StatusAsync(forwarded, exitCode: 1);
        Assert.Equal([paused.Name], nodes.Keys.Where(name => $"{nodes[name]["health"]}" == "unreachable"));
    }

    [Fact]
    public async Task One_member_with_a_wrong_url_stays_unreachable()
    {
        var closed = FreePorts.Block(1);
        using var cluster = Start((node, i) => i == 2 ? $"http://127.0.0.1:{closed}" : node.ClientUrl);
        await ConnectedLeaderAsync(cluster);
        Assert.Equal("unreachable", $"{(await StatusAsync(cluster.Nodes[0], exitCode: 1))["n3"]["health"]}");
        Assert.Contains("unreachable", await RunAsync(cluster.Nodes[0], 0, "shell", "nodes\n"));
        using var both = await KvorumProcess.RunAsync(
            ["status", "--endpoints", $"{cluster.Nodes[0].ClientUrl},{cluster.Nodes[1].ClientUrl}"]);
        Assert.Equal(1, both.ExitCode);
    }

    private static Cluster Start(Func<ClusterNode, int, string> advertised)
    {
        var cluster = new Cluster(3, dataDirOf: null, []);
        foreach (var (i, node) in cluster.Nodes.Index())
        {
            node.Environment = new() { ["KVORUM_ADVERTISE_CLIENT_URLS"] = advertised(node, i) };
            node.Start();
        }

        return cluster;
    }

    /// <summary>The leader, once every node is connected to the others and can get their status.</summary>
    private static async Task<ClusterNode> ConnectedLeaderAsync(Cluster cluster)
    {
        await cluster.LeaderAsync();
        foreach (var node in cluster.Nodes)
        {
            await Wait.UntilAsync($"the connections of {node.Name}", Wait.Usual, async () =>
                (await GetAsync(node, "/v1/nodes"))["nodes"] is JsonArray { Count: 3 } nodes
                && nodes.All(report => !$"{report?["connected"]}".Contains("false")));
        }

        return await cluster.LeaderAsync();
    }

    /// <summary>Writes through the short form, following redirects. Returns the URL that served the write.</summary>
    private static async Task<string?> SetAsync(ClusterNode node)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        using var form = new FormUrlEncodedContent([new("value", "red")]);
        using var response = await http.PostAsync(new Uri($"{node.ClientUrl}/colour"), form, Cancel);
        return response.EnsureSuccessStatusCode().RequestMessage?.RequestUri?.GetLeftPart(UriPartial.Authority);
    }

    private static async Task<JsonNode> GetAsync(ClusterNode node, string path) =>
        Assert.IsType<JsonObject>(JsonNode.Parse((await node.SendAsync(HttpMethod.Get, path)).Body));

    private static async Task<Dictionary<string, JsonObject>> StatusAsync(ClusterNode node, int exitCode) =>
        Assert.IsType<JsonArray>(JsonNode.Parse(await RunAsync(node, exitCode, "status --output json")))
            .OfType<JsonObject>().ToDictionary(report => $"{report["name"]}");

    private static async Task<string> RunAsync(ClusterNode node, int exitCode, string command, string input = "")
    {
        using var process = await KvorumProcess.RunAsync(
            [.. command.Split(' '), "--endpoints", node.ClientUrl], Encoding.UTF8.GetBytes(input));
        var output = process.Output + process.Errors;
        Assert.True(process.ExitCode == exitCode, $"{command}: exit code {process.ExitCode}\n{output}");
        return output;
    }
}
