using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>A response is whole, or an error says what happened.</summary>
public sealed class EtcdLargeResponseTests
{
    [Fact]
    public async Task No_response_is_cut_silently()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        var revision = (await etcd.PutAsync("k", new string('x', 1 << 20))).Header.Revision;
        var read = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("k") } };
        var delete = new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("k"), PrevKv = true } };

        var huge = new TxnRequest { Success = { Enumerable.Repeat(read, 100), delete } };
        var refused = await FailureOfAsync(etcd.TxnAsync(huge));
        Assert.Equal((GrpcStatusCode.ResourceExhausted, revision), (refused.Code, await etcd.RevisionAsync()));

        var put = new PutRequest { Key = Bytes("k"), IgnoreValue = true, PrevKv = true };
        Assert.Equal(await etcd.PutAsync(put, Session(1)), await etcd.PutAsync(put, Session(1)));

        var txn = new TxnRequest { Success = { delete } };
        Assert.Single((await etcd.TxnAsync(txn, Session(2))).Responses);
        var repeated = await FailureOfAsync(etcd.TxnAsync(txn, Session(2)));
        Assert.Contains($"applied at revision {revision + 2}", repeated.Detail, StringComparison.Ordinal);

        static (string, string)[] Session(int sequence) =>
            [(KvorumMetadata.Session, "1"), (KvorumMetadata.Sequence, $"{sequence}")];
    }
}
