using Kvorum.Node;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>Members that restart with their data at other URLs, and URLs with a default port.</summary>
public sealed class MovedMemberTests
{
    /// <summary>With half of the voters moved, the others cannot commit the new URLs on their own.</summary>
    [Theory]
    [InlineData(3, 1)]
    [InlineData(2, 1)]
    [InlineData(3, 2)]
    public async Task Members_that_know_only_their_own_new_urls_are_reached(int voters, int moving)
    {
        await using var cluster = new TestCluster(voters);
        await using var elsewhere = new TestCluster(voters);
        var leaderFirst = await StartAndStopAsync(cluster, moving);
        foreach (var node in leaderFirst)
        {
            await cluster.StartAsync(Moved(cluster, elsewhere, node));
        }

        await AssertMovedAsync(elsewhere, leaderFirst);
    }

    [Fact]
    public async Task A_moved_member_finds_a_leader_that_has_moved_too()
    {
        await using var cluster = new TestCluster(3);
        await using var elsewhere = new TestCluster(3);
        var nodes = await StartAndStopAsync(cluster, 2);
        var first = (await cluster.StartAsync(Moved(cluster, elsewhere, nodes[0]))).Node;
        await AssertMovedAsync(elsewhere, [nodes[0]]);
        await DialledAsync(cluster, nodes[0]);
        await cluster.LeadAsync(first);

        await cluster.StartAsync(Moved(cluster, elsewhere, nodes[1]));

        await AssertMovedAsync(elsewhere, nodes);
    }

    [Fact]
    public async Task Members_swap_their_addresses()
    {
        await using var cluster = new TestCluster(3);
        var nodes = await StartAndStopAsync(cluster, 2);
        foreach (var (node, place) in nodes.Zip(Enumerable.Reverse(nodes)))
        {
            var there = cluster.Options(place);
            await cluster.StartAsync(there with
            {
                Name = $"n{node}",
                DataPath = cluster.Options(node).DataPath,
                InitialCluster = [new($"n{node}", there.ListenPeerUrls[0])],
            });
        }

        await Wait.UntilAsync("both new URLs", TestNode.Patience, () => nodes.Zip(Enumerable.Reverse(nodes)).All(
            move => cluster.Servers[^1].Node.Status.Members.Any(member => member.Address is { } address
                && address.Name == $"n{move.First}"
                && address.PeerUrl == $"http://127.0.0.1:{cluster.PeerPort(move.Second)}")));
    }

    [Fact]
    public async Task A_whole_cluster_moves_with_a_new_initial_cluster()
    {
        await using var cluster = new TestCluster(3);
        await using var elsewhere = new TestCluster(3);
        var nodes = await StartAndStopAsync(cluster, 3);
        foreach (var node in nodes)
        {
            await cluster.StartAsync(elsewhere.Options(node) with { DataPath = cluster.Options(node).DataPath });
        }

        await AssertMovedAsync(elsewhere, nodes);
    }

    [Fact]
    public async Task A_learner_that_moves_is_reached()
    {
        await using var cluster = new TestCluster(2);
        await using var elsewhere = new TestCluster(2);
        await cluster.StartAsync(Moved(cluster, cluster, 1));
        await cluster.GetUntilAsync(1, "/readyz", 200);
        await PostAsync(cluster, "/v1/members", 201,
            $$"""{"name":"n2","peerUrl":"http://127.0.0.1:{{cluster.PeerPort(2)}}","learner":true}""");
        var learner = await cluster.StartAsync(cluster.Options(2) with { IsExistingCluster = true });
        await cluster.GetUntilAsync(2, "/readyz", 200);
        await learner.StopAsync();

        await cluster.StartAsync(Moved(cluster, elsewhere, 2));
        await AssertMovedAsync(elsewhere, [2]);
    }

    /// <summary>The node's own member is changed, so that nothing is dialled at these ports.</summary>
    [Theory]
    [InlineData("http://127.0.0.1:80", "http://127.0.0.1")]
    [InlineData("https://[::1]:443", "https://[::1]")]
    public async Task A_default_port_is_accepted_and_listed_but_must_be_written(string url, string withoutPort)
    {
        await using var cluster = new TestCluster(1);
        var server = await cluster.StartAsync(cluster.Options(1) with { InitialCluster = [new("n1", new Uri(url))] });
        Assert.Contains($"\"{url}\"", await cluster.GetUntilAsync(1, "/v1/members", 200), StringComparison.Ordinal);
        Task<string> UpdateAsync(string to, int status) => PostAsync(cluster, "/v3/cluster/member/update", status,
            $$"""{"ID":"{{server.Node.Status.Node}}","peerURLs":["{{to}}"]}""");
        Assert.Contains($"\"{url}\"", await UpdateAsync(url, 200), StringComparison.Ordinal);
        await UpdateAsync(withoutPort, 400);
    }

    private static ServerOptions Moved(TestCluster from, TestCluster to, int node) => to.Options(node) with
    {
        DataPath = from.Options(node).DataPath,
        InitialCluster = [new($"n{node}", to.Options(node).ListenPeerUrls[0])],
    };

    /// <summary>Starts the cluster, then stops some of its nodes, the leader among them.</summary>
    private static async Task<int[]> StartAndStopAsync(TestCluster cluster, int count)
    {
        await cluster.StartAllAsync();
        var nodes = Enumerable.Range(1, cluster.Servers.Count).ToArray();
        await Task.WhenAll(nodes.Select(node => cluster.GetUntilAsync(node, "/readyz", 200)));
        nodes = [.. nodes.OrderBy(node => cluster.Servers[node - 1].Node.Status.Role != NodeRole.Leader).Take(count)];
        foreach (var node in Enumerable.Reverse(nodes))
        {
            await cluster.Servers[node - 1].StopAsync();
        }

        return nodes;
    }

    /// <summary>
    /// Waits until a dialled connection has replaced a reverse one to the node. That loses the frames in flight, such
    /// as those of a leadership transfer.
    /// </summary>
    private static Task DialledAsync(TestCluster cluster, int node) => Wait.UntilAsync(
        $"a dialled connection to n{node}", Wait.Usual,
        () => cluster.Logs.Messages.Reverse()
            .TakeWhile(line => !line.Contains($"Sending to peer n{node} ", StringComparison.Ordinal))
            .Any(line => line.Contains($"Peer n{node} is connected", StringComparison.Ordinal)));

    private static Task<string[]> AssertMovedAsync(TestCluster to, int[] nodes) => Task.WhenAll(nodes.Select(asked =>
        to.GetUntilAsync(asked, "/v1/members", members => nodes
            .SelectMany(node => new[] { to.PeerPort(node), to.ClientPort(node) })
            .All(port => members.Contains($":{port}\"", StringComparison.Ordinal)))));

    private static async Task<string> PostAsync(TestCluster cluster, string path, int status, string json)
    {
        var cancel = TestContext.Current.CancellationToken;
        using var body = new StringContent(json, null, "application/json");
        using var response = await cluster.Http.PostAsync(cluster.Url(1, path), body, cancel);
        Assert.Equal(status, (int)response.StatusCode);
        return await response.Content.ReadAsStringAsync(cancel);
    }
}
