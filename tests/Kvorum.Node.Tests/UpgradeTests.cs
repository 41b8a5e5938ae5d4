using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.Node.Tests;

/// <summary>Clusters whose members support different cluster versions.</summary>
public sealed class UpgradeTests
{
    private readonly SortedSet<ulong> _old = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_new_cluster_reaches_the_latest_version_and_refuses_an_old_joiner_by_name(int size)
    {
        await using var cluster = await StartAsync(size, 4);
        await FinalizedAsync(cluster);
        cluster[1].Status.RequireClusterVersion(ClusterVersion.Latest, "A feature");
        await cluster[1].FinalizeUpgradeAsync(TestCluster.Patience, Cancel);

        await AddAsync(cluster, 4);
        var hello = new PeerHello(77, Node: 4, To: 1, Incarnation: 44, RememberedIncarnation: 0);
        Assert.StartsWith("member n4 supports cluster version 1, but", cluster[1].Gate.Judge(hello));

        _old.Clear();
        cluster.Join(4);
        await FinalizedAsync(cluster);
    }

    [Fact]
    public async Task Rollback_works_until_the_upgrade_is_finalized()
    {
        await using var cluster = await StartAsync(3, 3);
        await TestCluster.PutAsync(cluster[1], "k", "v");
        await ReplaceAsync(cluster, 3, isOld: false);
        Assert.EndsWith("version 1. Run 'kvorum upgrade finalize'.", TooEarly(cluster[1]));

        await ReplaceAsync(cluster, 2, isOld: true);
        Assert.Contains("older build: 2. Then run", TooEarly(cluster[1]));
        Assert.EndsWith("older build: 2.", await RefusalAsync(cluster[1]));
        Assert.True(cluster[1].Status.IsRollbackPossible);

        await ReplaceAsync(cluster, 2, isOld: false);
        await (await cluster.FollowerAsync()).FinalizeUpgradeAsync(TestCluster.Patience, Cancel);
        await FinalizedAsync(cluster);
        await cluster.ConvergedAsync();
        Assert.Equal("v", await TestCluster.GetAsync(cluster[2], "k"));
        var error = await Assert.ThrowsAsync<DataDirectoryException>(() => ReplaceAsync(cluster, 2, isOld: true));
        Assert.Contains($"needs cluster version {ClusterVersion.Latest}", error.Message);
    }

    [Fact]
    public async Task What_an_old_build_cannot_read_is_not_proposed_until_the_upgrade_is_finalized()
    {
        _old.Add(2);
        await using var cluster = await TestCluster.StartAsync(2, options => options with
        {
            SupportedVersion = _old.Contains(options.Node) ? ClusterVersion.Authentication : ClusterVersion.Latest,
            Limits = CommandLimits.Ceiling,
        });
        var delete = new TxnOperation { DeleteRange = new("k"u8.ToArray(), default) };
        Command[] commands =
        [
            new SetMigration(new(1, MigrationPhase.Compared, 1)),
            new Put("k"u8.ToArray(), new byte[KvLimits.ValueBytesMax + 1]),
            new Txn([], [.. Enumerable.Repeat(delete, Txn.OperationsMax + 1)], []),
        ];
        await TestCluster.PutAsync(cluster[1], "k", "v");
        foreach (var command in commands)
        {
            await Assert.ThrowsAsync<ClusterVersionException>(
                () => cluster[1].ProposeAsync(command, TestCluster.Patience, Cancel));
        }

        _old.Clear();
        await cluster.StopAsync(2);
        cluster.Start(2);
        await TestCluster.UntilAsync("the new build", () => cluster[1].Status.Members
            .All(member => member is { IsConnected: true, SupportedVersion: ClusterVersion.ExactWorkQuota }));
        await cluster[1].FinalizeUpgradeAsync(TestCluster.Patience, Cancel);
        foreach (var command in commands[1..])
        {
            var result = await cluster[1].ProposeAsync(command, TestCluster.Patience, Cancel);
            Assert.Equal(CommandStatus.Ok, result.Status);
        }

        await cluster.ConvergedAsync();
    }

