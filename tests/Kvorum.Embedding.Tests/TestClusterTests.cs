using Kvorum.Embedding.Tests.Running;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Requests;
using Kvorum.Testing;

namespace Kvorum.Embedding.Tests;

/// <summary>The cluster for users' own tests: it must cut, lose and delay what it says, and mend it again.</summary>
public sealed class TestClusterTests
{
    private static readonly TimeSpan Short = TimeSpan.FromSeconds(1);

    public TestClusterTests() => ClusterLimitAttribute.Enter();

    [Fact]
    public async Task A_leader_that_is_cut_off_loses_its_place_and_follows_again_when_the_network_is_healed()
    {
        await using var cluster =
            await KvorumTestCluster.StartStableAsync(nodes: 3, seed: 42, cancellationToken: Until.Cancel);
        var old = await cluster.WaitForLeaderAsync(Until.Cancel);
        await old.Kvorum.PutTextAsync("colour", "red", Until.Cancel);

        cluster.Partition(old);
        var leader = await cluster.WaitForLeaderAsync(Until.Cancel);
        Assert.NotSame(old, leader);
        await leader.Kvorum.PutTextAsync("colour", "blue", Until.Cancel);
        await Assert.ThrowsAnyAsync<KvorumException>(() => old.Kvorum.ReadAsync(
            new Kv.RangeQuery("colour"u8.ToArray(), default), Consistency.Linearizable, Short, Until.Cancel));
        Assert.Equal("red", await old.Kvorum.GetTextAsync("colour", Consistency.Local, Until.Cancel));

        cluster.Heal();
        await Until.TrueAsync(
            "the old leader has what was written without it",
            async () => await old.Kvorum.GetTextAsync("colour", Consistency.Local, Until.Cancel) == "blue");
    }

    [Fact]
    public async Task Nothing_acknowledged_is_lost_when_messages_are_lost_and_late_and_a_node_is_killed()
    {
        const int Writes = 20;
        await using var cluster =
            await KvorumTestCluster.StartAsync(nodes: 3, seed: 7, cancellationToken: Until.Cancel);
        cluster.Disturb(new LinkFaults { LossRate = 0.02, DelayMax = TimeSpan.FromMilliseconds(10) });

        var killed = cluster.PickNode();
        for (var write = 1; write <= Writes; write++)
        {
            if (write == Writes / 2)
            {
                await cluster.KillAsync(killed);
            }

            await AddAsync(cluster.PickNode().Kvorum, write);
        }

        cluster.Heal();
        await cluster.StartAsync(killed, Until.Cancel);
        Assert.True(killed.IsRunning);
        foreach (var node in cluster.Nodes)
        {
            await Until.TrueAsync($"{node} has all of it", async () =>
                await node.Kvorum.GetTextAsync("last", Consistency.Local, Until.Cancel) == $"{Writes}");
        }
    }

    [Fact]
    public async Task A_silent_network_keeps_its_connections_and_elects_nobody()
    {
        await using var cluster = await KvorumTestCluster.StartAsync(nodes: 3, cancellationToken: Until.Cancel);
        var leader = await cluster.WaitForLeaderAsync(Until.Cancel);

        await Until.TrueAsync(
            "all are connected", () => leader.Status.Members.All(member => member.IsConnected));
        cluster.Disturb(new LinkFaults { LossRate = 1 });
        await Until.TrueAsync("nobody leads", () => cluster.Nodes.All(node => node.Status.Leader is null));
        Assert.All(leader.Status.Members, member => Assert.True(member.IsConnected));

        cluster.Heal();
        await cluster.WaitForLeaderAsync(Until.Cancel);
    }

    [Fact]
    public async Task A_stable_cluster_keeps_its_leader_through_a_silence_of_several_election_timeouts()
    {
        await using var cluster = await KvorumTestCluster.StartStableAsync(cancellationToken: Until.Cancel);
        await cluster.Nodes.Select(node => (GatedKvorum)node.Kvorum).SettledAsync();
        var leader = await cluster.WaitForLeaderAsync(Until.Cancel);

        cluster.Disturb(new LinkFaults { LossRate = 1 });
        await Assert.ThrowsAnyAsync<KvorumException>(() => leader.Kvorum.ReadAsync(
            new Kv.RangeQuery("key"u8.ToArray(), default), Consistency.Linearizable, 1.5 * Short, Until.Cancel));

        Assert.All(cluster.Nodes, node => Assert.Equal(leader.Status.Node, node.Status.Leader));
    }

