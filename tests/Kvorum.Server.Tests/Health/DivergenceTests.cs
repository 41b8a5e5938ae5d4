using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Health;
using Kvorum.Server.Requests;
using static Kvorum.Server.Tests.Auth.SecuredCluster;

namespace Kvorum.Server.Tests.Health;

public sealed class DivergenceTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task An_outvoted_leader_hands_over_and_serves_only_status_hashes_and_local_backups()
    {
        await using var cluster = await StartAsync(3);
        var servers = cluster.Nodes.Servers;
        var odd = servers.Single(server => server.Node.Status.Name == "n1");
        await cluster.OkAsync(Root, "PUT /v1/kv/color", 1);
        await cluster.Nodes.LeadAsync(odd.Node);
        await Wait.UntilAsync("all links", Wait.Usual, () => odd.Node.Status.Members.All(one => one.IsConnected));
        using var watch = await cluster.SendAsync(
            Root, "POST /v3/watch", new { create_request = new { key = "YQ==" } });
        servers.ForEach(server => server.Node.Marks.Hashes.OnApplied(4096, server == odd ? 1u : 2));

        // The members refuse each other's status requests until the leader has given them their shared secret.
        await Wait.UntilAsync("the handover", Wait.Usual, async () =>
        {
            await odd.SelfCheck.Replicas.CompareAsync(Cancel);
            return odd.Context.Gate.Withdrawal is Withdrawal.Diverged && odd.Node.Status.Role is not NodeRole.Leader;
        });

        Assert.Contains("differs", await watch.Content.ReadAsStringAsync(Cancel).WaitAsync(Wait.Usual, Cancel));
        foreach (var line in (string[])["GET /v1/kv/color", "GET /v1/kv/color?consistency=local", "GET /readyz"])
        {
            Assert.Equal(503, await cluster.StatusAsync(Root, line));
        }

        Assert.Equal(503, await cluster.StatusAsync(Root, "PUT /v1/kv/color", 2));
        Assert.Equal(503, await cluster.StatusAsync(Root, "POST /v3/auth/user/list", new { }));
        Assert.Contains("--local", (await cluster.AskAsync(Root, "POST /v3/maintenance/snapshot", new { })).Text);
        var token = await cluster.LogInAsync("root");
        Assert.Equal(200, await cluster.StatusAsync(null, "GET /livez"));
        Assert.Contains("serves no data", (await cluster.AskAsync(token, "GET /")).Text);
        await cluster.OkAsync(token, "POST /v3/maintenance/status", new { });
        await cluster.OkAsync(token, "POST /v3/maintenance/hashkv", new { });
        var (_, backup) = await cluster.AskAsync(
            token, "POST /v3/maintenance/snapshot", new { }, 1, (KvorumMetadata.LocalSnapshot, "true"));
        Assert.Contains("\"blob\"", backup);

        // It still votes, and stays withdrawn although no majority outvotes it any more.
        await servers.Single(server => server.Node.Status.Name == "n3").StopAsync();
        await cluster.Nodes.GetUntilAsync(2, "/readyz", 200);
        await odd.StopAsync();
        await cluster.StartNodeAsync(1);
        Assert.Equal(Withdrawal.Diverged, servers[^1].Context.Gate.Withdrawal);
    }

    [Fact]
    public async Task A_withdrawn_member_returns_when_a_majority_confirms_its_state()
    {
        await using var cluster = await StartAsync(2);
        var options = cluster.Nodes.Options(1);
        await cluster.Nodes.Servers.Single(server => server.Node.Status.Name == "n1").StopAsync();
        await File.WriteAllTextAsync(Path.Combine(options.DataPath, Divergence.FileName), "1\n", Cancel);

        await cluster.StartNodeAsync(1);

        await cluster.Nodes.GetUntilAsync(1, "/readyz", 200);
        Assert.False(File.Exists(Path.Combine(options.DataPath, Divergence.FileName)));
    }
}
