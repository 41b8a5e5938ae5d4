using Kvorum.Kv;

namespace Kvorum.Node.Tests;

public sealed class LeaderPlacementTests
{
    [Theory]
    [InlineData(ClusterVersion.Migration)]
    [InlineData(ClusterVersion.Unattended)]
    [Trait("Leadership", "unstable")]
    public async Task Leadership_stays_while_all_disks_are_slow_and_moves_when_only_the_leaders_is(int version)
    {
        var limit = TimeSpan.FromMilliseconds(300);
        await using var cluster = new TestCluster(
            3, options => options with { SlowSyncMax = limit, SupportedVersion = version });
        UnwellDisk[] disks = [new(), new(), new()];
        for (var node = 1UL; node <= 3; node++)
        {
            cluster.Disks[node] = disks[node - 1];
            cluster.Start(node);
        }

        await TestCluster.UntilAsync("the version", () => cluster.Nodes.All(n => n.Status.ClusterVersion == version));
        await cluster.ConvergedAsync();
        var leader = await cluster.LeaderAsync();
        Array.ForEach(disks, disk => disk.HangSyncs());
        try
        {
            var write = TestCluster.PutAsync(leader, "key", "value");
            await TestCluster.UntilAsync("a long sync", () => leader.Syncs.Age > 3 * limit);
            Assert.Equal(0, leader.Metrics.LeaderMovesFor(LeaderMoveReason.SlowDisk));

            Array.ForEach([.. disks.Where(disk => disk != cluster.Disks[leader.Status.Node])], d => d.LetSyncsGo());
            await write;
            await TestCluster.UntilAsync("a move", () => leader.Metrics.LeaderMovesFor(LeaderMoveReason.SlowDisk) > 0);
        }
        finally
        {
            Array.ForEach(disks, disk => disk.LetSyncsGo());
        }
    }

    [Fact]
    public async Task The_highest_priority_leads_and_hands_over_to_the_next_when_it_stops()
    {
        await using var cluster = await TestCluster.StartAsync(
            3, options => options with { LeaderPriority = (int)options.Node - 1 });
        await TestCluster.UntilAsync("node 3 leads", () => cluster[3].Status.Role is NodeRole.Leader);
        await TestCluster.UntilAsync(
            "all priorities", () => cluster[3].Status.Members.All(m => m.LeaderPriority == (int)m.Node - 1));
        await cluster.StopAsync(3);
        await TestCluster.UntilAsync("node 2 leads", () => cluster[1].Status.Leader == 2);
    }

    [Fact]
    public async Task Transfers_fail_no_write_on_any_node()
    {
        // A long election timeout, so that a busy machine causes no election of its own.
        await using var cluster = await TestCluster.StartAsync(3, options => options with { ElectionTicks = 400 });
        var transfers = TransferAsync();
        await Task.WhenAll([transfers, .. cluster.Nodes.Concat(cluster.Nodes).Select(WriteAsync)]);

        async Task TransferAsync()
        {
            for (var i = 0; i < 10; i++)
            {
                var leader = await cluster.LeaderAsync();
                await TestCluster.PutAsync(leader, "round", $"{i}");
                await leader.TransferLeadershipAsync(null, TestCluster.Patience, TestContext.Current.CancellationToken);
            }
        }

        async Task WriteAsync(KvorumNode node)
        {
            while (!transfers.IsCompleted)
            {
                await TestCluster.PutAsync(node, "key", "value");
            }
        }
    }
}
