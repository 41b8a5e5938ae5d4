using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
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

        cluster.Budget.Overdraw(MemoryUse.Requests, BudgetBytes);
        Assert.Equal(GrpcStatusCode.ResourceExhausted, (await EtcdClient.FailureOfAsync(client.GetAsync("a"))).Code);
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_user_who_takes_all_streams_is_refused_and_others_are_not(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var alice = await cluster.ConnectAsync("alice");
        var held = await FillWithStreamsAsync(alice);
        Assert.InRange(held, 350, 470);

        var bob = await cluster.ConnectAsync("bob");
        var watch = await bob.WatchAsync();
        await bob.PutAsync("app/w");
        Assert.Single((await watch.NextAsync()).Events);
        Assert.Equal(0, await FillWithStreamsAsync(alice));

        // The reserve is limited too, and root has its own.
        Assert.InRange(await FillWithStreamsAsync(bob), 15, 30);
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
    public async Task A_user_who_holds_all_memory_in_flight_is_refused_and_others_are_not(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        var alice = await cluster.ConnectAsync("alice");
        foreach (var use in Enum.GetValues<MemoryUse>().Except([MemoryUse.Connections]))
        {
            cluster.Budget.Overdraw(use, BudgetBytes / 2, cluster.TenantOf("alice"));
        }

        Assert.Equal(GrpcStatusCode.ResourceExhausted, (await EtcdClient.FailureOfAsync(alice.GetAsync("app/"))).Code);
        Assert.Equal(429, await cluster.Secured.StatusAsync(SecuredCluster.Alice, "GET /v1/kv/app/a"));
        foreach (var user in new[] { "bob", "root" })
        {
            var client = await cluster.ConnectAsync(user);
            await client.PutAsync("app/a", 500_000);
            Assert.Equal(500_000, (await client.GetAsync("app/a")).Kvs[0].Value.Length);
        }

        await cluster.Secured.OkAsync(await cluster.Secured.LogInAsync("root"), "GET /v1/members");
        Assert.Equal(200, await cluster.Secured.StatusAsync(null, "GET /readyz"));
    }

    [Fact]
    public async Task Anonymous_streams_end_when_a_user_needs_their_memory()
    {
        await using var cluster = await StartAsync();
        var stranger = await cluster.ConnectAsync(null);
        var stream = await stranger.OpenAsync();
        Assert.True((await CreateAsync(stream)).Canceled);
        cluster.Budget.Overdraw(MemoryUse.Streams, BudgetBytes * 5 / 8);
        var failure = await EtcdClient.FailureOfAsync(CreateAsync(await stranger.OpenAsync()));
        Assert.Equal((GrpcStatusCode.ResourceExhausted, 1), (failure.Code, cluster.LoadOf("").Streams));

        await (await cluster.ConnectAsync("bob")).WatchAsync();
        await Assert.ThrowsAnyAsync<IOException>(stream.ReadAsync);
        await UntilAsync(() => cluster.LoadOf("").Streams == 0);
    }

    [Theory]
    [MemberData(nameof(Proofs))]
    public async Task A_new_user_takes_a_connection_from_the_largest_holder(Proof proof)
    {
        await using var cluster = await StartAsync(proof);
        for (var i = 0; i < 6; i++)
        {
            await (await cluster.ConnectAsync("alice")).WatchAsync();
        }

        var (bob, root) = (await cluster.ConnectAsync("bob"), await cluster.ConnectAsync("root"));
        cluster.Budget.Overdraw(MemoryUse.Connections, BudgetBytes * 3 / 4);
        GrpcStream<WatchResponse>[] watches = [await bob.WatchAsync(), await root.WatchAsync()];
        await UntilAsync(() => cluster.LoadOf("alice").Streams == 4);
        Assert.Equal(0, cluster.Budget.BytesOf(MemoryUse.Waiting)); // Neither connection is temporary.

        var late = await cluster.ConnectAsync("alice");
        await late.PutAsync("app/w");
        await UntilAsync(() => cluster.Budget.BytesOf(MemoryUse.Waiting) == 0);
        foreach (var watch in watches)
        {
            Assert.Single((await watch.NextAsync()).Events);
        }
    }

    [Fact]
    public async Task Renewals_without_a_lease_count_as_refusals_until_their_stream_renews_one()
    {
        await using var cluster = await StartAsync();
        var alice = await cluster.ConnectAsync("alice");
        var lease = await alice.Etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600, ID = 7 }, LeaseGrantResponse.Parser,
            alice.Metadata);
        using var stream = await alice.Etcd.Grpc.OpenAsync(
            "/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveResponse.Parser, alice.Metadata);
        foreach (var id in new[] { 1, 2, lease.ID, 3, 4, lease.ID })
        {
            await stream.WriteAsync(new LeaseKeepAliveRequest { ID = id });
            Assert.Equal(id == lease.ID ? 600 : 0, (await stream.NextAsync()).TTL);
        }

        Assert.Equal(2, cluster.LoadOf("alice").Refused);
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
        cluster.TenantOf("alice").RenewalPace.Add(1_000_000, () => 1, TimeSpan.FromHours(1));
        using var http = new HttpClient { DefaultRequestHeaders = { { "Authorization", alice.Metadata[0].Value } } };
        using var body = new StringContent(string.Concat(Enumerable.Repeat("""{"ID":1} {"ID":2} """, 100)));

        using var response = await http.PostAsync(
            cluster.Secured.Nodes.Url(1, "/v3/lease/keepalive"), body, SecuredCluster.Cancel);

        var lines = (await response.Content.ReadAsStringAsync(SecuredCluster.Cancel)).Trim().Split('\n');
        Assert.Equal(
            Enumerable.Range(0, 200).Select(int.IsEvenInteger),
            lines.Select(line => line.Contains("\"TTL\":\"600\"", StringComparison.Ordinal)));
        Assert.InRange(cluster.Gate.Metrics.EntriesApplied - before, 20, 100); // Two for each short batch.
    }

    [Fact]
    public async Task Of_a_user_who_wastes_renewals_only_the_wasteful_stream_waits()
    {
        // The pause is then 750 ms, which no other timer of the node has.
        await using var cluster = await StartAsync(electionTimeout: TimeSpan.FromSeconds(2));
        var time = cluster.Secured.Time;
        time.CountedDelay = TimeSpan.FromSeconds(cluster.Gate.TtlSecondsMin) / 4;
        var alice = await cluster.ConnectAsync("alice");
        await alice.Etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Lease/LeaseGrant", new LeaseGrantRequest { TTL = 600, ID = 1 }, LeaseGrantResponse.Parser,
            alice.Metadata);
        using var useful = await OpenAsync();
        using var wasteful = await OpenAsync();

        // Each renewal of a lease pays for one that finds none.
        Assert.Equal(0, await PausesAsync(wasteful, lease: 1, count: 5));
        Assert.Equal(0, await PausesAsync(wasteful, lease: 2, count: 4));
        Assert.Equal(2, await PausesAsync(wasteful, lease: 2, count: 2));
        Assert.Equal(0, await PausesAsync(useful, lease: 1, count: 5));

        Task<GrpcStream<LeaseKeepAliveResponse>> OpenAsync() => alice.Etcd.Grpc.OpenAsync(
            "/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveResponse.Parser, alice.Metadata);

        async Task<int> PausesAsync(GrpcStream<LeaseKeepAliveResponse> stream, long lease, int count)
        {
            var before = time.CountedTimers;
            for (var i = 0; i < count; i++)
            {
                cluster.TenantOf("alice").RenewalPace.Add(1_000_000, () => 1, TimeSpan.FromHours(1));
                await stream.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
                await stream.NextAsync();
            }

            return time.CountedTimers - before;
        }
    }

    [Fact]
    public async Task A_user_who_only_reads_counts_as_active()
    {
        await using var cluster = await StartAsync();
        var (alice, node) = (await cluster.ConnectAsync("alice"), (Node.KvorumNode)cluster.Gate.RunningNode);
        await UntilAsync(() => !node.HasActiveUserBesides("bob"));
        await cluster.Secured.StatusAsync(null, "GET /v1/kv/app/a");
        Assert.False(node.HasActiveUserBesides("bob"));

        await Wait.UntilAsync("alice to be seen", Wait.Usual, async () =>
            await alice.GetAsync("app/a") is { Count: 0 } && node.HasActiveUserBesides("bob"));
        Assert.False(node.HasActiveUserBesides("alice"));
    }

    [Fact]
    public async Task A_listing_of_leases_waits_for_its_turn_unless_it_is_roots()
    {
        await using var cluster = await StartAsync();
        var (alice, root) = (await cluster.ConnectAsync("alice"), await cluster.ConnectAsync("root"));
        var (listings, bob) = (cluster.Gate.Shares.Listings, cluster.TenantOf("bob"));
        await listings.EnterAsync(bob, Wait.Usual, _ => default, SecuredCluster.Cancel);
        await ListAsync(root);
        var waiting = ListAsync(alice);
        await UntilAsync(() => cluster.TenantOf("alice").ListingTurn.CurrentCount == 0);
        Assert.False(waiting.IsCompleted);

        await listings.ExitAsync(bob, 0);
        await waiting;
        Assert.Empty((await ListAsync(alice)).Leases);

        static Task<LeaseLeasesResponse> ListAsync(TenantClient client) => client.Etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Lease/LeaseLeases", new LeaseLeasesRequest(), LeaseLeasesResponse.Parser, client.Metadata);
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
            catch (GrpcException e) when (e.Code is GrpcStatusCode.ResourceExhausted)
            {
                return count;
            }
        }
    }
}
