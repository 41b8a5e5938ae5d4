using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Hosting;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Tenants;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>What etcd's Go client, as etcdctl 3.4 and 3.5, does after a refusal.</summary>
[Trait("Campaign", "sample")]
public sealed class GoClientTests
{
    public static TheoryData<string> Versions => ["3.4", "3.5"];

    /// <summary>The watch of 'etcdctl watch' requires a leader, and that of an election's observer does not.</summary>
    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_watch_and_renewals_outlast_a_crashed_node_unless_they_require_a_leader(string version)
    {
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAllAsync();
        var endpoint = cluster.Url(1, "");
        using var client = new EtcdClient(endpoint);
        await client.PutAsync("e/1", "before");
        await client.GrantAsync(600, id: 7);
        using var observer = Start(version, [endpoint], "elect", "--listen", "e");
        using var strict = Start(version, [endpoint], "watch", "e/1");
        await cluster.GetUntilAsync(1, "/metrics", page => page.Contains("\netcd_debugging_mvcc_watcher_total 2\n"));
        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
        File.Delete(Path.Combine(cluster.Options(1).DataPath, "applied")); // As after a power cut.

        var crashed = await cluster.StartAsync(cluster.Options(1) with { RequestTimeout = TimeSpan.FromSeconds(1) });
        using var renewals = Start(version, [endpoint], "lease", "keep-alive", "7");
        await strict.WaitForExitAsync(Wait.Usual);
        Assert.Contains("etcdserver: no leader", strict.Errors, StringComparison.Ordinal);
        await UntilUnavailableAsync(crashed, "Watch", times: 2);
        await UntilUnavailableAsync(crashed, "LeaseKeepAlive", times: 1);
        await cluster.StartAsync(cluster.Options(2));
        await cluster.SettledAsync();
        using var other = new EtcdClient(cluster.Url(2, ""));
        await other.PutAsync("e/1", "afterwards");

        await observer.WritesAsync("afterwards");
        await renewals.WritesAsync("keepalived with TTL(600)");
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_watch_that_a_full_node_refuses_begins_once_there_is_room(string version)
    {
        await using var cluster = await TenantCluster.StartAsync(enables: false);
        await (await cluster.ConnectAsync(null)).PutAsync("app/w");
        cluster.Budget.Overdraw(MemoryUse.Streams, 4 * TenantCluster.BudgetBytes);

        using var watch = Start(version, [cluster.Secured.Nodes.Url(1, "")], "watch", "app/w", "--rev=1");
        await UntilUnavailableAsync(cluster.Secured.Nodes.Servers[0], "Watch", times: 2);
        cluster.Budget.Release(MemoryUse.Streams, 4 * TenantCluster.BudgetBytes);

        await watch.WritesAsync("app/w");
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_watch_that_loses_its_permission_reports_the_refusal(string version)
    {
        await using var cluster = await SecuredCluster.StartAsync();
        await cluster.OkAsync(SecuredCluster.Root, "PUT /v1/kv/app/w", 1);
        using var watch = Start(
            version, [cluster.Nodes.Url(1, "")], "--user=alice", $"--password={SecuredCluster.PasswordOf("alice")}",
            "watch", "app/w", "--rev=1");
        await watch.WritesAsync("app/w");

        await cluster.RevokeAppAsync();

        await watch.WaitForExitAsync(Wait.Usual);
        Assert.Contains("etcdserver: permission denied", watch.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_write_above_the_rate_fails_once_and_renewals_go_on(string version)
    {
        await using var cluster = await TenantCluster.StartAsync();
        await cluster.Secured.OkAsync(SecuredCluster.Alice, "POST /v3/lease/grant", new { ID = 7, TTL = 600 });
        await cluster.SetAsync(new UserQuota("alice") { RequestsPerSecondMax = 0 });
        Uri[] endpoints = [cluster.Secured.Nodes.Url(1, "")];
        string[] alice = ["--user=alice", $"--password={SecuredCluster.PasswordOf("alice")}"];

        using var put = Start(version, endpoints, [.. alice, "put", "app/a", "1"]);
        using var renewals = Start(version, endpoints, [.. alice, "lease", "keep-alive", "7"]);

        Assert.NotEqual(0, await put.WaitForExitAsync(Wait.Usual));
        Assert.Matches("ResourceExhausted.*quota exceeded.*etcdserver: too many requests", put.Errors);
        await renewals.WritesAsync("keepalived");
        Assert.Equal(1, cluster.LoadOf("alice").Refused);
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_write_that_an_impaired_node_refuses_is_retried_and_applied_once(string version)
    {
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAllAsync();
        var (healthy, sick) = (cluster.Servers[0], cluster.Servers[1]);
        await cluster.LeadAsync(healthy.Node);
        using var release = new ManualResetEventSlim();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stall = sick.Node.AskApplierAsync(
            _ => entered.TrySetResult() && release.Wait(4 * Wait.Usual), GrpcClient.Cancel);
        await entered.Task;
        try
        {
            using var client = new EtcdClient(healthy.ClientUrls[0]);
            var revision = (await client.PutAsync("is not applied", "1")).Header.Revision;
            await LabCluster.WaitAsync("the impairment", () => sick.Node.Status.IsRefusing);

            using var alone = Start(version, [sick.ClientUrls[0]], "put", "a", "1");
            await UntilUnavailableAsync(sick, "Put", times: 2);
            using var put = Start(version, [sick.ClientUrls[0], healthy.ClientUrls[0]], "put", "a", "1");

            Assert.True(await put.WaitForExitAsync(Wait.Usual) == 0, put.Errors);
            Assert.Equal(revision + 1, await client.RevisionAsync());
        }
        finally
        {
            release.Set();
            await stall;
        }
    }

    [Theory]
    [InlineData("3.4", false)]
    [InlineData("3.5", true)]
    public async Task A_call_waits_for_a_cluster_that_is_forming_or_returning(string version, bool isReturning)
    {
        await using var cluster = new TestCluster(nodes: 2);
        if (isReturning)
        {
            await cluster.StartAllAsync();
            await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
            File.Delete(Path.Combine(cluster.Options(1).DataPath, "applied")); // As after a power cut.
        }

        var first = await cluster.StartAsync(cluster.Options(1));
        await LabCluster.WaitAsync("detachment", () => first.Context.Gate.StartState.Phase.IsDetached);
        using var strict = Start(version, [cluster.Url(1, "")], "watch", "a");
        await strict.WaitForExitAsync(Wait.Usual);
        Assert.Contains("etcdserver: no leader", strict.Errors, StringComparison.Ordinal);
        using var put = Start(version, [cluster.Url(1, "")], "put", "a", "1");
        using var get = Start(version, [cluster.Url(1, "")], "get", "a");
        await UntilUnavailableAsync(first, "Put", times: 8);

        await cluster.StartAsync(cluster.Options(2));

        Assert.True(await put.WaitForExitAsync(Wait.Usual) == 0, put.Errors);
        Assert.True(await get.WaitForExitAsync(Wait.Usual) == 0, get.Errors);
    }

    private static KvorumProcess Start(string version, Uri[] endpoints, params string[] arguments) =>
        KvorumProcess.Start(
            version is "3.5" ? Tool.OfEtcd35("etcdctl") : Tool.Require("etcdctl", "Debian package etcd-client"),
            [
                $"--endpoints={string.Join(',', endpoints.Select(url => url.Authority))}", "--dial-timeout=60s",
                "--command-timeout=25s", .. arguments,
            ],
            new Dictionary<string, string> { ["ETCDCTL_API"] = "3" });

    private static Task UntilUnavailableAsync(KvorumServer server, string method, int times)
    {
        var counters = server.Context.Gate.GrpcCalls.All().Single(one => one.Labels[2].Value == method
            && one.Labels[1].Value.StartsWith("etcdserverpb.", StringComparison.Ordinal));
        return LabCluster.WaitAsync(
            $"{times} refusals of {method}", () => counters.Handled[(int)GrpcStatusCode.Unavailable] >= times);
    }
}
