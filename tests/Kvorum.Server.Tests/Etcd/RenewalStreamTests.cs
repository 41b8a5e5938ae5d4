using System.Buffers;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Etcd;

public sealed class RenewalStreamTests
{
    [Theory]
    [InlineData(10_000, true)]
    [InlineData(50, false)]
    public async Task Renewals_on_one_stream_share_their_syncs_and_are_answered_in_order(int renewals, bool hasMemory)
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        await etcd.GrantAsync(600, id: 7_000);
        var requests = new ArrayBufferWriter<byte>();
        for (var id = 1; id <= renewals; id++)
        {
            GrpcFraming.Write(requests, new LeaseKeepAliveRequest { ID = id });
        }

        using var stream = await etcd.KeepAliveAsync();
        var budget = cluster.Servers[0].Context.Budget;
        await stream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 });
        await stream.NextAsync();
        budget.Overdraw(MemoryUse.Small, hasMemory ? 0 : 2 * budget.LimitOf(Pool.Requests));
        var idleBytes = budget.BytesOf(MemoryUse.Small);
        var writing = stream.WriteRawAsync(requests.WrittenSpan.ToArray());
        for (var id = 1; id <= renewals; id++)
        {
            var response = await stream.NextAsync();
            Assert.Equal((id, id == 7_000 ? 600 : 0), (response.ID, response.TTL));
        }

        await writing;
        await Wait.UntilAsync(
            "the batch's memory", Peers.TestNode.Patience, () => budget.BytesOf(MemoryUse.Small) == idleBytes);
        var (_, metrics) = await cluster.GetAsync(1, "/metrics");
        var syncs = metrics.Split("\netcd_disk_wal_fsync_duration_seconds_count ")[1].Split('\n')[0];
        var (least, most) = hasMemory ? (1, renewals / 2) : (renewals, 2 * renewals);
        Assert.InRange(long.Parse(syncs, null), least, most);
    }
}
