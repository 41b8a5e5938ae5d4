using System.Buffers;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Etcd;

public sealed class RenewalStreamTests
{
    [Fact]
    public async Task Renewals_on_one_stream_share_their_syncs_and_are_answered_in_order()
    {
        const int Renewals = 10_000;
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        await etcd.GrantAsync(600, id: 7_000);
        var requests = new ArrayBufferWriter<byte>();
        for (var id = 1; id <= Renewals; id++)
        {
            GrpcFraming.Write(requests, new LeaseKeepAliveRequest { ID = id });
        }

        using var stream = await etcd.KeepAliveAsync();
        var writing = stream.WriteRawAsync(requests.WrittenSpan.ToArray());
        for (var id = 1; id <= Renewals; id++)
        {
            var response = await stream.NextAsync();
            Assert.Equal((id, id == 7_000 ? 600 : 0), (response.ID, response.TTL));
        }

        await writing;
        var (_, metrics) = await cluster.GetAsync(1, "/metrics");
        var syncs = metrics.Split("\netcd_disk_wal_fsync_duration_seconds_count ")[1].Split('\n')[0];
        Assert.InRange(long.Parse(syncs, null), 1, Renewals / 2);
    }
}
