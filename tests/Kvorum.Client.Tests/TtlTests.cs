using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Client.Tests;

/// <summary>Keys with a time to live, through the client, the cache, REST and the command line.</summary>
public sealed class TtlTests
{
    private static readonly PutOptions Hour = new() { Ttl = TimeSpan.FromHours(1) };

    [Fact]
    [Trait("Campaign", "sample")]
    public Task Each_way_takes_one_log_entry_and_leaves_one_lease() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        await using var services = new ServiceCollection().AddSingleton(client).AddKvorumCache().BuildServiceProvider();
        var cache = services.GetRequiredService<IDistributedCache>();
        var entry = new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = Hour.Ttl };
        await client.PutAsync("cache/k", "opens the session", Hour);
        Func<Task>[] writes =
        [
            () => client.PutAsync("cache/k", "v", Hour),
            () => cache.SetAsync("k", [1], entry),
            async () => Assert.Equal(204, (await node.SendAsync(HttpMethod.Put, "/v1/kv/cache/k?ttl=3600")).Status),
        ];
        foreach (var write in writes)
        {
            Assert.Equal(1, await EntriesOfAsync(write));
            await AssertOnlyLeaseAsync(client, "cache/k", Hour.Ttl);
        }

        var endpoints = $"--endpoints={node.ClientUrl}";
        using var put = await KvorumProcess.RunAsync(["put", "cache/k", "v", "--ttl", "2h", endpoints]);
        Assert.Equal("OK", put.Output.Trim());
        await AssertOnlyLeaseAsync(client, "cache/k", TimeSpan.FromHours(2));
        using var both = await KvorumProcess.RunAsync(["put", "k", "v", "--ttl=1", "--lease=1", endpoints]);
        Assert.Contains("--lease or --ttl", both.Errors, StringComparison.Ordinal);

        Assert.Equal(1, await EntriesOfAsync(() => cache.RemoveAsync("k")));
        await Assert.ThrowsAsync<KvorumRefusedException>(() => client.PutAsync("k", new byte[2 << 20], Hour));
        await Assert.ThrowsAsync<KvorumRefusedException>(
            () => client.PutAsync("k", "v", new PutOptions { Ttl = TimeSpan.MaxValue }));
        Assert.Equal(400, (await node.SendAsync(HttpMethod.Put, "/v1/kv/k?ttl=0")).Status);
        Assert.Empty(await client.ListLeasesAsync());

        async Task<int> EntriesOfAsync(Func<Task> write)
        {
            var before = await IndexAsync();
            await write();
            return (int)(await IndexAsync() - before);
        }

        // A node updates its status once a tick, so it can trail the response to a write.
        async Task<ulong> IndexAsync()
        {
            var revision = (await client.ListAsync(KeyRange.Prefix("none/"))).Revision;
            var current = await Wait.ForAsync("the status shows the last write", Wait.Usual, async () =>
                await node.StateAsync() is { } state && state.Revision >= revision ? state : null);
            return current.LastLogIndex;
        }
    });

    [Fact]
    [Trait("Campaign", "sample")]
    public Task A_retried_put_is_applied_once_and_expires_on_a_new_leader() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        using var direct = ClusterFixture.Connect(cluster);
        using var link = new FrozenLink(leader.ClientUrl);
        var other = new Uri((await cluster.FollowerAsync()).ClientUrl);
        using var client = new KvorumClient(direct.Options with { Endpoints = [link.Url, other] });
        var first = await client.PutAsync("first", "");
        var watch = direct.Watch(KeyRange.Of("k"), new WatchOptions { FromRevision = first });
        var changes = watch.SelectMany(batch => batch.Changes).Take(2).ToListAsync().AsTask();

        link.DropResponses();
        var put = client.PutAsync("k", "v", new PutOptions { Ttl = TimeSpan.FromSeconds(4) });
        await Wait.UntilAsync("the first attempt", Wait.Usual, async () => await direct.GetAsync("k") is not null);
        leader.Kill();

        Assert.Equal(first + 1, await put);
        Assert.Equal([false, true], (await changes.WaitAsync(Wait.Usual)).Select(change => change.IsDelete));
        Assert.Empty(await direct.ListLeasesAsync());
    });

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task On_etcd_it_takes_a_grant_and_leaves_no_lease_behind()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient($"Endpoints={etcd.ClientUrl};Timeout=30s");

        await client.PutAsync("k", "1", Hour);
        await client.PutAsync("k", "2", Hour);
        await Assert.ThrowsAsync<KvorumRefusedException>(() => client.PutAsync("k", new byte[1_600_000], Hour));

        Assert.Equal(2, (await client.GetAsync("k"))?.Version);
        await AssertOnlyLeaseAsync(client, "k", Hour.Ttl);
    }

    private static async Task AssertOnlyLeaseAsync(KvorumClient client, string key, TimeSpan? ttl)
    {
        var lease = Assert.Single(await client.ListLeasesAsync());
        Assert.Equal(lease, (await client.GetAsync(key))?.LeaseId);
        Assert.Equal(ttl, (await client.FindLeaseAsync(lease))?.Ttl);
    }
}
