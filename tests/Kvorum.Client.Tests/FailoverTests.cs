namespace Kvorum.Client.Tests;

/// <summary>
/// Real nodes are killed and paused under a client: no write is lost, none is doubled, no change is missed.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class FailoverTests
{
    private const int Writes = 400;

    [Fact]
    public Task Every_write_takes_effect_once_while_leaders_are_killed() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        var watched = WatchTests.TakeAsync(
            client.Watch(KeyRange.Prefix("count/"), new WatchOptions { FromRevision = 1 }), 4 * Writes);

        var writers = Enumerable.Range(0, 4).Select(async writer =>
        {
            for (var i = 1; i <= Writes; i++)
            {
                await client.PutAsync($"count/{writer}", $"{i}");
            }
        }).ToArray();
        for (var round = 0; round < 2; round++)
        {
            await Wait.UntilAsync("some writes", Wait.Usual, async () => await VersionAsync(client) > (round + 1) * 60);
            var leader = await cluster.LeaderAsync();
            leader.Kill();
            await Wait.UntilAsync(
                "more writes", Wait.Usual, async () => await VersionAsync(client) > (round + 1) * 100);
            leader.Start();
        }

        await Task.WhenAll(writers).WaitAsync(Wait.Usual);
        for (var writer = 0; writer < writers.Length; writer++)
        {
            var counted = await client.GetAsync($"count/{writer}");
            Assert.Equal((Writes, $"{Writes}"), (counted?.Version, counted?.Text)); // The version counts the puts.
        }

        var changes = await watched;
        Assert.Equal(4 * Writes, changes.Count);
        foreach (var one in changes.GroupBy(change => change.Key))
        {
            Assert.Equal(Enumerable.Range(1, Writes).Select(i => $"{i}"), one.Select(change => change.Current.Text));
        }
    });

    [Fact]
    public Task A_paused_leader_holds_a_client_up_for_a_moment_only() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        await client.PutAsync("a", "1");

        leader.Pause();
        await client.PutAsync("a", "2").WaitAsync(Wait.Usual);
        leader.Continue();

        Assert.Equal(("2", 2), (await client.GetAsync("a") is { } found ? (found.Text, found.Version) : default));
    });

    [Fact]
    public Task Without_a_quorum_a_write_ends_in_time_and_says_what_is_true() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster, TimeSpan.FromSeconds(2));
        await client.PutAsync("a", "1", new PutOptions { Timeout = Wait.Usual });
        await cluster.ConvergeAsync();
        cluster.Nodes[0].Kill();
        cluster.Nodes[1].Kill();

        var failure = await Assert.ThrowsAnyAsync<KvorumClientException>(() => client.PutAsync("a", "2"));

        Assert.True(failure is KvorumUnavailableException or KvorumOutcomeUnknownException, $"{failure}");
        var local = new ReadOptions { Consistency = ReadConsistency.Local, Timeout = Wait.Usual };
        Assert.Equal("1", (await client.GetAsync("a", local))?.Text);
    });

    private static async Task<long> VersionAsync(KvorumClient client) =>
        (await client.GetAsync("count/0", new ReadOptions { Consistency = ReadConsistency.Local }))?.Version ?? 0;
}