    [Fact]
    public async Task A_learner_that_never_connected_prevents_finalizing()
    {
        await using var cluster = await StartAsync(1, 1);
        await TestCluster.PutAsync(cluster[1], "k", "v");
        await ReplaceAsync(cluster, 1, isOld: false);
        await AddAsync(cluster, 2);
        Assert.EndsWith("not connected: n2.", await RefusalAsync(cluster[1]));
        await Assert.ThrowsAsync<ArgumentException>(
            () => cluster[1].ProposeAsync(new SetClusterVersion(2), TestCluster.Patience, Cancel));
        Assert.True(cluster[1].Status.IsRollbackPossible);
    }

    [Fact]
    public async Task A_wiped_member_does_not_finalize_an_upgraded_cluster()
    {
        await using var cluster = await StartAsync(3, 3);
        await TestCluster.PutAsync(cluster[1], "k", "v");
        await cluster.ConvergedAsync();
        await cluster.StopAsync(3);
        Directory.Delete(cluster.PathOf(3), recursive: true);
        _old.Clear();
        cluster.Start(3);
        await cluster.VotesAsync(3);
        Assert.All(cluster.Nodes, node => Assert.True(node.Status.IsRollbackPossible));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_cluster_starts_and_grows_when_hellos_announce_outdated_fences(int size)
    {
        await using var cluster = new TestCluster(size) { Network = { DelaysHellos = true } };
        for (var node = 1UL; node <= (ulong)size; node++)
        {
            cluster.Start(node);
        }

        await FinalizedAsync(cluster);
        await AddAsync(cluster, 4);
        cluster.Join(4);
        await cluster.VotesAsync(4);
    }

    [Fact]
    public void A_fence_notice_keeps_its_bytes()
    {
        Assert.Equal([0xFE, 2, 0, 1], new FenceNotice(2, WantsReply: true).Encode());
        Assert.Equal(new FenceNotice(258, WantsReply: false), FenceNotice.Decode([0xFE, 2, 1, 0]));
        byte[][] malformed = [[], [0xFE, 2, 0], [0xFE, 2, 0, 2], [0xFE, 2, 0, 1, 0], [3, 2, 0, 1]];
        Assert.All(malformed, frame => Assert.Null(FenceNotice.Decode(frame)));
    }

    private static string TooEarly(KvorumNode node) =>
        Assert.Throws<ClusterVersionException>(() => node.Status.RequireClusterVersion(2, "A feature")).Message;

    private static async Task<string> RefusalAsync(KvorumNode node) =>
        (await Assert.ThrowsAsync<ClusterVersionException>(
            () => node.FinalizeUpgradeAsync(TestCluster.Patience, Cancel))).Message;

    private static Task FinalizedAsync(TestCluster cluster) => TestCluster.UntilAsync("the latest version", () =>
        cluster.Nodes.All(node => node.Status is { IsRollbackPossible: false } status
            && status.ClusterVersion == ClusterVersion.Latest));

    private static async Task AddAsync(TestCluster cluster, ulong node)
    {
        await cluster[1].ChangeMembersAsync(MemberTests.Add(node), isDryRun: false, TestCluster.Patience, Cancel);
        await TestCluster.UntilAsync("the learner", () => cluster[1].Status.Members.Any(m => m.Node == node));
    }

    private Task<TestCluster> StartAsync(int size, ulong old)
    {
        _old.Add(old);
        return TestCluster.StartAsync(size, options => options with { SupportedVersion = VersionOf(options.Node) });
    }

    private int VersionOf(ulong node) => _old.Contains(node) ? ClusterVersion.Initial : ClusterVersion.Latest;

    private async Task ReplaceAsync(TestCluster cluster, ulong node, bool isOld)
    {
        await cluster.StopAsync(node);
        _ = isOld ? _old.Add(node) : _old.Remove(node);
        cluster.Start(node);
        await cluster.LeaderAsync();
        await TestCluster.UntilAsync("current announcements", () => cluster.Nodes.SelectMany(n => n.Status.Members)
            .All(member => member.IsConnected && member.SupportedVersion == VersionOf(member.Node)));
    }
}
