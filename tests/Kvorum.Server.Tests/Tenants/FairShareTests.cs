using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Etcd;
using static Kvorum.Server.Tests.Tenants.TenantClient;
using static Kvorum.Server.Tests.Tenants.TenantCluster;

namespace Kvorum.Server.Tests.Tenants;

public sealed class FairShareTests
{
    public static TheoryData<Proof> Proofs => [.. Enum.GetValues<Proof>()];

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task The_ledger_shows_what_a_user_holds_until_it_is_released(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var alice = await cluster.ConnectAsync("alice");
        await alice.PutAsync("app/a");
        var before = cluster.LoadOf("alice").Requests;
        await CreateAsync(await alice.WatchAsync());
        await alice.PutAsync("app/a", 100_000);
        await EtcdClient.FailureOfAsync(alice.GetAsync("secret"));

        var load = cluster.LoadOf("alice");
        Assert.Equal((1, 2, 1L), (load.Streams, load.Watchers, load.Refused));
        Assert.True(load is { Connections: >= 1, RequestsPerSecond: > 0, MemoryBytes: > MemoryCosts.ConnectionBytes });

        // A watch stream's password is verified with its first watcher, so opening it is an anonymous request.
        Assert.Equal(proof is Proof.Basic ? 4 : 5, load.Requests - before);

        alice.Dispose();
        await cluster.Secured.OkAsync(SecuredCluster.Root, "GET /v1/members"); // It takes over the login's connection.
        await UntilAsync(() => cluster.LoadOf("alice") is { Connections: 0, Streams: 0, Watchers: 0, MemoryBytes: 0 });
        await cluster.Secured.AdminAsync("user/delete", new { name = "alice" });
        Assert.Equal(["", "root"], cluster.Gate.Tenants.Load().Select(row => row.User));
    }

    [Fact]
    public async Task Without_authentication_all_callers_are_one_holder_and_there_is_no_reserve()
    {
        await using var cluster = await StartAsync(enables: false);
        var client = await cluster.ConnectAsync(null);
        await client.WatchAsync();
        Assert.True(Assert.Single(cluster.Gate.Tenants.Load()) is { User: "", Streams: 1, Watchers: 1 });

        cluster.Budget.Overdraw(MemoryUse.Streams, BudgetBytes);
        Assert.Equal(0, await FillWithStreamsAsync(client));
    }

