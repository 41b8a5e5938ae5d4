using System.Net;
using System.Security.Cryptography;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Protocol.Etcd;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>max-request-bytes and max-txn-ops.</summary>
public sealed class RequestLimitsTests
{
    private const int MiB = 1 << 20;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(100 * MiB, 16L << 30, 32 * MiB)]
    [InlineData(10 * MiB, 192 * MiB, 8 * MiB)]
    [InlineData(1_000, MiB, 1_000)]
    public async Task Limits_are_reduced_to_the_formats_and_the_memory(int asked, long memory, int expected)
    {
        await using var cluster = new TestCluster(nodes: 1);
        var options = cluster.Options(1) with { RequestBytesMax = asked, TxnOperationsMax = 100_000 };
        Assert.Equal(new RequestLimits(expected, 65_535), RequestLimits.Of(options, memory));
        Assert.InRange(CommandLimits.Ceiling.CommandBytes, 0, PeerLimits.FrameBytesMax - MiB);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Every_member_stores_what_one_accepts_and_refuses_by_its_own_limits()
    {
        await using var cluster = new TestCluster(nodes: 3);
        await cluster.StartAsync(Options(1) with { RequestBytesMax = 32 * MiB, TxnOperationsMax = 20_000 });
        await cluster.StartAsync(Options(2) with { RequestBytesMax = 1_000, TxnOperationsMax = 2 });
        var third = await cluster.StartAsync(Options(3));
        await cluster.GetUntilAsync(
            1, "/v1/upgrade", body => body.Contains("\"clusterVersion\":8", StringComparison.Ordinal));
        await third.StopAsync();
        using EtcdClient large = new(cluster.Url(1, "")), small = new(cluster.Url(2, ""));
        await cluster.GetUntilAsync(1, "/v1/kv/none", 404);
        using var watch = await small.WatchAsync();
        await watch.WriteAsync(new WatchRequest { CreateRequest = new() { Key = EtcdClient.Bytes("grpc") } });
        Assert.True((await watch.NextAsync()).Created);

        var value = RandomNumberGenerator.GetBytes((32 * MiB) - 100);
        var put = new PutRequest { Key = EtcdClient.Bytes("grpc"), Value = UnsafeByteOperations.UnsafeWrap(value) };
        await large.PutAsync(put);
        Assert.True((await watch.NextAsync()).Events[0].Kv.Value == put.Value);
        using var raw = new ByteArrayContent(value, 0, 10 * MiB);
        using var json = new StringContent(
            $$"""{"key":"anNvbg==","value":"{{Convert.ToBase64String(value, 0, 10 * MiB)}}"}""");
        (await cluster.Http.PutAsync(cluster.Url(1, "/v1/kv/rest"), raw, Cancel)).EnsureSuccessStatusCode();
        (await cluster.Http.PostAsync(cluster.Url(1, "/v3/kv/put"), json, Cancel)).EnsureSuccessStatusCode();
        var revision = (await large.TxnAsync(Puts(20_000))).Header.Revision;

        Assert.Contains("too many operations", (await EtcdClient.FailureOfAsync(large.TxnAsync(Puts(20_001)))).Detail);
        Assert.Contains("too many operations", (await EtcdClient.FailureOfAsync(small.TxnAsync(Puts(3)))).Detail);
        Assert.Contains("too large", (await EtcdClient.FailureOfAsync(small.PutAsync("k", new('v', 1_001)))).Detail);
        using var over = new ByteArrayContent(value, 0, 1_001);
        using var refused = await cluster.Http.PutAsync(cluster.Url(2, "/v1/kv/k"), over, Cancel);
        Assert.Equal(HttpStatusCode.RequestEntityTooLarge, refused.StatusCode);

        // The third reads all of it from the leader's log, and the second from its own.
        await cluster.Servers[1].StopAsync();
        var second = await cluster.StartAsync(Options(2));
        KvorumServer[] servers = [cluster.Servers[0], second, await cluster.StartAsync(Options(3))];
        await cluster.GetUntilAsync(2, "/v1/kv/none", 404);
        await cluster.GetUntilAsync(3, "/v1/kv/none", 404);
        var hashes = await Task.WhenAll(servers.Select(server => server.Node.HashAsync(new(revision), Cancel)));
        Assert.Equal(CommandStatus.Ok, Assert.Single(hashes.Distinct()).Status);
        foreach (var key in (string[])["rest", "json"])
        {
            var read = await cluster.Http.GetByteArrayAsync(cluster.Url(3, $"/v1/kv/{key}"), Cancel);
            Assert.True(read.AsSpan().SequenceEqual(value.AsSpan(0, 10 * MiB)), key);
        }

        ServerOptions Options(int node) => cluster.Options(node) with { RequestTimeout = TestNode.Patience };
    }

    private static TxnRequest Puts(int count) => new()
    {
        Success =
        {
            Enumerable.Range(0, count)
                .Select(i => new RequestOp { RequestPut = new() { Key = EtcdClient.Bytes($"t{i}") } }),
        },
    };
}
