using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>A watcher that missed nothing knows a revision from which it can resume.</summary>
public sealed class IdleWatcherTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_compaction_or_a_stop_sends_progress_only_to_a_watcher_that_asked_for_it(bool compacts)
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAsync(cluster.Options(1));
        using var etcd = new EtcdClient(cluster.Url(1, "/"));
        await etcd.RevisionAsync();

        // A put is acknowledged before the watchers learn of it. This watcher shows when they have.
        using var witness = cluster.Servers[0].Node.Watch(new("idle"u8.ToArray(), default, StartRevision: 0), _ => { });
        await Wait.UntilAsync("a synced watcher", Wait.Usual, () => witness.Take([]).IsCurrent && witness.IsSynced);
        using var watch = await etcd.WatchAsync();
        foreach (var create in (WatchCreateRequest[])
        [
            new() { Key = Bytes("idle"), WatchId = 1 },
            new() { Key = Bytes("idle"), WatchId = 2, ProgressNotify = true, StartRevision = 1_000 },
            new() { Key = Bytes("idle"), WatchId = 3, ProgressNotify = true },
        ])
        {
            await watch.WriteAsync(new WatchRequest { CreateRequest = create });
            Assert.True((await watch.NextAsync()).Created);
        }

        watch.EndRequests(); // Otherwise HttpClient drops what is unread when the connection closes.
        await etcd.PutAsync("other", "1");
        var revision = (await etcd.PutAsync("other", "2")).Header.Revision;
        await Wait.UntilAsync("the watchers' progress", Wait.Usual, () => witness.CurrentRevision == revision);
        await (compacts ? etcd.CompactAsync(revision) : cluster.Servers[0].StopAsync());

        var told = await watch.NextAsync();
        Assert.Equal((3, revision, 0, false), (told.WatchId, told.Header.Revision, told.Events.Count, told.Canceled));
        if (!compacts)
        {
            Assert.Equal(
                (GrpcStatusCode.Unavailable, "etcdserver: server stopped"), await FailureOfAsync(watch.ReadAsync()));
        }
    }
}