    [Fact]
    public async Task A_stopped_node_says_so_and_its_address_is_the_same_after_a_new_start()
    {
        await using var cluster = await KvorumTestCluster.StartStableAsync(nodes: 3, cancellationToken: Until.Cancel);
        var node = await cluster.WaitForLeaderAsync(Until.Cancel);
        using var http = new HttpClient { BaseAddress = node.ClientUrl };
        Assert.Equal("ok\n", await http.GetStringAsync(new Uri("/livez", UriKind.Relative), Until.Cancel));

        await cluster.StopAsync(node);
        Assert.False(node.IsRunning);
        await Assert.ThrowsAsync<NodeStoppedException>(() => node.Kvorum.PutTextAsync("a", "b", Until.Cancel));
        await (await cluster.WaitForLeaderAsync(Until.Cancel)).Kvorum.PutTextAsync("a", "b", Until.Cancel);

        await cluster.StartAsync(node, Until.Cancel);
        Assert.Equal("ok\n", await http.GetStringAsync(new Uri("/livez", UriKind.Relative), Until.Cancel));
        Assert.Equal("b", await node.Kvorum.GetTextAsync("a", Until.Cancel));
        await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.StartAsync(node, Until.Cancel));
    }

    [Fact]
    public async Task The_data_goes_with_the_cluster()
    {
        var cluster = await KvorumTestCluster.StartAsync(nodes: 1, cancellationToken: Until.Cancel);
        var directory = Path.GetDirectoryName(cluster.Nodes[0].DataPath);
        Assert.True(Directory.Exists(directory));

        await cluster.DisposeAsync();

        Assert.False(Directory.Exists(directory));
    }

    [Fact]
    public void The_same_seed_draws_the_same_fates_for_each_link_and_another_one_others()
    {
        var faults = new LinkFaults { LossRate = 0.3, DelayMax = TimeSpan.FromMilliseconds(100) };
        TimeSpan?[] Fates(int seed, int from, int to)
        {
            var link = new TestLink(seed, from, to);
            link.Disturb(faults);
            return [.. Enumerable.Range(0, 200).Select(_ => link.NextDelay())];
        }

        var fates = Fates(1, 0, 1);
        Assert.Equal(fates, Fates(1, 0, 1));
        Assert.NotEqual(fates, Fates(2, 0, 1));
        Assert.NotEqual(fates, Fates(1, 1, 0));
        Assert.InRange(fates.Count(fate => fate is null), 30, 90);
        Assert.All(fates, fate => Assert.InRange(fate ?? TimeSpan.Zero, TimeSpan.Zero, faults.DelayMax));
    }

    [Theory]
    [InlineData(-0.1, 0, 0)]
    [InlineData(1.1, 0, 0)]
    [InlineData(0, -1, 0)]
    [InlineData(0, 5, 4)]
    [InlineData(0, 0, 10_001)]
    public void Faults_out_of_range_are_refused(double lossRate, int delayMin, int delayMax)
    {
        var faults = new LinkFaults
        {
            LossRate = lossRate,
            DelayMin = TimeSpan.FromMilliseconds(delayMin),
            DelayMax = TimeSpan.FromMilliseconds(delayMax),
        };

        Assert.Throws<ArgumentOutOfRangeException>(faults.Validate);
    }

    /// <summary>Writes the next number, if need be more than once: the number before it must be there.</summary>
    private static async Task AddAsync(IKvorum kvorum, int number)
    {
        await Until.TrueAsync($"{number} is written", async () =>
        {
            try
            {
                var before = await kvorum.FindTextAsync("last", Until.Cancel);
                if (before?.Value == $"{number}")
                {
                    return true; // The outcome was unknown, and it was written.
                }

                Assert.Equal(number == 1 ? null : $"{number - 1}", before?.Value);
                return await kvorum.TryPutTextAsync("last", $"{number}", before?.Revision ?? 0, Until.Cancel);
            }
            catch (KvorumException)
            {
                return false;
            }
        });
    }
}
