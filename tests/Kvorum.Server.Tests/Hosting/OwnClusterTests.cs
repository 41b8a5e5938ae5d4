using System.Net;
using System.Net.Sockets;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>A node whose settings or DNS lead to another cluster stays out of it.</summary>
public sealed class OwnClusterTests
{
    [Theory]
    [InlineData("", "", true)]
    [InlineData("prod", "", true)]
    [InlineData("", "prod", true)]
    [InlineData("prod", "prod", true)]
    [InlineData("prod", "test", false)]
    public async Task Nodes_with_equal_ids_connect_unless_their_scopes_differ(string one, string other, bool connect)
    {
        await using var cluster = new TestCluster(2);
        await cluster.StartAsync(cluster.Options(1) with { ClusterScope = one });
        var second = await cluster.StartAsync(cluster.Options(2) with { ClusterScope = other });
        if (!connect)
        {
            await cluster.Logs.WaitForAsync("expected --cluster-scope prod, found test");
            await cluster.Logs.WaitForAsync("expected --cluster-scope test, found prod");
            Assert.Null(second.Node.Status.Leader);
            var first = cluster.Servers[0].PeerUrls[0];
            Assert.Null(await PeerHttp.IdentifyAsync(first, LiveCredentials.None, other, Cancel));

            await second.DisposeAsync();
            await cluster.StartAsync(cluster.Options(2) with { ClusterScope = one }); // The scope is not stored.
        }

        await cluster.GetUntilAsync(2, "/readyz", 200);
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("name")]
    [InlineData("host")]
    [InlineData("token")]
    [InlineData("scope")]
    public async Task A_node_joins_automatically_only_where_its_settings_match(string difference)
    {
        await using var cluster = new TestCluster(2);
        var first = cluster.Options(1) with { JoinsAutomatically = true, ClusterScope = "prod" };
        var listed = first.InitialCluster[0];
        var founder = await cluster.StartAsync(first with { InitialCluster = [listed] });
        await cluster.SettledAsync();
        var options = cluster.Options(2) with { JoinsAutomatically = true, ClusterScope = "prod" };
        var own = options.InitialCluster[1];
        var alias = new Uri($"http://localhost:{listed.PeerUrl.Port}");

        var second = await cluster.StartAsync(difference switch
        {
            "name" => options with { InitialCluster = [new("test-1", listed.PeerUrl), own] },
            "host" => options with { InitialCluster = [new("n1", alias), own] },
            "token" => options with { InitialClusterToken = "test" },
            "scope" => options with { ClusterScope = "test" },
            _ => options,
        });

        var joins = difference == "nothing";
        Assert.Equal(joins, second.Node.Status.ClusterId == founder.Node.Status.ClusterId);
        Assert.Equal(joins ? 2 : 1, founder.Node.Status.Members.Count);
    }

    [Fact]
    public async Task The_password_is_not_sent_if_the_address_changes_hands_after_the_check()
    {
        await using var cluster = new TestCluster(2);
        var options = cluster.Options(2) with { JoinsAutomatically = true, Auth = new() { JoinPassword = "secret" } };
        var url = options.InitialCluster[0].PeerUrl;
        var node = ServerIdentity.NodeId(options.InitialClusterToken, "n1");
        var members = ServerJson.ToBytes(new MembersReport(
            "7", "n1", "n1", 1, 2, 0,
            [new("n1", $"{node:x16}", "voter", true, MemberUrl.Stored(url), [], true, true, null, null)]));
        using var address = new TcpListener(IPAddress.Loopback, url.Port);
        address.Start();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        var starting = KvorumServer.StartAsync(options, cluster.Logs, stop.Token);

        Assert.DoesNotContain("Authorization", await RespondAsync(clusterId: 7), StringComparison.Ordinal);
        Assert.Equal("", await RespondAsync(clusterId: 8));
        Assert.Contains("Authorization: Basic", await RespondAsync(clusterId: 7), StringComparison.Ordinal);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting);

        // Responds as release 0.9 does, without a scope line, and returns the head of the HTTP request.
        async Task<string> RespondAsync(ulong clusterId)
        {
            using var caller = await address.AcceptTcpClientAsync(Cancel);
            var stream = caller.GetStream();
            await stream.ReadExactlyAsync(PeerWire.EncodeSpeaker(default, PeerHttp.Request), Cancel);
            var speaker = PeerWire.EncodeSpeaker(new PeerHello(clusterId, node, 0, 1, 0), "");
            await stream.WriteAsync(PeerWire.EncodeResponse(PeerVerdict.Http, speaker), Cancel);
            using var reader = new StreamReader(stream);
            var head = "";
            while (await reader.ReadLineAsync(Cancel) is [_, ..] line)
            {
                head += line;
            }

            if (head.StartsWith("GET", StringComparison.Ordinal))
            {
                var status = Encoding.ASCII.GetBytes($"HTTP/1.1 200 OK\r\nContent-Length: {members.Length}\r\n\r\n");
                await stream.WriteAsync((byte[])[.. status, .. members], Cancel);
            }

            return head;
        }
    }

    [Theory]
    [InlineData("ours", null, "member", true)] // Release 0.9 announces no token.
    [InlineData("ours", null, "removed", true)]
    [InlineData("theirs", null, "member", false)]
    [InlineData("ours", "theirs", "member", true)] // The member's settings have lost the token.
    [InlineData("theirs", "ours", "member", true)] // The token was changed on every node.
    [InlineData("theirs", "theirs", "removed", false)]
    public void A_token_shows_in_the_handshake_or_in_a_founders_id(
        string founding, string? announced, string founder, bool isOwn)
    {
        var listed = new ClusterMember("n1", new("http://n1.test:2380"));
        var options = ServerOptions.Defaults with { InitialCluster = [listed], InitialClusterToken = "ours" };
        var founderId = ServerIdentity.NodeId(founding, "n1");
        var node = founder == "member" ? founderId : 5;
        var speaker = new ReceivedHello(new(7, node, 0, 1, 0), "", null, PeerVerdict.Welcome, IsPeer: true)
        {
            Scope = announced is null ? ScopeLine.None : ScopeLine.Of(options with { InitialClusterToken = announced }),
        };
        var response = new ClusterResponse(
            listed, speaker, new("n2", 0, 7, null, [new("n1", node, listed.PeerUrl)]),
            founder == "removed" ? [$"{founderId:x16}"] : []);

        Assert.Equal(isOwn, AutoJoinRule.WhyForeign(options, ownCluster: 8, response) is null);
    }
}
