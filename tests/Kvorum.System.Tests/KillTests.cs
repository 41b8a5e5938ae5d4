using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests;

/// <summary>kill -9 and restart under load: nothing acknowledged is lost, nothing is applied twice.</summary>
[CollectionDefinition(nameof(KillTests), DisableParallelization = true)] // Its load needs both cores.
[Collection(nameof(KillTests))]
public sealed class KillTests
{
    private const int Warm = 300;

    [Fact]
    public Task Killing_the_leader_under_load_loses_nothing_and_the_cluster_goes_on() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        var load = Load.Start(cluster);
        await load.MoreAsync(Warm);

        leader.Kill();
        await load.MoreAsync(Warm);
        Assert.NotEqual(leader, await cluster.LeaderAsync());

        leader.Start();
        await load.MoreAsync(Warm);
        await load.StopAsync();
        await StoreCheck.HoldsAsync(cluster, load);
    });

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task Killing_a_follower_under_load_loses_nothing_and_it_catches_up() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        var term = await TermOfAsync(leader);
        var follower = await cluster.FollowerAsync();
        var load = Load.Start(cluster);
        await load.MoreAsync(Warm);

        follower.Kill();
        await load.MoreAsync(Warm);
        follower.Start();
        await load.MoreAsync(Warm);
        await load.StopAsync();

        await StoreCheck.HoldsAsync(cluster, load);
        Assert.Equal(term, await TermOfAsync(leader)); // Nobody was elected because of a follower.
    });

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Killing_all_three_at_once_under_load_loses_nothing() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var load = Load.Start(cluster);
        await load.MoreAsync(Warm);

        Parallel.ForEach(cluster.Nodes, node => node.Kill());
        foreach (var node in cluster.Nodes)
        {
            node.Start();
        }

        await load.MoreAsync(Warm);
        await load.StopAsync();
        await StoreCheck.HoldsAsync(cluster, load);
    });

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Stopping_and_starting_all_nodes_keeps_data_and_term() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var load = Load.Start(cluster);
        await load.MoreAsync(Warm);
        await load.StopAsync();
        await StoreCheck.HoldsAsync(cluster, load);
        var before = await TermOfAsync(cluster.Nodes[0]);

        foreach (var node in cluster.Nodes)
        {
            Assert.Equal(0, await node.StopAsync());
        }

        foreach (var node in cluster.Nodes)
        {
            node.Start();
        }

        await StoreCheck.HoldsAsync(cluster, load);
        var after = await TermOfAsync(cluster.Nodes[0]);
        Assert.True(after >= before, $"The term went back from {before} to {after}.");
    });

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task A_leader_that_is_stopped_hands_over_without_an_election_timeout() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        var load = Load.Start(cluster);
        await load.MoreAsync(Warm);

        var term = await TermOfAsync(leader);
        Assert.Equal(0, await leader.StopAsync());
        Assert.NotEqual(leader, await cluster.LeaderAsync());
        await UntilLoggedAsync(cluster, $"Starting a vote for term {term + 1}: transfer.");

        await load.MoreAsync(Warm);
        await load.StopAsync();
        await StoreCheck.HoldsAsync(cluster, load);
    });

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task Five_killed_leaders_are_each_noticed_at_once_and_replaced() => Cluster.RunAsync(3, async cluster =>
    {
        const int Kills = 5;
        var durations = new List<TimeSpan>();
        for (var i = 0; i < Kills; i++)
        {
            var term = await TermOfAsync(await cluster.LeaderAsync());
            durations.Add(await cluster.KillLeaderAndWriteAsync($"kill-{i}", $"{i}"));
            await UntilLoggedAsync(cluster, $"Starting a pre-vote for term {term + 1}: connection lost.");
            cluster.Nodes.Single(node => !node.IsRunning).Start();
            await cluster.ConvergeAsync();
        }

        var text = string.Join(", ", durations.Select(duration => $"{duration.TotalMilliseconds:0} ms"));
        TestContext.Current.TestOutputHelper?.WriteLine($"A write succeeded after the kill within: {text}");
        foreach (var node in cluster.Nodes)
        {
            for (var i = 0; i < Kills; i++)
            {
                Assert.Equal($"{i}", await node.GetAsync($"kill-{i}"));
            }
        }
    });

    private static async Task<ulong> TermOfAsync(ClusterNode node) =>
        (await Wait.ForAsync("the status", Wait.Usual, node.StateAsync)).Term;

    private static Task UntilLoggedAsync(Cluster cluster, string text) => Wait.UntilAsync(
        text, Wait.Usual, () => cluster.Running.Any(node => node.Log.Contains(text, StringComparison.Ordinal)));
}
