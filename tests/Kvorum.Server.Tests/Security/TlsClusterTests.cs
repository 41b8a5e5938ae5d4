using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Kvorum.Protocol.Etcd;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Security;

/// <summary>Three nodes that speak nothing but TLS, and demand a certificate of everybody.</summary>
public sealed class TlsClusterTests : IAsyncLifetime
{
    private readonly TestCertificates _ours = new();
    private readonly TestCluster _cluster;

    public TlsClusterTests() => _cluster = new TestCluster(nodes: 3, _ours);

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartAllAsync();
        for (var node = 1; node <= 3; node++)
        {
            await _cluster.GetUntilAsync(node, "/readyz", 200);
        }
    }

    [Fact]
    public async Task Http_2_and_http_1_1_are_negotiated_on_one_port()
    {
        foreach (var protocol in new[] { SslApplicationProtocol.Http2, SslApplicationProtocol.Http11 })
        {
            using var tcp = new TcpClient("127.0.0.1", _cluster.ClientPort(1));
            await using var tls = new SslStream(tcp.GetStream());
            var options = TlsClient.Open(_ours.Issue("client"));
            options.TargetHost = "localhost";
            options.ApplicationProtocols = [protocol];
            await tls.AuthenticateAsClientAsync(options, TestContext.Current.CancellationToken);
            Assert.Equal(protocol, tls.NegotiatedApplicationProtocol);
        }
    }

    [Fact]
    public async Task Every_interface_works_over_tls_and_through_every_node()
    {
        using var client = new EtcdClient(_cluster.Url(1, "/"), TlsClient.Open(_ours.Issue("client")));
        using var watch = await client.WatchAsync();
        var wish = new WatchCreateRequest { Key = EtcdClient.Bytes("a") };
        await watch.WriteAsync(new WatchRequest { CreateRequest = wish });
        Assert.True((await watch.NextAsync()).Created);

        await client.PutAsync("a", new string('x', 1_000_000));

        Assert.Equal(1_000_000, Assert.Single((await watch.NextAsync()).Events).Kv.Value.Length);
        for (var node = 1; node <= 3; node++)
        {
            Assert.Equal(1_000_000, (await _cluster.GetAsync(node, "/v1/kv/a")).Body.Length);
            Assert.Contains("etcdserver", (await _cluster.GetAsync(node, "/version")).Body, StringComparison.Ordinal);
            Assert.Contains("kvorum_", (await _cluster.GetAsync(node, "/metrics")).Body, StringComparison.Ordinal);
            using var question = new StringContent("{\"key\":\"YQ==\",\"keys_only\":true}", Encoding.UTF8);
            using var answer = await _cluster.Http.PostAsync(
                _cluster.Url(node, "/v3/kv/range"), question, TestContext.Current.CancellationToken);
            Assert.Contains(
                "\"count\":\"1\"", await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken),
                StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Members_are_told_with_https_urls()
    {
        using var client = new EtcdClient(_cluster.Url(2, "/"), TlsClient.Open(_ours.Issue("client")));
        var list = await client.Grpc.UnaryAsync(
            "/etcdserverpb.Cluster/MemberList", new MemberListRequest(), MemberListResponse.Parser);
        Assert.Equal(3, list.Members.Count);
        Assert.All(list.Members, member =>
        {
            Assert.StartsWith("https://127.0.0.1:", Assert.Single(member.ClientURLs), StringComparison.Ordinal);
            Assert.StartsWith("https://127.0.0.1:", Assert.Single(member.PeerURLs), StringComparison.Ordinal);
        });
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Etcdctl_works_with_its_own_authority_and_certificate()
    {
        EtcdCtl.Require();
        var files = _ours.Issue("client");
        var endpoints = string.Join(',', Enumerable.Range(1, 3).Select(node => _cluster.Url(node, "")));
        string[] flags = ["--cacert", _ours.RootPath, "--cert", files.CertificatePath!, "--key", files.KeyPath!];
        Assert.Equal((0, "OK\n"), await EtcdCtl.TryRunAsync(endpoints, "", [.. flags, "put", "a", "b"]));
        Assert.Equal((0, "a\nb\n"), await EtcdCtl.TryRunAsync(endpoints, "", [.. flags, "get", "a"]));
        var (exit, members) = await EtcdCtl.TryRunAsync(endpoints, "", [.. flags, "member", "list"]);
        Assert.Equal(0, exit);
        Assert.Contains("https://127.0.0.1:", members, StringComparison.Ordinal);
        (exit, _) = await EtcdCtl.TryRunAsync(endpoints, "", [.. flags, "endpoint", "status", "--cluster"]);
        Assert.Equal(0, exit);

        // Without a certificate of its own it is not let in.
        (exit, _) = await EtcdCtl.TryRunAsync(
            endpoints, "", "--cacert", _ours.RootPath, "--dial-timeout=1s", "--command-timeout=2s", "get", "a");
        Assert.NotEqual(0, exit);
        await _cluster.Logs.WaitForAsync("it presented no certificate, and --trusted-ca-file requires one");
    }

    [Fact]
    public async Task A_node_that_was_away_is_found_again_and_catches_up()
    {
        await _cluster.Servers[2].StopAsync();
        await _cluster.GetUntilAsync(1, "/readyz", 200); // It may have been the leader.
        using var client = new EtcdClient(_cluster.Url(1, "/"), TlsClient.Open(_ours.Issue("client")));
        await client.PutAsync("while", "away");

        await _cluster.StartAsync(_cluster.Options(3));

        Assert.Equal("away", await _cluster.GetUntilAsync(3, "/v1/kv/while", 200));
    }

    [Fact]
    public async Task A_foreign_peer_is_refused_with_a_word_in_the_log()
    {
        using var foreign = new TestCertificates("Foreign CA");
        using var tcp = new TcpClient("127.0.0.1", _cluster.PeerPort(1));
        var files = foreign.Issue("spy") with { TrustedCaPath = _ours.RootPath };
        await using var tls = new SslStream(tcp.GetStream());
        var options = TlsClient.Open(files);
        options.TargetHost = "127.0.0.1";
        await Assert.ThrowsAnyAsync<IOException>(async () =>
        {
            await tls.AuthenticateAsClientAsync(options, TestContext.Current.CancellationToken);
            await tls.WriteAsync(RawPeer.Speaker(2, 1), TestContext.Current.CancellationToken);
            var reading = tls.ReadExactlyAsync(new byte[1], TestContext.Current.CancellationToken).AsTask();
            await reading.WaitAsync(TestNode.Patience, TestContext.Current.CancellationToken);
        });

        var message = await _cluster.Logs.WaitForAsync("Refused a peer at 127.0.0.1:");
        Assert.Contains("(CN=spy) was issued by CN=Foreign CA", message, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _ours.Dispose();
    }
}
