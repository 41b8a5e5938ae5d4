using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;

namespace Kvorum.Server.Tests.Security;

/// <summary>etcd's runbook: update a member's peer URL, restart it, check health, take the next.</summary>
public sealed class PeerTlsMigrationTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Peers_move_to_tls_and_back_one_at_a_time()
    {
        using var certificates = new TestCertificates();
        await using var cluster = new TestCluster(3);
        await cluster.StartAllAsync();
        var servers = cluster.Servers.ToArray();
        await AssertHealthyAsync(cluster, servers, "start");
        foreach (var (node, scheme) in from scheme in "https http".Split(' ')
                                       from node in Enumerable.Range(1, 3)
                                       select (node, scheme))
        {
            var url = new Uri($"{scheme}://127.0.0.1:{cluster.PeerPort(node)}");
            var id = servers[node - 1].Node.Status.Node;
            await LabCluster.WaitAsync($"n{node} to publish its peer URL", () => servers[node - 1].IsPeerUrlPublished);
            await SendUntilDoneAsync(
                cluster, HttpMethod.Post, node, "/v3/cluster/member/update",
                $$"""{"ID":"{{id}}","peerURLs":["{{MemberUrl.WithPort(url)}}"]}""");
            await AssertHealthyAsync(cluster, servers, $"{node}-{scheme}-updated");
            Assert.All(servers, server => Assert.Equal(url, server.Context.Members.PeerUrlOf(id)));

            await servers[node - 1].StopAsync();
            servers[node - 1] = await cluster.StartAsync(cluster.Options(node) with
            {
                ListenPeerUrls = [url],
                InitialCluster = [new($"n{node}", url)],
                PeerTls = scheme == "https" ? certificates.Issue($"n{node}") : new TlsFiles(),
            });
            await AssertHealthyAsync(cluster, servers, $"{node}-{scheme}");
        }
    }

    /// <summary>All pairs are connected, and a value larger than any buffer reaches every node.</summary>
    private static async Task AssertHealthyAsync(TestCluster cluster, KvorumServer[] servers, string step)
    {
        await LabCluster.WaitAsync($"all links at {step}", () => servers.All(server =>
            server.Node.Status.Members.Count(member => member.IsConnected || member.Node == server.Node.Status.Node)
                == servers.Length));
        var value = new string('v', 300_000);
        await SendUntilDoneAsync(cluster, HttpMethod.Put, 1, $"/v1/kv/{step}", value);
        for (var node = 1; node <= servers.Length; node++)
        {
            await cluster.GetUntilAsync(node, $"/v1/kv/{step}", body => body == value);
        }
    }

    /// <summary>Leadership may change while connections are replaced.</summary>
    private static async Task SendUntilDoneAsync(
        TestCluster cluster, HttpMethod method, int node, string path, string body)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        patience.CancelAfter(Peers.TestNode.Patience);
        while (true)
        {
            using var request = new HttpRequestMessage(method, cluster.Url(node, path));
            request.Content = new StringContent(body, null, "application/json");
            using var response = await cluster.Http.SendAsync(request, patience.Token);
            if (response.IsSuccessStatusCode)
            {
                return;
            }
        }
    }
}
