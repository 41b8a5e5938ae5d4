using System.Net.WebSockets;
using System.Text;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Lab;
using Kvorum.Server.Requests;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Lab;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

public sealed class RevocationTests
{
    private const string Denied = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

    [Fact]
    public async Task A_watch_ends_with_its_permission_or_password_but_outlives_its_token()
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("READ", "kept");
        using var client = new EtcdClient(cluster.Nodes.Url(1, "/"));
        using var stream = await client.WatchAsync(("token", await cluster.LogInAsync("alice")));
        Assert.Equal(Denied, (await CreateAsync(stream, "app/", "\0")).CancelReason);
        var app = await CreateAsync(stream, "app/", "app0");
        await CreateAsync(stream, "kept");

        await cluster.RevokeAppAsync();
        await cluster.OkAsync(Root, "PUT /v1/kv/app/secret", 1);
        var end = await stream.NextAsync();
        Assert.Equal((app.WatchId, true, Denied, 0), (end.WatchId, end.Canceled, end.CancelReason, end.Events.Count));

        cluster.Time.DateShift = TimeSpan.FromHours(1);
        await cluster.LogInAsync("root"); // Removes the expired token.
        await cluster.OkAsync(Root, "PUT /v1/kv/kept", 1);
        Assert.Single((await stream.NextAsync()).Events);

        await cluster.AdminAsync("user/changepw", new { name = "alice", password = "new" });
        Assert.Equal(
            (GrpcStatusCode.Unavailable, "etcdserver: invalid auth token"),
            await EtcdClient.FailureOfAsync(stream.NextAsync()));
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public async Task Only_a_Go_stream_whose_watchers_have_all_lost_access_ends(bool isGo, bool keepsOne)
    {
        await using var cluster = await StartAsync();
        await cluster.GrantAsync("READ", "kept");
        using var client = new EtcdClient(cluster.Nodes.Url(1, "/"));
        using var stream = await client.WatchAsync(
            ("token", await cluster.LogInAsync("alice")), (ClientVersions.Header, isGo ? "3.5" : ""));
        await CreateAsync(stream, "app/a");
        await CreateAsync(stream, "app/b");
        await CreateAsync(stream, keepsOne ? "kept" : "app/c");

        await cluster.RevokeAppAsync();

        if (isGo && !keepsOne)
        {
            Assert.Equal(
                (GrpcStatusCode.Unavailable, "etcdserver: permission denied"),
                await EtcdClient.FailureOfAsync(stream.NextAsync()));
            return;
        }

        for (var id = 0; id < (keepsOne ? 2 : 3); id++)
        {
            var end = await stream.NextAsync();
            Assert.Equal((id, true, Denied), (end.WatchId, end.Canceled, end.CancelReason));
        }

        Assert.False((await CreateAsync(stream, "kept")).Canceled);
    }

    [Fact]
    public async Task Enabling_ends_anonymous_watches_and_logout_ends_a_websocket_watch()
    {
        await using var cluster = await StartAsync(enables: false);
        using var client = new EtcdClient(cluster.Nodes.Url(1, "/"));
        using var stream = await client.WatchAsync();
        Assert.False((await CreateAsync(stream, "a")).Canceled);
        await cluster.AdminAsync("enable", new { });
        Assert.Equal(
            (GrpcStatusCode.Unavailable, "etcdserver: user name is empty"),
            await EtcdClient.FailureOfAsync(stream.NextAsync()));

        var token = await cluster.LogInAsync("root");
        using var socket = new ClientWebSocket();
        socket.Options.AddSubProtocol("Bearer");
        socket.Options.AddSubProtocol(token);
        await socket.ConnectAsync(new Uri($"ws://127.0.0.1:{cluster.Nodes.ClientPort(1)}/v3/watch"), Cancel);
        await socket.SendAsync(
            """{"create_request":{"key":"YQ=="}}"""u8.ToArray(), WebSocketMessageType.Text, true, Cancel);
        Assert.DoesNotContain("cancel", await ReceiveAsync(), StringComparison.Ordinal);
        await cluster.OkAsync(token, "POST /v1/auth/logout");
        Assert.Contains("invalid auth token", await ReceiveAsync(), StringComparison.Ordinal);

        async Task<string> ReceiveAsync()
        {
            var buffer = new byte[4096];
            var read = await socket.ReceiveAsync(buffer, Cancel).WaitAsync(Peers.TestNode.Patience, Cancel);
            return Encoding.UTF8.GetString(buffer, 0, read.Count);
        }
    }

