using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests;

/// <summary>Members come and go while writers run: no failed write, no lost write, no copy that differs.</summary>
[Trait("Campaign", "sample")]
public sealed class MemberTests
{
    private const int Some = 100;

    [Fact]
    public Task A_cluster_grows_from_one_to_five_and_shrinks_to_three() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        var load = Load.Start(cluster);
        await load.MoreAsync(Some);

        for (var count = 2; count <= 5; count++)
        {
            var added = cluster.Join();
            await cluster.VotesAsync(added);
            await load.MoreAsync(Some);
        }

        // The leader first: the hardest to take away.
        var leader = await cluster.LeaderAsync();
        await RemoveAsync(cluster, leader);
        await load.MoreAsync(Some);
        await RemoveAsync(cluster, await cluster.FollowerAsync());
        await load.MoreAsync(Some);

        await load.StopAsync();
        Assert.Equal(3, cluster.Running.Count());
        await StoreCheck.HoldsAsync(cluster, load);
    });

    private static async Task RemoveAsync(Cluster cluster, ClusterNode node)
    {
        var endpoints = string.Join(',', cluster.Running.Select(running => running.ClientUrl));
        using var remove = await KvorumProcess.RunAsync(["member", "remove", node.Name, "--endpoints", endpoints]);
        Assert.True(remove.ExitCode == 0, remove.Errors);
        Assert.Equal(1, await node.Process.WaitForExitAsync(Wait.Usual));
        await cluster.VotesNoMoreAsync(node);
    }
}
