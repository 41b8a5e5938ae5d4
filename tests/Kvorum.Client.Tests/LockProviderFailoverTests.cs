namespace Kvorum.Client.Tests;

/// <summary>The DistributedLock providers while connections and nodes fail.</summary>
[Trait("Campaign", "sample")]
public sealed class LockProviderFailoverTests
{
    private static readonly KeyRange LockKeys = KeyRange.Prefix("distributed-lock/lock/");

    [Fact]
    public Task A_waiter_leaves_a_hung_member_after_a_compaction() => Cluster.RunAsync(1, async cluster =>
    {
        var hour = TimeSpan.FromHours(1);
        using var hung = new HungMember(await cluster.LeaderAsync());
        using var holder = new KvorumClient(cluster.Nodes[0].ClientUrl);
        using var client = new KvorumClient(
            new KvorumClientOptions { Endpoints = hung.Endpoints, Timeout = hour, PingInterval = hour });
        var held = await new KvorumDistributedLock("a", holder, own => own.Expiry(hour)).AcquireAsync();
        var waiter = Task.CompletedTask;

        await hung.RequireWatchMovesAsync(() => Task.FromResult(waiter = TakeAsync()), () => client.GetAsync("k"));
        await held.DisposeAsync();

        await waiter.WaitAsync(Wait.Usual);

        async Task TakeAsync()
        {
            await using var _ = await new KvorumDistributedLock("a", client, own => own.Expiry(hour)).AcquireAsync();
        }
    });

    [Fact]
    public Task Holders_that_are_cut_off_hear_of_the_loss_before_others_enter() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
        using var far = new KvorumClient(new KvorumClientOptions { Endpoints = [link.Url], Timeout = Wait.Usual });
        using var near = ClusterFixture.Connect(cluster);
        var cutOff = Provider(far, TimeSpan.FromSeconds(2));
        var connected = Provider(near, TimeSpan.FromSeconds(2));
        var held = await cutOff.CreateLock("a").AcquireAsync();
        var ticket = await cutOff.CreateSemaphore("a", 1).AcquireAsync();
        var reader = await cutOff.CreateReaderWriterLock("a").AcquireReadLockAsync();
        var queued = cutOff.CreateLock("a").AcquireAsync().AsTask();

        link.Freeze();
        await Task.WhenAll(
            FollowAsync(held, connected.CreateLock("a").AcquireAsync),
            FollowAsync(ticket, connected.CreateSemaphore("a", 1).AcquireAsync),
            FollowAsync(reader, connected.CreateReaderWriterLock("a").AcquireWriteLockAsync));
        link.Thaw();

        await (await queued.WaitAsync(Wait.Usual)).DisposeAsync();
        await Wait.UntilAsync("idle sessions without leases", Wait.Usual, async () =>
            await near.CountAsync(KeyRange.All) == 0);

