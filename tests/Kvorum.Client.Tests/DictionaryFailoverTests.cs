namespace Kvorum.Client.Tests;

/// <summary>
/// Nodes are killed and paused under dictionaries: no update is lost, and every copy comes back by itself.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class DictionaryFailoverTests
{
    [Fact]
    public Task No_update_is_lost_while_programs_compete_and_leaders_die() => Cluster.RunAsync(3, async cluster =>
    {
        const int Programs = 3;
        const int Updates = 150;
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        await using var watched = await DistributedDictionary<int>.OpenAsync(client, "counts");
        var told = DictionaryTests.TakeAsync(watched.Changes(), Programs * Updates);
        var programs = Enumerable.Range(0, Programs).Select(async _ =>
        {
            using var own = ClusterFixture.Connect(cluster);
            await using var counts = await DistributedDictionary<int>.OpenAsync(own, "counts");
            for (var i = 0; i < Updates; i++)
            {
                var written = await counts.AddOrUpdateAsync("all", 1, count => count + 1);
                Assert.True(counts["all"] >= written, $"{counts["all"]} after {written} was written");
            }
        }).ToArray();

        for (var round = 1; round <= 2; round++)
        {
            await Wait.UntilAsync("updates", Wait.Usual, () => watched.GetValueOrDefault("all") > round * 100);
            var leader = await cluster.LeaderAsync();
            leader.Kill();
            var more = (round * 100) + 50;
            await Wait.UntilAsync("more updates", Wait.Usual, () => watched.GetValueOrDefault("all") > more);
            leader.Start();
        }

        await Task.WhenAll(programs).WaitAsync(Wait.Usual);
        Assert.Equal(Programs * Updates, (await watched.ReadAsync("all"))?.Value);
        Assert.Equal(Enumerable.Range(1, Programs * Updates), (await told).Select(change => change.Value));
    });

    [Fact]
    public Task A_copy_that_was_away_while_history_was_compacted_is_read_anew() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var away = cluster.Nodes[0];
        using var client = ClusterFixture.Connect(cluster);
        using var lonely = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri(away.ClientUrl)],
            PingInterval = TimeSpan.FromSeconds(1),
        });
        await client.PutAsync("d/stays", "1");
        await client.PutAsync("d/changes", "1");
        await client.PutAsync("d/goes", "1");
        await using var copy = await DistributedDictionary<int>.OpenAsync(lonely, "d");
        var told = DictionaryTests.TakeAsync(copy.Changes(), 3);

        away.Kill();
        await Wait.UntilAsync("the copy to know that it is alone", Wait.Usual, () => !copy.IsCurrent);
        Assert.Equal(3, copy.Count); // Still readable.
        await client.PutAsync("d/changes", "2");
        await client.DeleteAsync("d/goes");
        var newest = await client.PutAsync("d/comes", "3");
        await client.CompactAsync(newest);
        away.Start();
        await Wait.UntilAsync("a current copy", Wait.Usual, () => copy.IsCurrent && copy.Revision >= newest);

        Assert.Equal(
            ["changes = 2", "comes = 3", "stays = 1"], copy.Select(item => $"{item.Key} = {item.Value}").Order());
        Assert.Equal(["changes: 2", "comes: 3", "goes removed"], (await told).Select(change => $"{change}").Order());
    });

    [Fact]
    public Task A_write_shows_at_once_when_the_node_that_told_of_changes_stands_still() =>
        Cluster.RunAsync(3, async cluster =>
        {
            var leader = await cluster.LeaderAsync();
            var paused = cluster.Nodes.First(node => node != leader);
            using var client = new KvorumClient(new KvorumClientOptions
            {
                // The first endpoint tells of changes; pings would notice its silence only after the test.
                Endpoints = [new Uri(paused.ClientUrl), new Uri(leader.ClientUrl)],
                PingInterval = TimeSpan.FromMinutes(5),
                Timeout = TimeSpan.FromSeconds(20),
            });
            await using var copy = await DistributedDictionary<int>.OpenAsync(client, "d");

            paused.Pause();
            await copy.SetAsync("a", 1).WaitAsync(Wait.Usual);

            Assert.Equal(1, copy["a"]);
            paused.Continue();
        });

    [Fact]
    public Task Without_a_quorum_the_copy_is_readable_and_not_current() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster, TimeSpan.FromSeconds(5));
        await using var live = await DistributedDictionary<int>.OpenAsync(client, "d");
        await live.SetAsync("a", 1);
        await using var strict = await DistributedDictionary<int>.OpenAsync(client, "d", RefreshPolicy.Always);
        Assert.Equal(1, strict["a"]);

        cluster.Nodes[0].Kill();
        cluster.Nodes[1].Kill();

        // The survivor confirms watches until its election timeout, which is long over when this read has timed out.
        Assert.ThrowsAny<KvorumClientException>(() => strict["a"]);
        await Wait.UntilAsync("the copy to know that nobody leads", Wait.Usual, () => !live.IsCurrent);
        Assert.Equal(1, live["a"]);
        var failure = Assert.ThrowsAnyAsync<KvorumClientException>(() => live.SetAsync("a", 2));

        // Meanwhile the watch keeps returning to the survivor.
        await Wait.UntilAsync("the write to time out", Wait.Usual, () => failure.IsCompleted || live.IsCurrent);
        Assert.False(live.IsCurrent);
        await failure;

        cluster.Nodes[0].Start();
        await Wait.UntilAsync("a current copy", Wait.Usual, () => live.IsCurrent);
    });
}
