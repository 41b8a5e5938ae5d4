using System.Security.Cryptography;
using Google.Protobuf;
using Kvorum.Server.OnePort;
using Kvorum.Server.Tests.Hosting;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>How a connection ends that a node closes because it cannot serve.</summary>
public sealed class GoAwayTests
{
    private const int ValueBytes = 400_000;
    private const string Backup = "/etcdserverpb.Maintenance/Snapshot";

    private static readonly V3.PutRequest Put = new() { Key = EtcdClient.Bytes("k") };

    [Fact]
    public async Task The_last_response_arrives_whole_over_a_thin_link()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        var context = cluster.Servers[0].Context;
        using var link = new FrozenLink(cluster.Url(1, "").ToString());
        using var client = new EtcdClient(link.Url);
        var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(ValueBytes));
        await client.PutAsync(new V3.PutRequest(Put) { Value = value });
        using var backup = await client.Grpc.OpenAsync(Backup, V3.SnapshotResponse.Parser);
        await CauseGoAwayAsync(context, client, link);

        link.BytesPerSecond = ValueBytes;
        await backup.WriteAsync(new V3.SnapshotRequest());
        backup.EndRequests();
        var bytes = 0;
        while (await backup.ReadAsync() is { } part)
        {
            bytes += part.Blob.Length;
        }

        Assert.InRange(bytes, ValueBytes, 2 * ValueBytes);
    }

    [Fact]
    public async Task A_client_that_never_closes_loses_the_connection()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        var context = cluster.Servers[0].Context;
        using var link = new FrozenLink(cluster.Url(1, "").ToString());
        using var client = new EtcdClient(link.Url);
        await client.PutAsync(Put);
        using var backup = await client.Grpc.OpenAsync(Backup, V3.SnapshotResponse.Parser);
        await CauseGoAwayAsync(context, client, link);
        var count = context.Connections.Occupancy.Count;

        link.Pause(Timeout.InfiniteTimeSpan, ofResponses: true);
        await backup.WriteAsync(new V3.SnapshotRequest());
        backup.EndRequests();

        await Wait.UntilAsync(
            "the end of the connection", ConnectionLimits.Linger + Wait.Usual,
            () => context.Connections.Occupancy.Count < count);
    }

    /// <summary>Pauses the node until the client has a second connection. Its open calls keep the first.</summary>
    private static async Task CauseGoAwayAsync(ServerContext context, EtcdClient client, FrozenLink link)
    {
        context.Gate.Suspend(true);
        await Wait.UntilAsync("a second connection", Wait.Usual, async () =>
        {
            await EtcdClient.FailureOfAsync(client.PutAsync(Put));
            return link.Accepted > 1;
        });
        context.Gate.Suspend(false);
    }
}