    [Fact]
    public async Task A_connection_can_always_make_one_request_at_a_time()
    {
        await using var cluster = await StartAsync(enables: false);
        var client = await cluster.ConnectAsync(null);
        cluster.Budget.Overdraw(MemoryUse.Requests, 2 * BudgetBytes);
        cluster.Budget.Overdraw(MemoryUse.Bodies, BudgetBytes);
        await client.GetAsync("a");
        await UntilAsync(() => cluster.LoadOf("").MemoryBytes % MemoryCosts.ConnectionBytes == 0);

        var waiting = client.PutAsync("a", 100_000);
        await UntilAsync(() => cluster.Budget.Waiters == 1);
        Assert.Equal(GrpcStatusCode.ResourceExhausted, (await EtcdClient.FailureOfAsync(client.GetAsync("a"))).Code);

        cluster.Budget.Release(MemoryUse.Bodies, BudgetBytes);
        await waiting;
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_user_who_takes_all_streams_is_refused_and_others_are_not(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var alice = await cluster.ConnectAsync("alice");
        var held = await FillWithStreamsAsync(alice);
        Assert.InRange(held, 600, BudgetBytes / MemoryCosts.StreamBytes);

        var bob = await cluster.ConnectAsync("bob");
        var watch = await bob.WatchAsync();
        await bob.PutAsync("app/w");
        Assert.Single((await watch.NextAsync()).Events);
        Assert.Equal(0, await FillWithStreamsAsync(alice));
        await (await cluster.ConnectAsync("root")).WatchAsync();
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_user_who_takes_all_watchers_is_refused_and_others_are_not(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var bobs = await (await cluster.ConnectAsync("bob")).WatchAsync();
        var alices = await (await cluster.ConnectAsync("alice")).WatchAsync();
        var key = "app/" + new string('k', 20_000);
        WatchResponse last;
        do
        {
            last = await CreateAsync(alices, key);
        }
        while (!last.Canceled);

        Assert.Contains("too many watchers", last.CancelReason);
        Assert.False((await CreateAsync(bobs, key)).Canceled);
        Assert.False((await CreateAsync(await (await cluster.ConnectAsync("root")).WatchAsync(), key)).Canceled);
        Assert.True((await CreateAsync(alices, key)).Canceled);
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_user_who_holds_all_memory_in_flight_waits_and_others_do_not(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var alice = await cluster.ConnectAsync("alice");
        foreach (var use in Enum.GetValues<MemoryUse>().Where(use => use.Pool() is Pool.Requests))
        {
            cluster.Budget.Overdraw(use, BudgetBytes / 2, cluster.TenantOf("alice"));
        }

        var waiting = alice.PutAsync("app/a", 500_000);
        await UntilAsync(() => cluster.Budget.Waiters == 1 || waiting.IsCompleted);
        foreach (var user in new[] { "bob", "root" })
        {
            var client = await cluster.ConnectAsync(user);
            await client.PutAsync("app/a", 500_000);
            Assert.Equal(500_000, (await client.GetAsync("app/a")).Kvs[0].Value.Length);
        }

        await cluster.Secured.OkAsync(await cluster.Secured.LogInAsync("root"), "GET /v1/members");
        Assert.Equal(200, await cluster.Secured.StatusAsync(null, "GET /readyz"));
        Assert.False(waiting.IsCompletedSuccessfully);
        Assert.All(cluster.Gate.Shortages.Recent(), line => Assert.StartsWith("User 'alice' ", line));
        Assert.NotEmpty(cluster.Gate.Shortages.Recent());
    }

    [Fact]
    public async Task Anonymous_streams_end_when_a_user_needs_their_memory()
    {
        await using var cluster = await StartAsync();
        var stranger = await cluster.ConnectAsync(null);
        var stream = await stranger.OpenAsync();
        await Assert.ThrowsAsync<GrpcException>(async () =>
        {
            for (var next = stream; ; next = await stranger.OpenAsync())
            {
                Assert.True((await CreateAsync(next)).Canceled);
            }
        });

        var bob = await cluster.ConnectAsync("bob");
        for (var i = 0; i < 1.25 * cluster.Budget.ReserveBytes / MemoryCosts.StreamBytes; i++)
        {
            await bob.WatchAsync();
        }

        await Assert.ThrowsAnyAsync<IOException>(stream.ReadAsync);
        await UntilAsync(() => cluster.LoadOf("").Streams == 0);
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_new_user_takes_a_connection_from_the_largest_holder(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        for (var i = 0; i < 12; i++)
        {
            await (await cluster.ConnectAsync("alice")).WatchAsync();
        }

        // Alice's watchers fill the pool and its reserve.
        var (bob, root) = (await cluster.ConnectAsync("bob"), await cluster.ConnectAsync("root"));
        var room = BudgetBytes + cluster.Budget.ReserveBytes - cluster.Budget.BytesOf(Pool.Connections);
        cluster.Budget.Overdraw(MemoryUse.Streams, room, cluster.TenantOf("alice"));
        GrpcStream<WatchResponse>[] watches = [await bob.WatchAsync(), await root.WatchAsync()];
        await UntilAsync(() => cluster.LoadOf("alice").Streams < 12);

        // A new connection of hers is temporary. When it has ended, the others would have too.
        var late = await cluster.ConnectAsync("alice");
        var refusals = cluster.Budget.RefusalsOf(MemoryUse.Connections);
        await late.PutAsync("app/v");
        await UntilAsync(() => cluster.Budget.RefusalsOf(MemoryUse.Connections) > refusals);
        await root.PutAsync("app/w");
        foreach (var watch in watches)
        {
            Assert.Single((await watch.NextAsync()).Events);
        }
    }

    [Fact]
    public async Task Repeated_renewals_share_log_entries_and_each_gets_its_response()
    {
        await using var cluster = await StartAsync();
        var alice = await cluster.ConnectAsync("alice");
        await alice.Etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600, ID = 1 }, LeaseGrantResponse.Parser,
            alice.Metadata);
        var before = cluster.Gate.Metrics.EntriesApplied;
        using var http = new HttpClient { DefaultRequestHeaders = { { "Authorization", alice.Metadata[0].Value } } };
        using var body = new StringContent(string.Concat(Enumerable.Repeat("""{"ID":1} {"ID":2} """, 100)));

        using var response = await http.PostAsync(
            cluster.Secured.Nodes.Url(1, "/v3/lease/keepalive"), body, SecuredCluster.Cancel);

        var lines = (await response.Content.ReadAsStringAsync(SecuredCluster.Cancel)).Trim().Split('\n');
        Assert.Equal(
            Enumerable.Range(0, 200).Select(int.IsEvenInteger),
            lines.Select(line => line.Contains("\"TTL\":\"600\"", StringComparison.Ordinal)));
        Assert.InRange(cluster.Gate.Metrics.EntriesApplied - before, 2, 100); // Two for each batch.
    }

    /// <returns>How many it could open.</returns>
    private static async Task<int> FillWithStreamsAsync(TenantClient client)
    {
        for (var count = 0; ; count++)
        {
            try
            {
                var stream = await client.OpenAsync();
                if ((await CreateAsync(stream)).Canceled)
                {
                    return count;
                }
            }
            catch (GrpcException e) when (e.Code is GrpcStatusCode.Unavailable)
            {
                return count;
            }
        }
    }
}
