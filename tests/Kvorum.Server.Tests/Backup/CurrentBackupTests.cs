using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Backup;

/// <summary>A backup holds every write that was acknowledged before it began, or fails.</summary>
public sealed class CurrentBackupTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_member_without_a_quorum_gives_only_a_local_backup()
    {
        await using var cluster = new TestCluster(2);
        var alone = await cluster.StartAsync(cluster.Options(1) with { RequestTimeout = TimeSpan.FromSeconds(1) });
        var other = await cluster.StartAsync(cluster.Options(2));
        await cluster.SettledAsync();
        var revision = await alone.Node.PutTextAsync("key", "value", Cancel);
        await other.StopAsync();

        var refusal = await Assert.ThrowsAsync<GrpcException>(() => SaveAsync(cluster));
        Assert.Equal(GrpcStatusCode.FailedPrecondition, refusal.Code);
        Assert.Contains("snapshot save --local", refusal.Detail, StringComparison.Ordinal);
        Assert.Equal(revision, await SaveAsync(cluster, (KvorumMetadata.LocalSnapshot, "true")));

        // An embedded node's capture waits for the quorum too.
        await Assert.ThrowsAnyAsync<KvorumException>(() => alone.Context.Gate.ForServer().CaptureAsync(Cancel));
    }

    [Theory]
    [InlineData(AlarmKind.Corrupt)]
    [InlineData(AlarmKind.SpaceExceeded)]
    internal async Task An_alarm_prevents_no_backup(AlarmKind alarm)
    {
        await using var cluster = new TestCluster(1);
        await cluster.StartAllAsync();
        var node = cluster.Servers[0].Node;
        var revision = await node.PutTextAsync("key", "value", Cancel);
        await node.ProposeAsync(new SetAlarm(new(node.Status.Node, alarm), true), Wait.Usual, Cancel);

        Assert.Equal(revision, await SaveAsync(cluster));
    }

    /// <summary>Begins a backup from n1, and returns its revision.</summary>
    internal static async Task<long> SaveAsync(TestCluster cluster, params (string, string)[] metadata)
    {
        using var client = new EtcdClient(cluster.Url(1, ""));
        using var backup = await client.Grpc.OpenAsync(
            "/etcdserverpb.Maintenance/Snapshot", V3.SnapshotResponse.Parser, metadata);
        await backup.WriteAsync(new V3.SnapshotRequest());
        backup.EndRequests();
        return (await backup.NextAsync()).Header.Revision;
    }
}
