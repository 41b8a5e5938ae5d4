using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>The limit on history, and a node's share of a machine.</summary>
public sealed class HistoryLimitTests
{
    private const int MiB = 1 << 20;
    private const int Limit = 4 * MiB;

    private static readonly string Value = new('v', MiB / 8);
    private static readonly TimeSpan Instant = TimeSpan.FromMilliseconds(10);

    [Fact]
    public Task The_limit_spares_recent_history() => KeepsHistoryAsync(
        options => options with { HistoryBytesMax = Limit, RecentHistory = TimeSpan.FromHours(1) },
        keys: 1, limitsHistory: true);

    [Fact]
    public Task The_limit_needs_its_cluster_version() => KeepsHistoryAsync(
        options => options with { HistoryBytesMax = Limit, SupportedVersion = ClusterVersion.Migration },
        keys: 1, limitsHistory: false);

    [Fact]
    public Task Live_data_does_not_count_towards_the_limit() => KeepsHistoryAsync(
        options => options with { HistoryBytesMax = Limit },
        keys: 128, limitsHistory: true);

    [Fact]
    public Task The_share_spares_a_node_that_keeps_all_history() => KeepsHistoryAsync(
        options => options with { MachineShareBytes = 8 * MiB, KeepsAllHistory = true },
        keys: 1, limitsHistory: false);

    [Fact]
    public Task The_share_spares_recent_history_if_live_data_exceeds_it() => KeepsHistoryAsync(
        options => options with { MachineShareBytes = 8 * MiB, RecentHistory = TimeSpan.FromHours(1) },
        keys: 72, limitsHistory: false);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_smallest_limit_bounds_every_member_whatever_the_retention(bool keepsAll)
    {
        await using var cluster = await TestCluster.StartAsync(3, options => options with
        {
            HistoryBytesMax = (long)(options.Node - 1) * Limit,
            RecentHistory = Instant,
            KeepsAllHistory = keepsAll,
            HistoryAge = keepsAll ? null : TimeSpan.FromHours(1),
        });

        await WriteAsync(cluster[1], 3 * Limit, keys: 4);

        await TestCluster.UntilAsync("the trim", () => cluster.Nodes.All(
            node => node.Status is { CompactedRevision: > 0, HistoryBytes: < Limit + (2 * MiB / 8) }));
        Assert.InRange(cluster[1].Status.HistoryBytes, Limit, Limit + MiB);
        Assert.Equal(4, cluster[1].Status.KeyCount);
        Assert.False(cluster[2].Status.TrimsHistory);
    }

    [Fact]
    public async Task A_limit_does_not_prevent_the_alarm_of_a_node_that_keeps_all_history()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            HistoryBytesMax = 4 * Limit,
            EngineBytesMax = Limit,
            KeepsAllHistory = true,
        });

        await WriteAsync(cluster[1], Limit, keys: 1);

        Assert.Equal(CommandStatus.SpaceExceeded, (await TestCluster.PutAsync(cluster[1], "k", Value)).Status);
    }

    [Theory]
    [InlineData(1, 7)]
    [InlineData(72, 4)] // The live data exceeds the share, and still fits.
    public async Task History_gives_way_to_the_other_nodes_of_a_machine(int keys, int keptMiB)
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            MachineShareBytes = 8 * MiB,
            RecentHistory = keys == 1 ? TimeSpan.FromHours(1) : Instant,
        });

        await WriteAsync(cluster[1], 20 * MiB, keys);

        await TestCluster.UntilAsync("the trim", () => cluster[1].Status is { CompactedRevision: > 0 } status
            && status.HistoryBytes < (keptMiB + 1) * MiB);
        Assert.InRange(cluster[1].Status.HistoryBytes, (keptMiB - 0.2) * MiB, (keptMiB + 1) * MiB);
    }

    [Fact]
    public async Task Deleting_live_data_that_fills_the_share_can_be_undone()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with
        {
            TickInterval = TimeSpan.FromMilliseconds(1),
            MachineShareBytes = 8 * MiB,
            RecentHistory = Instant,
        });
        var node = cluster[1];
        await WriteAsync(node, 9 * MiB, keys: 72);
        await TestCluster.UntilAsync("two chances to trim", Aged(node));
        var loaded = node.Status.Revision;

        var deleteAll = new DeleteRange(new byte[] { 0 }, new byte[] { 0 });
        await node.ProposeAsync(deleteAll, TestCluster.Patience, TestContext.Current.CancellationToken);
        await TestCluster.UntilAsync("two more", Aged(node));

        Assert.Equal(0, node.Status.KeyCount);
        Assert.InRange(node.Status.CompactedRevision, 0, loaded);
    }

    /// <summary>Writes four times the limit, and checks that no history is dropped.</summary>
    private static async Task KeepsHistoryAsync(Func<NodeOptions, NodeOptions> change, int keys, bool limitsHistory)
    {
        await using var cluster = await TestCluster.StartAsync(1, options => change(options with
        {
            TickInterval = TimeSpan.FromMilliseconds(1),
            RecentHistory = Instant,
        }));
        var node = cluster[1];

        await WriteAsync(node, 4 * Limit, keys);
        await TestCluster.UntilAsync("two chances to trim", Aged(node));

        Assert.Equal(0, node.Status.CompactedRevision);
        Assert.Equal(limitsHistory, node.Status.LimitsHistory);
    }

    /// <summary>The age of the oldest revision counts the ticks of the trimmer.</summary>
    private static Func<bool> Aged(KvorumNode node)
    {
        var since = node.Status.OldestRevisionAge ?? TimeSpan.Zero;
        return () => node.Status.OldestRevisionAge > since + TimeSpan.FromSeconds(2.5);
    }

    private static async Task WriteAsync(KvorumNode node, int bytes, int keys)
    {
        for (var i = 0; i < bytes / Value.Length; i++)
        {
            Assert.Equal(CommandStatus.Ok, (await TestCluster.PutAsync(node, $"{i % keys}", Value)).Status);
        }
    }
}
