using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>Users and roles across upgrades, restarts and the node's own proposals.</summary>
public sealed class AuthTests
{
    private static readonly AuthChange AddRoot = new(AuthAction.AddUser) { User = "root" };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nothing_of_version_3_is_logged_until_the_upgrade_is_finalized()
    {
        var version = ClusterVersion.IncrementalAppend;
        await using var cluster = await TestCluster.StartAsync(1, node => node with { SupportedVersion = version });
        await cluster[1].FinalizeUpgradeAsync(TestCluster.Patience, Cancel);
        await cluster.StopAsync(1);
        version = ClusterVersion.Authentication;
        cluster.Start(1);
        var error = await Assert.ThrowsAsync<ClusterVersionException>(() => RunAsync(cluster[1], AddRoot));
        Assert.EndsWith("is at version 2. Run 'kvorum upgrade finalize'.", error.Message);

        // One fingerprint for two senders shows that neither is in the log.
        var put = TestCluster.PutOf("k", "v") with { Session = new(1, 1) };
        await RunAsync(cluster[1], put with { Identity = new("a", 1) }, put with { Identity = new("b", 1) });
        await cluster[1].FinalizeUpgradeAsync(TestCluster.Patience, Cancel);
        await RunAsync(cluster[1], AddRoot);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restarted_node_is_never_known_to_be_open(bool hasSnapshot)
    {
        await using var cluster = await TestCluster.StartAsync(2);
        await EnableAsync(cluster[1]);
        await (hasSnapshot ? cluster[1].TakeSnapshotAsync(Cancel) : Task.CompletedTask);
        await cluster.StopAsync(2);
        await cluster.StopAsync(1);
        File.Delete(Path.Combine(cluster.PathOf(1), AppliedFile.Name)); // As after a crash.
        cluster.Start(1);
        Assert.Equal((hasSnapshot, hasSnapshot), (cluster[1].StartState.IsAuthKnown, cluster[1].Auth.IsEnabled));
        if (!hasSnapshot)
        {
            await Assert.ThrowsAsync<NoLeaderException>(() => cluster[1].CaptureAsync(Cancel));
        }

        cluster.Start(2);
        await TestCluster.UntilAsync("known permissions", () => cluster[1].StartState.IsAuthKnown);
        Assert.True(cluster[1].Auth.IsEnabled);
    }

    [Fact]
    public async Task A_protected_node_compacts_and_raises_its_space_alarm()
    {
        await using var cluster = await TestCluster.StartAsync(
            1, options => options with { HistoryAge = TimeSpan.FromSeconds(1), EngineBytesMax = 1 << 20 });
        await EnableAsync(cluster[1]);
        var put = TestCluster.PutOf("k", "v");
        await RunAsync(cluster[1], put, put with { Value = new byte[1 << 20] });
        await TestCluster.UntilAsync(
            "a compaction and an alarm", () => cluster[1].Status is { CompactedRevision: > 0, Alarms.Count: 1 });
    }

    [Fact]
    public async Task A_retry_rereads_large_rows_only_while_its_user_may()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var node = cluster[1];
        await EnableAsync(node);
        var grant = new AuthChange(AuthAction.GrantRole) { User = "bob", Role = "root" };
        var put = TestCluster.PutOf("k", new string('v', KvLimits.RecordedDetailBytesMax));
        await RunAsync(node, AddRoot with { User = "bob" }, grant, put);
        put = put with { ReturnPrevious = true, Session = new(1, 1), Identity = new("bob", node.Auth.Revision) };
        Assert.IsType<KeyValue>((await RunAsync(node, put, put)).Detail);
        var retried = await RunAsync(node, grant with { Action = AuthAction.RevokeRole }, put);
        Assert.Equal(new CommandResult(CommandStatus.Ok, 3) { IsDetailDropped = true }, retried);
    }

    internal static Task EnableAsync(KvorumNode node) => RunAsync(
        node, AddRoot, AddRoot with { Action = AuthAction.GrantRole, Role = "root" },
        new AuthChange(AuthAction.Enable));

    private static async Task<CommandResult> RunAsync(KvorumNode node, params Command[] commands)
    {
        CommandResult result = default;
        foreach (var command in commands)
        {
            result = await node.ProposeAsync(
                command with { Identity = command.Identity ?? AuthIdentity.Trusted }, TestCluster.Patience, Cancel);
            Assert.Equal(CommandStatus.Ok, result.Status);
        }

        return result;
    }
}
