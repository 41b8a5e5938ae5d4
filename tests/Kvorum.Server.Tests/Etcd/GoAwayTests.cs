using System.Security.Cryptography;
using Google.Protobuf;
using Kvorum.Server.OnePort;
using Kvorum.Server.Tests.Hosting;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>What becomes of the open calls of a connection that a node closes because it cannot serve.</summary>
public sealed class GoAwayTests
{
    private const int ValueBytes = 400_000;

    [Fact]
    public async Task The_last_response_arrives_whole_over_a_thin_link_and_then_the_connection_ends()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        var context = cluster.Servers[0].Context;
        using var link = new FrozenLink(cluster.Url(1, "").ToString());
        using var client = new EtcdClient(link.Url);
        var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(ValueBytes));
        await client.PutAsync(new V3.PutRequest { Key = EtcdClient.Bytes("k"), Value = value });
        using var backup = await client.Grpc.OpenAsync("/etcdserverpb.Maintenance/Snapshot", V3.SnapshotResponse.Parser);

        context.Gate.Suspend(true);
        await Wait.UntilAsync("a second connection", Wait.Usual, async () =>
        {
            await EtcdClient.FailureOfAsync(client.PutAsync(new V3.PutRequest { Key = EtcdClient.Bytes("k") }));
            return link.Accepted > 1;
        });
        context.Gate.Suspend(false);
        link.BytesPerSecond = ValueBytes;
        await backup.WriteAsync(new V3.SnapshotRequest());
        backup.EndRequests();
        var bytes = 0;
        while (await backup.ReadAsync() is { } part)
        {
            bytes += part.Blob.Length;
        }

        Assert.InRange(bytes, ValueBytes, 2 * ValueBytes);
        client.Dispose();
        await Wait.UntilAsync(
            "the end of the connections", ConnectionLimits.Linger / 2,
            () => context.Connections.Occupancy.Count == 0);
    }
}
