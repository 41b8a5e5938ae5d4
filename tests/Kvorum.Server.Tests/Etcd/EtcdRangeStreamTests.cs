using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Ranges that are sent while they are read: Range, its JSON form, and RangeStream.</summary>
public sealed class EtcdRangeStreamTests
{
    [Fact]
    public async Task Every_form_has_the_rows_that_a_transaction_reads()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        var (random, lease) = (new Random(1), (await etcd.GrantAsync(600, id: -7)).ID);
        for (var i = 0; i < 150; i++)
        {
            var value = new string('v', random.GetItems([0, 1, 127, 128, 20_000, 70_000], 1)[0]);
            await etcd.PutAsync($"{random.Next(100):d2}", value, i % 3 == 0 ? lease : 0);
        }

        for (var i = 0; i < 30; i++)
        {
            var request = new RangeRequest
            {
                Key = Bytes($"{random.Next(30):d2}"),
                RangeEnd = Bytes(i % 10 == 9 ? "" : i % 2 == 0 ? "\0" : $"{random.Next(100):d2}"),
                Limit = random.Next(2) * random.Next(60),
                Revision = random.Next(2) * random.Next(150),
                KeysOnly = i % 5 == 1,
                CountOnly = i % 11 == 10,
                SortOrder = (RangeRequest.Types.SortOrder)random.Next(3),
                MinModRevision = i % 7 == 3 ? 60 : 0,
            };
            var txn = await etcd.TxnAsync(new TxnRequest { Success = { new RequestOp { RequestRange = request } } });
            var expected = new RangeResponse(txn.Responses[0].ResponseRange) { Header = txn.Header };

            Assert.True(expected.Equals(await etcd.RangeAsync(request)), $"{request}");
            Assert.True(expected.Equals(await JsonAsync(cluster, request)), $"{request} as JSON");
            if (request is { MinModRevision: 0, SortOrder: not RangeRequest.Types.SortOrder.Descend })
            {
                Assert.True(expected.Equals(await MergeAsync(await OpenAsync(etcd, request))), $"{request} streamed");
            }
            else
            {
                var refused = await FailureOfAsync(MergeAsync(await OpenAsync(etcd, request)));
                Assert.Equal(GrpcStatusCode.Unimplemented, refused.Code);
            }
        }

        await etcd.CompactAsync(100);
        foreach (var revision in new[] { 99, 999 })
        {
            var request = new RangeRequest { Key = Bytes("0"), RangeEnd = Bytes("\0"), Revision = revision };
            var refused = await FailureOfAsync(etcd.RangeAsync(request));
            Assert.Equal(GrpcStatusCode.OutOfRange, refused.Code);
            Assert.Equal(refused, await FailureOfAsync(MergeAsync(await OpenAsync(etcd, request))));
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_range_may_exceed_the_memory_budget_and_64_MiB_except_for_the_dotnet_client()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAsync(cluster.Options(1) with { BudgetBytes = 16 << 20 });
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        await Task.WhenAll(Enumerable.Range(0, 2).Select(async half =>
        {
            for (var i = 0; i < 33; i++)
            {
                await etcd.PutAsync($"k{half}{i:d2}", new string('v', 1 << 20));
            }
        }));
        var all = new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") };
        var limited = new RangeRequest(all) { Limit = 100 };

        Assert.Equal((66, false, 66), Shape(await etcd.RangeAsync(all)));
        Assert.Equal((66, false, 66), Shape(await etcd.RangeAsync(limited)));
        Assert.Equal((63, true, 66), Shape(await etcd.RangeAsync(limited, (KvorumMetadata.Hints, "2"))));
        var (page, uncounted) = (new RangeRequest(all) { Limit = 1_000 }, (KvorumMetadata.SkipCount, "true"));
        Assert.Equal((66, false, 66), Shape(await etcd.RangeAsync(page, uncounted)));
        Assert.Equal((63, true, 66), Shape(await etcd.RangeAsync(page, (KvorumMetadata.Hints, "2"))));
        Assert.Equal((15, true, 15), Shape(await etcd.RangeAsync(limited, (KvorumMetadata.Hints, "2"), uncounted)));
        var refused = await FailureOfAsync(etcd.RangeAsync(all, (KvorumMetadata.Hints, "2")));
        Assert.Equal(GrpcStatusCode.ResourceExhausted, refused.Code);

        static (int, bool, long) Shape(RangeResponse response) => (response.Kvs.Count, response.More, response.Count);
    }

    [Fact]
    public async Task A_stream_needs_its_permission_to_the_end()
    {
        await using var cluster = await SecuredCluster.StartAsync();
        using var etcd = new EtcdClient(cluster.Nodes.Url(1, "/"));
        var alice = ("token", await cluster.LogInAsync("alice"));
        for (var i = 0; i < 40; i++) // More than the buffers between the two ends can take.
        {
            await etcd.PutAsync(new PutRequest { Key = Bytes($"app/{i}"), Value = Bytes(new('v', 1 << 20)) }, alice);
        }

        var beyond = new RangeRequest { Key = Bytes("app/"), RangeEnd = Bytes("\0") };
        Assert.Equal(GrpcStatusCode.PermissionDenied, (await FailureOfAsync(etcd.RangeAsync(beyond, alice))).Code);
        using var refused = await OpenAsync(etcd, beyond, alice);
        Assert.Equal(GrpcStatusCode.PermissionDenied, (await FailureOfAsync(refused.NextAsync())).Code);

        var stream = await OpenAsync(etcd, new RangeRequest(beyond) { RangeEnd = Bytes("app0") }, alice);
        Assert.Single((await stream.NextAsync()).RangeResponse.Kvs);
        await cluster.RevokeAppAsync();
        Assert.Equal(GrpcStatusCode.PermissionDenied, (await FailureOfAsync(MergeAsync(stream))).Code);
    }

    private static async Task<GrpcStream<RangeStreamResponse>> OpenAsync(
        EtcdClient etcd, RangeRequest request, params (string, string)[] metadata)
    {
        var stream = await etcd.Grpc.OpenAsync("/etcdserverpb.KV/RangeStream", RangeStreamResponse.Parser, metadata);
        await stream.WriteAsync(request);
        stream.EndRequests();
        return stream;
    }

    private static async Task<RangeResponse> MergeAsync(GrpcStream<RangeStreamResponse> stream)
    {
        using var owned = stream;
        var merged = new RangeResponse();
        while (await stream.ReadAsync() is { } chunk)
        {
            Assert.Equal((null, false, 0), (merged.Header, merged.More, merged.Count)); // Only the last has them.
            merged.MergeFrom(chunk.RangeResponse);
        }

        return merged;
    }

    private static async Task<RangeResponse> JsonAsync(TestCluster cluster, RangeRequest request)
    {
        using var body = new StringContent($"{request}", null, "application/json");
        using var response = await cluster.Http.PostAsync(cluster.Url(1, "/v3/kv/range"), body, GrpcClient.Cancel);
        return RangeResponse.Parser.ParseJson(await response.Content.ReadAsStringAsync(GrpcClient.Cancel));
    }
}
