using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Google.Protobuf;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.OnePort;
using Kvorum.Server.Requests;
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

    [Fact]
    public async Task A_client_that_has_dialled_the_member_keeps_its_connection()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        var context = cluster.Servers[0].Context;
        using var link = new FrozenLink(cluster.Url(1, "").ToString());
        var connections = 0;
        using var direct = new HttpClient(new SocketsHttpHandler { ConnectCallback = ConnectAsync });
        using var balanced = new EtcdClient(link.Url);
        await PutDirectlyAsync();
        await CauseGoAwayAsync(context, balanced, link); // The direct connection is now old enough to be closed too.

        context.Gate.Suspend(true);
        for (var i = 0; i < 3; i++)
        {
            using var refusal = await PutDirectlyAsync();
            Assert.Equal([$"{(int)GrpcStatusCode.Unavailable}"], refusal.Headers.GetValues(GrpcText.StatusHeader));
        }

        Assert.Equal(1, connections);

        async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext to, CancellationToken cancel)
        {
            Interlocked.Increment(ref connections);
            var tcp = new TcpClient();
            await tcp.ConnectAsync(to.DnsEndPoint.Host, to.DnsEndPoint.Port, cancel);
            return tcp.GetStream();
        }

        async Task<HttpResponseMessage> PutDirectlyAsync()
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, cluster.Url(1, "/etcdserverpb.KV/Put"))
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
                Content = new ByteArrayContent([0, 0, 0, 0, (byte)Put.CalculateSize(), .. Put.ToByteArray()])
                {
                    Headers = { ContentType = new(GrpcText.ContentType) },
                },
            };
            return await direct.SendAsync(request, GrpcClient.Cancel);
        }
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
