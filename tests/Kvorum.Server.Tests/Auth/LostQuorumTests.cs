using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Tenants;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Auth;

/// <summary>The recovery steps of the manual, on the one survivor of a cluster with authentication.</summary>
public sealed class LostQuorumTests
{
    private static readonly string[] StatusLines = ["GET /", "GET /admin/status", "GET /v1/members?consistency=local"];

    private static readonly (string, string?) Local = (KvorumMetadata.LocalSnapshot, "true");

    [Fact]
    public async Task A_login_without_a_quorum_is_valid_for_a_local_backup_until_it_expires()
    {
        await using var cluster = await SurvivorAsync();
        var (root, alice) = (await cluster.LogInAsync("root"), await cluster.LogInAsync("alice"));
        Assert.Contains("\"blob\"", await BackUpAsync(root), StringComparison.Ordinal);
        Assert.Contains("permission denied", await BackUpAsync(alice), StringComparison.Ordinal);
        var forged = $"{root[..root.LastIndexOf('.')]}{alice[alice.LastIndexOf('.')..]}";
        Assert.Contains("invalid auth token", await BackUpAsync(forged), StringComparison.Ordinal);
        var wrong = await cluster.AskAsync(null, "POST /v3/auth/authenticate", new { name = "root", password = "x" });
        Assert.Contains("invalid user ID or password", wrong.Text, StringComparison.Ordinal);
        cluster.Time.DateShift = TimeSpan.FromDays(1);
        Assert.Equal(401, await cluster.StatusAsync(root, "GET /"));

        async Task<string> BackUpAsync(string token) =>
            (await cluster.AskAsync(token, "POST /v3/maintenance/snapshot", new { }, 1, Local)).Text;
    }

    [Fact]
    public async Task A_watch_with_another_nodes_local_token_is_resumed_and_one_with_a_bad_token_is_not()
    {
        await using var cluster = await SurvivorAsync();
        var token = await cluster.LogInAsync("alice");
        await cluster.StartNodeAsync(2);
        await cluster.Nodes.GetUntilAsync(2, "/readyz", 200);

        // A node is ready a moment before it is warm. Until then, any unknown token makes Go log in and retry.
        await LabCluster.WaitAsync("n2 to be warm", () =>
            cluster.Nodes.Servers[^1].Node.Status.Phase is StartPhase.Warm);
        using var other = new EtcdClient(cluster.Nodes.Url(2, "/"));
        using var local = await other.WatchAsync(("token", token), ("client-api-version", "3.5"));
        using var bad = await other.WatchAsync(("token", "unknown"), ("client-api-version", "3.5"));
        using var notGo = await other.WatchAsync(("token", token));

        Assert.Equal(
            (GrpcStatusCode.Unavailable, "etcdserver: invalid auth token"),
            await EtcdClient.FailureOfAsync(TenantClient.CreateAsync(local)));
        Assert.True((await TenantClient.CreateAsync(bad)).Canceled);
        Assert.True((await TenantClient.CreateAsync(notGo)).Canceled); // jetcd then logs in again.
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Etcdctl_fails_on_the_survivor_and_names_the_rescue()
    {
        EtcdCtl.Require();
        await using var cluster = await SurvivorAsync();
        var file = Path.Combine(cluster.Nodes.Options(1).DataPath, "..", "survivor.db");
        var (exit, output) = await EtcdCtl.TryRunAsync(
            $"{cluster.Nodes.Url(1, "")}", "", "--user", "root", "--password", PasswordOf("root"),
            "--dial-timeout", "10s", "snapshot", "save", file);
        Assert.True(exit != 0 && !File.Exists(file) && output.Contains("--local", StringComparison.Ordinal), output);
    }

    [Fact]
    public async Task A_survivor_that_was_restarted_in_order_gives_root_a_backup()
    {
        await using var cluster = await SurvivorAsync();
        await cluster.Nodes.Servers[0].StopAsync();
        var restarted = await cluster.Nodes.StartAsync(cluster.Nodes.Options(1));
        await LabCluster.WaitAsync("the replay", () => restarted.Node.StartState.Data is not LocalData.Outdated);

        var token = await cluster.LogInAsync("root");
        var (_, backup) = await cluster.AskAsync(token, "POST /v3/maintenance/snapshot", new { }, 1, Local);

        Assert.Contains("\"blob\"", backup, StringComparison.Ordinal);
        Assert.Equal(401, await cluster.StatusAsync(null, "GET /v1/kv/color?consistency=local"));
    }

    [Fact]
    public async Task A_crashed_survivor_shows_users_its_status_and_becomes_a_new_cluster()
    {
        await using var cluster = await SurvivorAsync();
        await cluster.Nodes.Servers[0].StopAsync();
        var options = cluster.Nodes.Options(1) with { RequestTimeout = TimeSpan.FromMilliseconds(200) };
        File.Delete(Path.Combine(options.DataPath, "applied")); // As after a crash of all members at once.
        var restarted = await cluster.Nodes.StartAsync(options);
        Assert.False(restarted.Node.StartState.IsAuthKnown);

        var token = await cluster.LogInAsync("alice");
        await Task.WhenAll(StatusLines.Select(async line =>
        {
            Assert.Equal(200, await cluster.StatusAsync(Root, line));
            Assert.Equal(200, await cluster.StatusAsync(token, line));
            Assert.Equal(401, await cluster.StatusAsync(null, line));
        }));
        var (status, text) = await cluster.AskAsync(Root, "GET /v1/kv/color?consistency=local");
        Assert.Equal((503, true), (status, text.Contains("--force-new-cluster", StringComparison.Ordinal)));

        await restarted.StopAsync();
        await cluster.Nodes.StartAsync(cluster.Nodes.Options(1) with { ForcesNewCluster = true });
        await cluster.Nodes.GetUntilAsync(1, "/readyz", 200);
        Assert.Equal((200, "1"), await cluster.AskAsync(Root, "GET /v1/kv/color"));
        Assert.Equal(401, await cluster.StatusAsync(null, "GET /v1/kv/color"));
    }

    [Fact]
    public async Task Root_logs_in_backs_up_and_resets_its_password_under_nospace()
    {
        await using var cluster = await StartAsync();
        await cluster.OkAsync(Root, "POST /v3/maintenance/alarm", new { action = "ACTIVATE", alarm = "NOSPACE" });
        Assert.Equal(507, await cluster.StatusAsync(Root, "PUT /v1/kv/a", 1));
        var token = await cluster.LogInAsync("root");
        var (_, backup) = await cluster.AskAsync(token, "POST /v3/maintenance/snapshot", new { });
        Assert.Contains("\"blob\"", backup, StringComparison.Ordinal);
        await cluster.OkAsync(token, "POST /v3/auth/user/changepw", new { name = "root", password = "new" });
    }

    private static async Task<SecuredCluster> SurvivorAsync()
    {
        var cluster = await StartAsync(2);
        await cluster.OkAsync(Root, "PUT /v1/kv/color", 1);
        await cluster.Nodes.Servers[1].StopAsync();
        await LabCluster.WaitAsync("no leader", () => cluster.Nodes.Servers[0].Node.Status.Leader is null);
        return cluster;
    }
}