        static async Task FollowAsync(
            KvorumDistributedLockHandle old,
            Func<TimeSpan?, CancellationToken, ValueTask<KvorumDistributedLockHandle>> acquire)
        {
            var lost = old.HandleLostToken;
            await using var next = await acquire(Wait.Usual, CancellationToken.None);
            Assert.True(lost.IsCancellationRequested);
            Assert.True(next.FencingToken > old.FencingToken);
            await old.DisposeAsync();
        }
    });

    [Fact]
    public Task A_request_that_arrives_late_leaves_no_key() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
        using var far = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [link.Url],
            Timeout = TimeSpan.FromSeconds(1),
        });
        using var near = ClusterFixture.Connect(cluster);
        var provider = Provider(far, TimeSpan.FromHours(1));
        await using var kept = await provider.CreateLock("kept").AcquireAsync(Wait.Usual);

        link.Freeze();
        await Assert.ThrowsAsync<KvorumUnavailableException>(async () =>
            await provider.CreateLock("late").TryAcquireAsync());
        link.Thaw();

        await (await provider.CreateLock("late").AcquireAsync(Wait.Usual)).DisposeAsync();
        await Wait.UntilAsync("one key", Wait.Usual, async () => await near.CountAsync(LockKeys) == 1);
        Assert.True((await near.CommitAsync(new Transaction().If(kept.IsHeld))).Succeeded);
        Assert.True((await near.ListAsync(KeyRange.Prefix("distributed-lock/session/"))).Items[0].Version > 1);
    });

    [Fact]
    public Task Callers_wait_for_a_cluster_to_start_and_survive_its_leader() => Cluster.RunAsync(3, async cluster =>
    {
        Array.ForEach([.. cluster.Nodes], node => node.Kill());
        using var one = ClusterFixture.Connect(cluster, TimeSpan.FromSeconds(1));
        using var two = ClusterFixture.Connect(cluster);
        using var stop = new CancellationTokenSource();
        var (inside, done, lastToken) = (0, 0, 0L);
        var running = Task.WhenAll(new[] { one, one, two, two }.Select(async client =>
        {
            while (!stop.IsCancellationRequested)
            {
                await using var held = await Provider(client, TimeSpan.FromHours(1)).CreateLock("a").AcquireAsync();
                Assert.Equal(1, Interlocked.Increment(ref inside));
                Assert.True(Interlocked.Exchange(ref lastToken, held.FencingToken) < held.FencingToken);
                await Task.Yield();
                Interlocked.Increment(ref done);
                Interlocked.Decrement(ref inside);
            }
        }));
        await Assert.ThrowsAsync<KvorumUnavailableException>(async () =>
            await new KvorumDistributedLock("b", one).TryAcquireAsync());

        Array.ForEach([.. cluster.Nodes], node => node.Start());
        await ProgressAsync();
        (await cluster.LeaderAsync()).Kill();
        await ProgressAsync();
        await stop.CancelAsync();

        await running.WaitAsync(Wait.Usual);
        await Wait.UntilAsync("no keys", Wait.Usual, async () => await two.CountAsync(LockKeys) == 0);

        Task ProgressAsync()
        {
            var goal = Volatile.Read(ref done) + 20;
            return Wait.UntilAsync("20 hand-overs", 2 * Wait.Usual, () => Volatile.Read(ref done) >= goal);
        }
    });

    [Fact]
    public Task A_refused_lock_does_not_fail_the_others_of_its_client() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        var provider = new KvorumDistributedSynchronizationProvider(client);

        var asked = Enumerable.Range(0, 20)
            .Select(i => provider.CreateLock(i == 7 ? new string('/', 1000) : $"{i}").AcquireAsync().AsTask()).ToList();

        await Assert.ThrowsAsync<KvorumRefusedException>(() => asked[7].WaitAsync(Wait.Usual));
        asked.RemoveAt(7);
        var held = await Task.WhenAll(asked).WaitAsync(Wait.Usual);
        await Task.WhenAll(held.Select(handle => handle.DisposeAsync().AsTask()));
        Assert.Equal(0, await client.CountAsync(LockKeys));
    }, "--max-request-bytes", "4096", "--max-txn-ops", "4");

    [Fact]
    public Task A_release_deletes_its_key_when_the_next_put_is_refused() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        var shared = Provider(client, TimeSpan.FromHours(1)).CreateLock("a");
        var held = await shared.AcquireAsync();
        var waiting = shared.AcquireAsync().AsTask();
        using var http = new HttpClient();
        using var alarm = new StringContent("""{"action":"ACTIVATE","alarm":"NOSPACE"}""");
        using var raised = await http.PostAsync(new Uri($"{cluster.Nodes[0].ClientUrl}/v3/maintenance/alarm"), alarm);
        raised.EnsureSuccessStatusCode();

        await held.DisposeAsync();

        Assert.Equal(0, await client.CountAsync(LockKeys));
        await Assert.ThrowsAsync<KvorumRefusedException>(() => waiting.WaitAsync(Wait.Usual));
    });

    [Fact]
    public Task In_an_outage_a_wait_ends_long_before_the_clients_timeout() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
        using var far = new KvorumClient(new KvorumClientOptions { Endpoints = [link.Url], Timeout = 4 * Wait.Usual });
        using var near = ClusterFixture.Connect(cluster);
        var (provider, brief) = (Provider(far, TimeSpan.FromHours(1)), TimeSpan.FromMilliseconds(200));
        await using var kept = await provider.CreateLock("kept").AcquireAsync();
        using var cancel = new CancellationTokenSource(brief);

        link.Freeze();
        await Task.WhenAll(
            Assert.ThrowsAnyAsync<OperationCanceledException>(
                () => provider.CreateLock("a").AcquireAsync(null, cancel.Token).AsTask()),
            Assert.ThrowsAsync<KvorumUnavailableException>(() => provider.CreateLock("b").AcquireAsync(brief).AsTask()),
            Assert.ThrowsAsync<KvorumUnavailableException>(
                () => Task.Run(() => provider.CreateLock("c").Acquire(brief))),
            Assert.ThrowsAsync<TimeoutException>(() => provider.CreateLock("kept").AcquireAsync(brief).AsTask()))
            .WaitAsync(Wait.Usual);
        link.Thaw();

        await (await provider.CreateLock("a").AcquireAsync(Wait.Usual)).DisposeAsync();
        await Wait.UntilAsync("one key", Wait.Usual, async () => await near.CountAsync(LockKeys) == 1);
    });

    [Fact]
    public Task A_release_happens_when_even_the_sessions_fence_is_refused() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        var provider = Provider(client, TimeSpan.FromHours(1));
        var held = await provider.CreateLock("a").AcquireAsync();
        var kept = await provider.CreateLock("b").AcquireAsync();
        await client.DeleteAsync(KeyRange.Prefix("distributed-lock/session/"));
        const string Alarm = """{"action":"ACTIVATE","alarm":"NOSPACE"}""";
        Assert.Equal(200, (await node.SendAsync(HttpMethod.Post, "/v3/maintenance/alarm", Alarm)).Status);

        await held.DisposeAsync();

        Assert.Equal(1, await client.CountAsync(LockKeys));
        Assert.True((await client.CommitAsync(new Transaction().If(kept.IsHeld))).Succeeded);
        GC.KeepAlive(kept);
    });

    private static KvorumDistributedSynchronizationProvider Provider(KvorumClient client, TimeSpan expiry) =>
        new(client, options => options.Expiry(expiry));
}
