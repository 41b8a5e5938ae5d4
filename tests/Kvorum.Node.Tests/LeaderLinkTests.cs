namespace Kvorum.Node.Tests;

/// <summary>
/// A follower hears the leader before its own connection to the leader is up, after a start or a broken connection.
/// What it sent then would be lost, and no write, transfer or membership change is sent twice.
/// </summary>
public sealed class LeaderLinkTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("write", true)]
    [InlineData("write", false)]
    [InlineData("transfer", true)]
    [InlineData("transfer", false)]
    [InlineData("membership change", true)]
    public async Task A_request_waits_until_its_node_can_reach_the_leader(string kind, bool isAfterStart)
    {
        await using var cluster = await TestCluster.StartAsync(3, options => options with { ElectionTicks = 400 });
        var leader = await cluster.LeaderAsync();
        var id = cluster.Nodes.First(node => node != leader).Status.Node;
        cluster.Network.Disconnect(from: id, to: leader.Status.Node);
        if (isAfterStart)
        {
            await cluster.StopAsync(id);
            cluster.Start(id);
            await TestCluster.UntilAsync("a leader on the follower", () => cluster[id].Status.Leader is not null);
        }

        var follower = cluster[id];
        Task RequestAsync(TimeSpan timeout) => kind switch
        {
            "write" => follower.ProposeAsync(TestCluster.PutOf("key", "value"), timeout, Cancel),
            "transfer" => follower.TransferLeadershipAsync(id, timeout, Cancel),
            _ => follower.ChangeMembersAsync(MemberTests.Add(4), isDryRun: false, timeout, Cancel),
        };

        var patient = RequestAsync(TestCluster.Patience);
        await Assert.ThrowsAsync<NoLeaderException>(() => RequestAsync(TimeSpan.FromMilliseconds(500)));

        cluster.Network.Heal();
        await patient;
        if (kind == "write")
        {
            Assert.Equal("value", await TestCluster.GetAsync(leader, "key"));
        }
        else if (kind == "transfer")
        {
            Assert.Same(follower, await cluster.LeaderAsync());
        }
        else
        {
            await TestCluster.UntilAsync("the new member", () => leader.Status.Members.Any(one => one.Node == 4));
        }
    }

    [Fact]
    [Trait("Leadership", "unstable")]
    public async Task A_follower_that_awaits_no_response_resets_no_connection_to_a_silent_leader()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync();
        var follower = cluster.Nodes.First(node => node != leader);

        cluster.Network.Silence(follower.Status.Node);
        await TestCluster.UntilAsync("the leader to be missed", () => follower.Status.Leader is null);

        Assert.Empty(cluster.Network.Resets);
    }
}
