using System.Text.Json;
using Kvorum.Protocol.Etcd;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Doctor;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Lab;

namespace Kvorum.Server.Tests.Health;

public sealed class SelfCheckTests
{
    [Fact]
    public async Task A_hung_disk_appears_in_the_log_the_metrics_the_status_and_the_findings_until_it_recovers()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        var sick = (leader % 3) + 1;
        await cluster.BreakAsync($$"""{"kind":"slow-disk","nodes":["n{{sick}}"],"amount":60000}""");
        await cluster.PutUntilDoneAsync(leader, "key", "value");

        Assert.Contains("Check the device", await cluster.Logs.WaitForAsync($"disk-hung: The disk of n{sick} hangs"));
        await cluster.Logs.WaitForAsync($"voter-unavailable: n{sick} does not store");
        var metrics = await GetAsync(cluster, sick, "/metrics");
        Assert.Contains($$"""kvorum_problem{code="disk-hung",severity="weak",member="n{{sick}}"} 1""", metrics);
        Assert.DoesNotContain("""kvorum_pending_age_seconds{work="sync"} 0""", metrics);
        using var status = JsonDocument.Parse(await GetAsync(cluster, sick, "/"));
        var problem = status.RootElement.GetProperty("status").GetProperty("health").GetProperty("problems")[0];
        Assert.Equal(["severity", "code", "what", "to_do", "nodes"], problem.EnumerateObject().Select(one => one.Name));
        var reports = await ReportsAsync(cluster);
        Assert.Equal("disk hung", reports[sick - 1].Health);
        Assert.Equal(
            ["disk-hung"],
            Diagnosis.Merge([], reports).Where(one => one.Nodes.Contains($"n{sick}")).Select(one => one.Code));

        await cluster.HealAsync();
        await cluster.Logs.WaitForAsync($"Problem disk-hung of n{sick} has ended");
        await LabCluster.WaitAsync(
            "no problem", () => cluster.Servers.All(server => server.SelfCheck.Report().Problems.Count == 0));
    }

    [Fact]
    public async Task Every_node_reports_failing_writes_when_the_disks_of_a_majority_hang()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        var (first, second) = ((leader % 3) + 1, ((leader + 1) % 3) + 1);
        await cluster.BreakAsync($$"""{"kind":"slow-disk","nodes":["n{{first}}","n{{second}}"],"amount":60000}""");

        Assert.InRange(await cluster.PutAsync(first, "key", "value"), 500, 599);

        // The proposals that a node makes after its start may fail too.
        Assert.Matches(
            """kvorum_proposals_total\{result="failed"} [1-9]""", await GetAsync(cluster, first, "/metrics"));
        await LabCluster.WaitAsync(
            "reports of failure", () => cluster.Servers.All(server => server.SelfCheck.Report().Failures.Any()));
        await cluster.HealAsync();
    }

    [Fact]
    public async Task Short_deadlines_are_no_failures_of_the_node_and_hide_no_stall()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        var (first, second) = ((leader % 3) + 1, ((leader + 1) % 3) + 1);
        var context = cluster.Servers[leader - 1].Context;
        var (node, cancel) = (context.Gate.RunningNode, TestContext.Current.CancellationToken);
        var put = new Kv.Put("key"u8.ToArray(), "value"u8.ToArray());
        await node.ProposeAsync(put, Wait.Usual, cancel);
        await cluster.BreakAsync($$"""{"kind":"slow-disk","nodes":["n{{first}}","n{{second}}"],"amount":60000}""");
        var before = Volatile.Read(ref context.Metrics.OwnProposalsFailed);

        await Assert.ThrowsAnyAsync<Node.KvorumException>(() => node.ProposeAsync(put, TimeSpan.Zero, cancel));
        Assert.Equal(before, Volatile.Read(ref context.Metrics.OwnProposalsFailed));
        await LabCluster.WaitAsync("a report", () => cluster.Servers[leader - 1].SelfCheck.Report().Failures.Any());
        await cluster.HealAsync();
    }

    [Fact]
    public async Task A_follower_reports_large_writes_that_do_not_reach_the_leader_until_one_does()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        var follower = (leader % 3) + 1;
        using var client = new EtcdClient(cluster.Servers[follower - 1].ClientUrls[0]);
        var put = new PutRequest { Key = EtcdClient.Bytes("k"), Value = EtcdClient.Bytes(new string('v', 4_000)) };
        await cluster.BreakAsync(
            $$"""{"kind":"delay","from":["n{{follower}}"],"to":["n{{leader}}"],"amount":5000}""", at: leader);

        await EtcdClient.FailureOfAsync(client.PutAsync(put, ("grpc-timeout", "1S")));
        await EtcdClient.FailureOfAsync(client.PutAsync(put, ("grpc-timeout", "1S")));

        Assert.Contains("MTU", await cluster.Logs.WaitForAsync("large-writes-failing: Writes of"));
        await cluster.HealAsync(at: leader);
        await cluster.PutUntilDoneAsync(follower, "k", new string('v', 5_000));
        await cluster.Logs.WaitForAsync($"Problem large-writes-failing of n{follower} has ended");
    }

    private static async Task<NodeReport[]> ReportsAsync(LabCluster cluster) => await Task.WhenAll(
        Enumerable.Range(1, 3).Select(async node =>
            NodeReport.Parse(null, System.Text.Encoding.UTF8.GetBytes(await GetAsync(cluster, node, "/")))));

    private static async Task<string> GetAsync(LabCluster cluster, int node, string path)
    {
        using var response = await cluster.SendAsync(node, "GET", path);
        return await response.Content.ReadAsStringAsync(LabCluster.Cancel);
    }
}
