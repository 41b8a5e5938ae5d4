using System.Net.WebSockets;
using System.Text;
using Kvorum.Kv;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Etcd;
using static Kvorum.Server.Tests.Tenants.TenantClient;
using static Kvorum.Server.Tests.Tenants.TenantCluster;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Tenants;

/// <summary>The quotas that each node enforces by itself: watchers and the request rate.</summary>
public sealed class NodeQuotaTests
{
    private const string NoRate = "user 'alice' sends 0 of 0 requests per second";
    private const string WatchJson = """{"create_request":{"key":"YXBwL3c="}}""";

    public static TheoryData<Proof> Proofs => [.. Enum.GetValues<Proof>()];

    private static CancellationToken Cancel => SecuredCluster.Cancel;

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_watcher_beyond_the_quota_is_cancelled_and_the_others_go_on(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        await cluster.SetAsync(new UserQuota("") { WatchersMax = 2 });
        var (alice, root) = (await cluster.ConnectAsync("alice"), await cluster.ConnectAsync("root"));
        var again = await cluster.ConnectAsync("alice");
        var (first, second) = (await alice.WatchAsync(), await again.WatchAsync());
        Assert.Equal(
            "kvorum: quota exceeded: user 'alice' holds 2 of 2 watchers on this node",
            (await CreateAsync(first)).CancelReason);
        await (await cluster.ConnectAsync("bob")).WatchAsync();
        await Task.WhenAll(root.WatchAsync(), root.WatchAsync(), root.WatchAsync());

        await cluster.SetAsync(new UserQuota("alice") { WatchersMax = 1 });
        await root.PutAsync("app/w");
        Assert.Single((await first.NextAsync()).Events);
        Assert.Single((await second.NextAsync()).Events);

        await first.WriteAsync(new V3.WatchRequest { CancelRequest = new() });
        Assert.True((await first.NextAsync()).Canceled);
        Assert.Contains("1 of 1", (await CreateAsync(first)).CancelReason);
        again.Dispose();
        await UntilAsync(() => cluster.LoadOf("alice").Watchers == 0);
        Assert.False((await CreateAsync(first)).Canceled);
    }

    [Fact]
    public async Task A_deleted_users_watchers_end_and_do_not_count_for_a_new_user_of_that_name()
    {
        await using var cluster = await StartAsync(Proof.Certificate);
        await cluster.SetAsync(new UserQuota("alice") { WatchersMax = 1 });
        var stream = await (await cluster.ConnectAsync("alice")).WatchAsync();
        var former = cluster.TenantOf("alice");
        await cluster.Secured.AdminAsync("user/delete", new { name = "alice" });
        Assert.True((await stream.NextAsync()).Canceled);
        Assert.Equal((Rank.Anonymous, 0), (former.Rank, former.Watchers));
        Assert.DoesNotContain(cluster.Gate.Tenants.Load(), row => row.User == "alice");

        await cluster.Secured.AddUserAsync("alice", "app");
        Assert.False((await CreateAsync(stream)).Canceled);
        Assert.Contains("1 of 1", (await CreateAsync(stream)).CancelReason);
        Assert.Equal((1, 0, 0L), (cluster.LoadOf("alice").Streams, former.Streams, former.Bytes));
    }

    [Fact]
    public async Task The_gateway_and_web_sockets_count_watchers_too()
    {
        await using var cluster = await StartAsync();
        await cluster.SetAsync(new UserQuota("alice") { WatchersMax = 1 });
        using var open = await cluster.Secured.SendAsync(
            SecuredCluster.Alice, "POST /v3/watch", new { create_request = new { key = "YXBwL3c=" } });
        Assert.Contains("1 of 1 watchers", await AskSocketAsync(cluster, "/v3/watch", WatchJson));
    }

    [Fact]
    public async Task An_observer_of_an_election_counts_as_a_watcher()
    {
        await using var cluster = await StartAsync();
        await cluster.SetAsync(new UserQuota("alice") { WatchersMax = 1 });
        await (await cluster.ConnectAsync("root")).PutAsync("app/e/1");
        var election = new { name = SecuredCluster.Base64("app/e") };
        using var open = await cluster.Secured.SendAsync(SecuredCluster.Alice, "POST /v3/election/observe", election);
        Assert.Equal((200, 1), ((int)open.StatusCode, cluster.LoadOf("alice").Watchers));

        var (status, text) =
            await cluster.Secured.AskAsync(SecuredCluster.Alice, "POST /v3/election/observe", election);
        Assert.Equal(429, status);
        Assert.Contains("1 of 1 watchers", text);
        open.Dispose();
        await UntilAsync(() => cluster.LoadOf("alice").Watchers == 0);
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task The_rate_refuses_calls_and_watchers_but_no_renewal_or_login(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var alice = await cluster.ConnectAsync("alice");
        var lease = await alice.Etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Lease/LeaseGrant", new V3.LeaseGrantRequest { TTL = 600 }, V3.LeaseGrantResponse.Parser,
            alice.Metadata);
        await cluster.SetAsync(new UserQuota("") { RequestsPerSecondMax = 0 });

        var (code, detail) = await EtcdClient.FailureOfAsync(alice.PutAsync("app/a"));
        Assert.Equal(GrpcStatusCode.ResourceExhausted, code);
        Assert.Equal($"kvorum: quota exceeded: {NoRate} to this node; etcdserver: too many requests", detail);
        Assert.Contains(NoRate, (await CreateAsync(await alice.OpenAsync())).CancelReason);
        Assert.Empty((await (await cluster.ConnectAsync("root")).GetAsync("app/a")).Kvs);

        using var renewals = await alice.Etcd.Grpc.OpenAsync(
            "/etcdserverpb.Lease/LeaseKeepAlive", V3.LeaseKeepAliveResponse.Parser, alice.Metadata);
        await renewals.WriteAsync(new V3.LeaseKeepAliveRequest { ID = lease.ID });
        Assert.Equal(600, (await renewals.NextAsync()).TTL);
        await cluster.Secured.OkAsync(SecuredCluster.Alice, "POST /v3/lease/keepalive", new { lease.ID });
        Assert.NotEmpty(await cluster.Secured.LogInAsync("alice"));
        Assert.NotEmpty(await cluster.Secured.LogInAsync("alice", "/v1/auth/login"));

        await cluster.SetAsync(new UserQuota(""));
        await alice.PutAsync("app/a");
    }

