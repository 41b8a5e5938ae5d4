using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Health;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

/// <summary>A node that does not know the current rules serves no data.</summary>
public sealed class UnknownRulesTests
{
    private static readonly object LocalRange = new { key = Base64("secret"), serializable = true };

    private static readonly (string Line, object? Body)[] Reads =
    [
        ("GET /v1/kv/secret?consistency=local", null), ("GET /v1/kv?consistency=local", null),
        ("POST /v3/kv/range", LocalRange), ("POST /v3/maintenance/snapshot", new { }),
        ("POST /v3/kv/txn", new { success = new[] { new { request_range = LocalRange } } }),
        ("POST /v3/maintenance/hashkv", new { }), ("GET /dashboard/feed", null), ("GET /dashboard/recording", null),
        ("POST /v3/watch", new { create_request = new { key = Base64("secret"), start_revision = 1 } }),
    ];

    [Fact]
    public async Task A_node_that_has_joined_but_copied_nothing_serves_only_its_health_and_status()
    {
        await using var cluster = new SecuredCluster(new TestCluster(2), options => options);
        var options = cluster.Nodes.Options(2) with { RequestTimeout = TimeSpan.FromMilliseconds(200) };
        Directory.CreateDirectory(options.DataPath);
        (MemberMetadata.Initial(options, snapshot: null) with { Token = null }).Save(options.DataPath);
        await cluster.Nodes.StartAsync(options);

        var responses = await Task.WhenAll(Reads.Select(read => cluster.AskAsync(null, read.Line, read.Body, node: 2)));
        Assert.All(responses, response =>
            Assert.Matches("cannot check credentials|etcdserver: no leader", response.Text));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /livez", node: 2));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /", node: 2));
    }

    [Fact]
    public async Task A_wiped_node_does_not_pass_its_empty_store_off_as_the_clusters()
    {
        await using var cluster = new SecuredCluster(new TestCluster(3), options => options);
        var options = cluster.Nodes.Options(3) with { RequestTimeout = TimeSpan.FromMilliseconds(200) };
        await cluster.Nodes.StartAsync(options);

        // The dashboard stays open, because it shows why a new cluster does not form.
        var responses = await Task.WhenAll(Reads
            .Where(read => !read.Line.Contains("/dashboard/", StringComparison.Ordinal))
            .Select(read => cluster.AskAsync(null, read.Line, read.Body, node: 3)));
        Assert.All(responses, response =>
            Assert.Matches("cannot check credentials|etcdserver: no leader", response.Text));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /", node: 3));
    }

    [Fact]
    public async Task Started_as_etcd_a_node_serves_local_reads_only_once_it_has_met_a_leader()
    {
        var isEtcd = false;
        await using var cluster = await StartAsync(
            2, options => options with { IsStartedAsEtcd = isEtcd && options.Name == "n1" }, enables: false);
        await cluster.Nodes.Servers[1].StopAsync();
        await cluster.Nodes.Servers[0].StopAsync();
        await cluster.StartNodeAsync(1);
        Assert.Equal("200 200", string.Join(' ', await ReadAsync(Wait.Usual)));

        isEtcd = true;
        await cluster.Nodes.Servers[^1].StopAsync();
        await cluster.StartNodeAsync(1);
        Assert.All(await ReadAsync(TimeSpan.FromMilliseconds(300)), status => Assert.InRange(status, 503, 504));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /livez"));
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /health?serializable=true"));
        Assert.Equal(404, await cluster.StatusAsync(null, "GET /v1/kv/secret?consistency=local"));

        await cluster.StartNodeAsync(2);
        await cluster.Nodes.GetUntilAsync(1, "/readyz", 200);
        await cluster.Nodes.Servers[^2].Context.Gate.WarmedUp.WaitAsync(Wait.Usual, Cancel);
        await cluster.Nodes.Servers[^1].StopAsync();
        Assert.Equal("200 200", string.Join(' ', await ReadAsync(Wait.Usual)));

        Task<int[]> ReadAsync(TimeSpan timeout) => Task.WhenAll(Reads
            .Where(read => read.Line.StartsWith("POST /v3/kv/", StringComparison.Ordinal))
            .Select(async read => (await cluster.AskAsync(
                null, read.Line, read.Body, 1, ("grpc-timeout", $"{timeout.TotalMilliseconds}m"))).Status));
    }

    [Fact]
    public async Task What_a_wiped_node_admitted_before_it_met_a_leader_is_judged_by_the_copied_rules()
    {
        await using var cluster = await StartAsync(3, Patient);
        await Task.WhenAll(cluster.Nodes.Servers.Select(server => server.StopAsync()));
        Directory.Delete(cluster.Nodes.Options(3).DataPath, recursive: true);
        await cluster.StartNodeAsync(3);

        (string Line, object? Body)[] reads =
        [
            ("GET /v1/members", null), ("GET /v1/upgrade", null), ("GET /v1/kv", null),
            ("GET /v1/migration", null), ("POST /v3/maintenance/alarm", new { }), ("POST /v3/auth/user/list", new { }),
            ("POST /v3/cluster/member/list", new { linearizable = true }), ("POST /v3/lease/leases", new { }),
        ];
        var anonymous = reads.Select(read => cluster.AskAsync(null, read.Line, read.Body, node: 3)).ToArray();
        var root = reads.Select(read => cluster.OkAsync(Root, read.Line, read.Body, node: 3)).ToArray();
        await cluster.Nodes.GetUntilAsync(3, "/livez", 200);
        await cluster.StartNodeAsync(1);
        await cluster.StartNodeAsync(2);

        Assert.All(await Task.WhenAll(anonymous), response => Assert.InRange(response.Status, 400, 401));
        await Task.WhenAll(root);
    }

    [Fact]
    public async Task Without_authentication_a_watch_outlasts_the_catching_up_of_its_node()
    {
        await using var cluster = new SecuredCluster(new TestCluster(3), Patient);
        await cluster.StartAllAsync(3);
        await cluster.Nodes.Servers[2].StopAsync();
        await cluster.Nodes.GetUntilAsync(1, "/v1/leader", leader => !leader.Contains("n3", StringComparison.Ordinal));
        await PutAsync("watched", "1");
        for (var i = 0; i < 12; i++)
        {
            await PutAsync("filler", new string('v', 700_000));
        }

        // n3 runs alone until it has created the watch, so it cannot know yet that it is behind.
        await Task.WhenAll(cluster.Nodes.Servers.Select(server => server.StopAsync()));
        await cluster.StartNodeAsync(3);
        var request = new { create_request = new { key = Base64("watched"), start_revision = 1 } };
        using var watch = await cluster.SendAsync(null, "POST /v3/watch", request, node: 3);
        using var lines = new StreamReader(await watch.Content.ReadAsStreamAsync(Cancel));
        Assert.Contains("\"created\":true", await lines.ReadLineAsync(Cancel), StringComparison.Ordinal);

        await cluster.StartNodeAsync(1);
        await cluster.StartNodeAsync(2);
        Assert.Contains(Base64("watched"), await lines.ReadLineAsync(Cancel), StringComparison.Ordinal);

        // With two of three nodes running, a stall of either costs the leader and the write in flight.
        async Task PutAsync(string key, string value)
        {
            var asked = TimeProvider.System.GetTimestamp();
            while (await cluster.StatusAsync(null, $"PUT /v1/kv/{key}", value) is >= 300 and var status)
            {
                Assert.Equal(503, status);
                Assert.True(TimeProvider.System.GetElapsedTime(asked) < Peers.TestNode.Patience);
            }
        }
    }

    [Fact]
    public async Task A_node_that_requires_authentication_is_closed_until_its_owner_enables_it()
    {
        await using var cluster = new SecuredCluster(
            new TestCluster(1), options => options with { Auth = options.Auth with { IsRequired = true } });
        await cluster.StartAllAsync(1);
        await AssertClosedAsync();
        await cluster.Nodes.Servers[0].StopAsync();
        await cluster.StartAllAsync(1);
        await AssertClosedAsync();

        const string Owner = "recovery.a";
        var path = Path.Combine(cluster.Nodes.Options(1).DataPath, RecoveryToken.FileName);
        await File.WriteAllTextAsync(path, RecoveryToken.DigestOf(Owner), Cancel);
        await cluster.OkAsync(Owner, "POST /v3/auth/user/add", new { name = "root", password = PasswordOf("root") });
        await cluster.OkAsync(Owner, "POST /v3/auth/user/grant", new { user = "root", role = "root" });
        await AssertClosedAsync();
        await cluster.OkAsync(Owner, "POST /v3/auth/enable", new { });
        await cluster.OkAsync(Root, "PUT /v1/kv/a", 1);
        await cluster.OkAsync(Root, "POST /v3/auth/disable", new { });
        await AssertClosedAsync();

        async Task AssertClosedAsync()
        {
            Assert.Equal(401, await cluster.StatusAsync(null, "PUT /v1/kv/a", 1));
            Assert.Equal(401, await cluster.StatusAsync("recovery.b", "GET /v1/kv/a?consistency=local"));
            var (_, text) = await cluster.AskAsync(null, "POST /v3/auth/user/add", new { name = "a", password = "b" });
            Assert.Contains("user name is empty", text, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("secret", false)]
    [InlineData(null, true)]
    public async Task Only_a_node_that_enables_authentication_itself_is_not_ready_before(string? password, bool isReady)
    {
        var auth = new AuthOptions { IsAwaited = true, IsRequired = true, RootPassword = password };
        using var context = FakeKvorum.Context(new FakeKvorum(), options: FakeKvorum.Options with { Auth = auth });
        var readiness = new Readiness(context);

        Assert.Equal(isReady, (await readiness.ReadyAsync(Cancel)).All(check => check.Holds));
        Assert.All(await readiness.LiveAsync(Cancel), check => Assert.True(check.Holds));
        context.Gate.OnAuthEnabled();
        Assert.All(await readiness.ReadyAsync(Cancel), check => Assert.True(check.Holds));
    }

    [Fact]
    public async Task A_node_that_requires_authentication_accepts_a_password_just_before_it_applies_the_enabling()
    {
        await using var cluster = await StartAsync();
        var lagging = new FakeKvorum { UnappliedAuth = cluster.Nodes.Servers[0].Node.Auth };
        using var context = FakeKvorum.Context(
            lagging, options: FakeKvorum.Options with { Auth = new AuthOptions { IsRequired = true } });
        using var caller = new RequestAuthorizer(
            context.Gate, new Deadline(), new(Root, null), FrontEnd.Http, "GET", null);

        Assert.Equal(Refusal.None, await caller.CheckAsync(new AccessRequirement(Access.Root)));
        Assert.Equal("root", caller.User?.Name);
    }

    private static ServerOptions Patient(ServerOptions options) =>
        options with { RequestTimeout = TimeSpan.FromSeconds(30) };

    private sealed record Deadline(TimeSpan Remaining = default, CancellationToken Cancel = default) : IRequestDeadline
    {
        public Task BeforeAskingLeaderAsync() => Task.CompletedTask;
    }
}