    [Fact]
    public async Task An_open_stream_is_checked_again_at_its_next_operation()
    {
        await using var cluster = await StartAsync(enables: false);
        using var client = new EtcdClient(cluster.Nodes.Url(1, "/"));
        using var renewals = await client.KeepAliveAsync();
        await renewals.WriteAsync(new Protocol.Etcd.LeaseKeepAliveRequest { ID = 1 });
        await renewals.NextAsync();

        await cluster.AdminAsync("enable", new { });
        await renewals.WriteAsync(new Protocol.Etcd.LeaseKeepAliveRequest { ID = 1 });

        Assert.Equal("etcdserver: user name is empty", (await EtcdClient.FailureOfAsync(renewals.NextAsync())).Item2);
    }

    [Fact]
    public async Task A_lock_waiter_that_loses_its_permission_leaves_the_queue()
    {
        await using var cluster = await StartAsync();
        var request = new { name = Base64("app/lock") };
        await cluster.OkAsync(Root, "POST /v3/lock/lock", request);
        var waiting = cluster.StatusAsync(Alice, "POST /v3/lock/lock", request);
        await LabCluster.WaitAsync("the waiter", () => cluster.Nodes.Servers[0].Node.Status.KeyCount == 2);

        await cluster.RevokeAppAsync();

        Assert.Equal(403, await waiting);
        Assert.Equal("1", $"{(await cluster.OkAsync(Root, "GET /v1/kv"))?["count"]}");
    }

    [Fact]
    public async Task A_lagging_follower_admits_no_anonymous_caller_and_accepts_a_new_token()
    {
        await using var cluster = await StartAsync(
            3, options =>
                options.With(new LabOptions()) with { ElectionTimeout = TimeSpan.FromSeconds(3) }, enables: false);
        var leader = cluster.Nodes.Servers.FindIndex(one => one.Node.Status.Leader == one.Node.Status.Node) + 1;
        var node = (leader % 3) + 1;
        Task DelayAsync(int amount) => cluster.OkAsync(
            Root, "POST /lab/faults",
            new { kind = "delay", from = new[] { $"n{leader}" }, to = new[] { $"n{node}" }, amount });
        await DelayAsync(300);
        await cluster.OkAsync(null, "POST /v3/auth/enable", new { }, leader);

        var statuses = await Task.WhenAll(
            cluster.StatusAsync(null, "PUT /v1/kv/a", 1, node), cluster.StatusAsync(null, "GET /v1/kv/a", null, node),
            cluster.StatusAsync(null, "POST /v1/leader", new { }, node),
            cluster.StatusAsync(Alice, "PUT /v1/kv/app/a", 1, node));

        Assert.Equal([401, 401, 401, 204], statuses);

        await DelayAsync(1_100);
        var login = await cluster.OkAsync(
            null, "POST /v1/auth/login", new { name = "alice", password = PasswordOf("alice") }, leader);
        await cluster.OkAsync($"{login?["token"]}", "GET /", null, node);
    }

    private static async Task<WatchResponse> CreateAsync(GrpcStream<WatchResponse> stream, string key, string end = "")
    {
        await stream.WriteAsync(new WatchRequest
        {
            CreateRequest = new() { Key = EtcdClient.Bytes(key), RangeEnd = EtcdClient.Bytes(end) },
        });
        return await stream.NextAsync();
    }
}