    [Fact]
    public async Task The_rate_applies_to_every_http_front_end()
    {
        await using var cluster = await StartAsync();
        await cluster.SetAsync(new UserQuota("alice") { RequestsPerSecondMax = 0 });
        string[] lines = ["GET /v1/kv/app/a", "PUT /v1/kv/app/a", "GET /keys/app%2Fa", "GET /a", "POST /v3/kv/range"];
        foreach (var line in lines)
        {
            using var response = await cluster.Secured.SendAsync(SecuredCluster.Alice, line);
            Assert.Equal((line, 429), (line, (int)response.StatusCode));
            Assert.NotNull(response.Headers.RetryAfter);
            Assert.Contains("0 of 0 requests per second", await response.Content.ReadAsStringAsync(Cancel));
        }

        Assert.Contains("0 of 0 requests", await AskSocketAsync(cluster, "/v3/kv/range", """{"key":"YXBwL3c="}"""));
        Assert.Equal(lines.Length + 1, cluster.LoadOf("alice").Refused);
        Assert.Equal(404, await cluster.Secured.StatusAsync(SecuredCluster.Basic("bob"), "GET /v1/kv/app/a"));
    }

    [Fact]
    public async Task A_client_that_creates_its_watchers_faster_than_its_rate_loses_none()
    {
        await using var cluster = await StartAsync();
        await cluster.SetAsync(new UserQuota("alice") { RequestsPerSecondMax = 50 });
        var stream = await (await cluster.ConnectAsync("alice")).OpenAsync();
        for (var i = 0; i < 70; i++)
        {
            Assert.False((await CreateAsync(stream)).Canceled);
        }
    }

    [Fact]
    public async Task Streams_that_reconnect_together_above_the_rate_lose_no_watcher()
    {
        await using var cluster = await StartAsync();
        await cluster.SetAsync(new UserQuota("alice") { RequestsPerSecondMax = 10 });
        var alice = await cluster.ConnectAsync("alice");
        List<GrpcStream<V3.WatchResponse>> streams = [];
        while (streams.Count < 32)
        {
            streams.Add(await alice.OpenAsync());
        }

        var responses = await Task.WhenAll(streams.Select(stream => CreateAsync(stream)));

        Assert.All(responses, response => Assert.Equal("", response.CancelReason));
        Assert.Equal(0, cluster.LoadOf("alice").Refused);
    }

    [Fact]
    public async Task Only_root_is_told_whom_a_full_quota_has_refused()
    {
        await using var cluster = await StartAsync();
        await cluster.SetAsync(new PrefixQuota("app/"u8.ToArray()) { BytesMax = 10 });
        var alice = await cluster.ConnectAsync("alice");

        Assert.Contains("prefix 'app/'", (await EtcdClient.FailureOfAsync(alice.PutAsync("app/a", 200_000))).Detail);
        Assert.Equal(507, await cluster.Secured.StatusAsync(SecuredCluster.Alice, "PUT /v1/kv/app/a", "0123456789"));

        var health = (await cluster.Secured.OkAsync(SecuredCluster.Root, "GET /"))?["status"]?["health"];
        Assert.Equal(
            "User 'alice' was refused 2 times (resource 'quota'): "
            + "prefix 'app/' holds 0 of 10 bytes, and the write does not fit.",
            (string?)Assert.Single(health?["shortages"]?.AsArray() ?? []));
        Assert.DoesNotContain("shortages", (await cluster.Secured.AskAsync(SecuredCluster.Basic("bob"), "GET /")).Text);
        Assert.Contains(
            "\nkvorum_load_refusals_total{resource=\"quota\"} 2\n",
            (await cluster.Secured.AskAsync(null, "GET /metrics")).Text);
    }

    private static async Task<string> AskSocketAsync(TenantCluster cluster, string path, string message)
    {
        using var socket = new ClientWebSocket();
        socket.Options.SetRequestHeader("Authorization", SecuredCluster.Alice);
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{cluster.Secured.Nodes.ClientPort(1)}{path}"), Cancel);
        await socket.SendAsync(Encoding.UTF8.GetBytes(message), WebSocketMessageType.Text, true, Cancel);
        var response = new byte[1024];
        return Encoding.UTF8.GetString(response, 0, (await socket.ReceiveAsync(response, Cancel)).Count);
    }
}
