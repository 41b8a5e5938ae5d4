using Kvorum.Node;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Hosting;

namespace Kvorum.Server.Tests.Etcd;

public sealed class ImpairedLockTests
{
    [Fact]
    public async Task A_call_that_an_impairment_ends_leaves_its_key_for_the_retry()
    {
        var cancel = TestContext.Current.CancellationToken;
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAllAsync();
        var sick = cluster.Servers.Single(server => server.ClientUrls[0].Port == cluster.ClientPort(2)).Node;
        using var healthy = new EtcdClient(cluster.Url(1, "/"));
        using var impaired = new EtcdClient(cluster.Url(2, "/"));
        await healthy.GrantAsync(600, id: 1);
        await healthy.GrantAsync(600, id: 2);
        await LockAsync(healthy, lease: 1);
        var waiting = LockAsync(impaired, lease: 2);
        await cluster.GetUntilAsync(2, "/metrics", text => text.Contains("\netcd_debugging_mvcc_watcher_total 1\n"));

        using var release = new ManualResetEventSlim();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var stall = sick.AskApplierAsync(_ => entered.TrySetResult() && release.Wait(TimeSpan.FromMinutes(1)), cancel);
        await entered.Task;
        try
        {
            await healthy.PutAsync("is not applied", "1");
            Assert.Equal(GrpcStatusCode.Unavailable, (await EtcdClient.FailureOfAsync(waiting)).Code);
        }
        finally
        {
            release.Set();
            await stall;
        }

        await sick.WaitForAsync(status => status.Impairment is Impairment.None);
        await impaired.PutAsync("follows all that this node has proposed", "1");
        Assert.Equal(2, (await healthy.GetAsync("l/", "l0")).Count);
    }

    private static Task<LockResponse> LockAsync(EtcdClient etcd, long lease) => etcd.Grpc.UnaryAsync(
        "/v3lockpb.Lock/Lock", new LockRequest { Name = EtcdClient.Bytes("l"), Lease = lease }, LockResponse.Parser);
}
