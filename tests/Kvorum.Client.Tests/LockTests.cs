namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class LockTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_lock_goes_from_one_to_the_next_in_the_order_of_asking_and_tokens_rise()
    {
        var order = new DistributedLock(_client, "lock/order");
        var first = await order.AcquireAsync();
        var waiters = new List<Task<HeldLock>>();
        for (var i = 0; i < 3; i++)
        {
            waiters.Add(order.AcquireAsync());
            await QueueIsAsync("lock/order/", i + 2);
        }

        var token = first.Token;
        await first.DisposeAsync();
        foreach (var waiter in waiters)
        {
            var held = await waiter.WaitAsync(Wait.Usual);
            Assert.True(held.Token > token);
            Assert.False(held.Lost.IsCancellationRequested);
            Assert.All(waiters.SkipWhile(other => other != waiter).Skip(1), later => Assert.False(later.IsCompleted));
            token = held.Token;
            await held.DisposeAsync();
            Assert.True(held.Lost.IsCancellationRequested);
        }

        await QueueIsAsync("lock/order/", 0);
    }

    [Fact]
    public async Task Who_gives_up_has_left_the_queue()
    {
        var busy = new DistributedLock(_client, "lock/busy");
        await using var held = await busy.AcquireAsync();
        using var cancelled = new CancellationTokenSource();

        Assert.Null(await busy.TryAcquireAsync(TimeSpan.Zero));
        Assert.Null(await busy.TryAcquireAsync(TimeSpan.FromMilliseconds(50)));
        var waiting = busy.AcquireAsync(cancelled.Token);
        await QueueIsAsync("lock/busy/", 2);
        await cancelled.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);

        Assert.Equal(1, await _client.CountAsync(KeyRange.Prefix("lock/busy/")));
        await held.DisposeAsync();
        await using var next = await busy.TryAcquireAsync(TimeSpan.Zero);
        Assert.NotNull(next);
    }

    [Fact]
    public async Task A_guarded_transaction_takes_its_own_branches_while_the_lock_is_held_and_none_afterwards()
    {
        await using var held = await new DistributedLock(_client, "lock/guard").AcquireAsync();
        var transaction = new Transaction()
            .If(Condition.Missing("guarded"))
            .Then(Step.Put("guarded", "1"))
            .Else(Step.Put("guarded/again", "2"), Step.Get("guarded"));

        Assert.True((await held.CommitAsync(transaction)).Succeeded);
        var second = await held.CommitAsync(transaction);
        Assert.False(second.Succeeded);
        Assert.Equal("1", second.Steps[1].Item?.Text);
        Assert.True(await held.DeleteAsync("guarded/again"));
        Assert.False(await held.DeleteAsync("guarded/again"));

        await _client.RevokeLeaseAsync(Convert.ToInt64(held.Key.ToString().Split('/')[^1], 16));
        var refused = await Assert.ThrowsAsync<KvorumLockLostException>(() => held.CommitAsync(transaction));
        Assert.Contains("lock/guard/", refused.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<KvorumLockLostException>(() => held.PutAsync("guarded", "3"));
        Assert.Equal("1", (await _client.GetAsync("guarded"))?.Text);
        Assert.Null(await _client.GetAsync("guarded/again"));
    }

    [Fact]
    public async Task Keys_below_the_name_of_a_lock_that_are_no_places_hold_nobody_up()
    {
        for (var i = 0; i < 5; i++)
        {
            await _client.PutAsync($"lock/data/{i}", "x");
        }

        await using var below = await new DistributedLock(_client, "lock/data/below").AcquireAsync();
        var shared = new DistributedLock(_client, "lock/data");
        await using var held = await shared.TryAcquireAsync(TimeSpan.Zero);
        Assert.NotNull(held);
        Assert.Null(await shared.TryAcquireAsync(TimeSpan.Zero));
    }

    [Fact]
    public async Task A_holder_hears_when_somebody_deletes_its_key()
    {
        await using var held = await new DistributedLock(_client, "lock/deleted").AcquireAsync();
        var lost = new TaskCompletionSource();
        await using var registration = held.Lost.Register(lost.SetResult);

        await _client.DeleteAsync(held.Key);

        await lost.Task.WaitAsync(Wait.Usual);
    }

    [Fact]
    public async Task A_semaphore_lets_in_as_many_as_told()
    {
        const int Places = 3;
        var semaphore = new DistributedSemaphore(_client, "semaphore", Places);
        var (inside, most, done) = (0, 0, 0);
        var full = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        await Task.WhenAll(Enumerable.Range(0, 12).Select(async _ =>
        {
            await using var held = await semaphore.AcquireAsync();
            var now = Interlocked.Increment(ref inside);
            InterlockedMax(ref most, now);
            if (now == Places)
            {
                full.TrySetResult();
            }

            await full.Task;
            await held.PutAsync("semaphore-guard", "x"); // Takes a while, and is refused without a place.
            Interlocked.Decrement(ref inside);
            Interlocked.Increment(ref done);
        })).WaitAsync(Wait.Usual);

        Assert.Equal((Places, 12), (most, done));
        var held = await Task.WhenAll(Enumerable.Range(0, Places).Select(_ => semaphore.AcquireAsync()));
        Assert.Null(await semaphore.TryAcquireAsync(TimeSpan.Zero));
        await Task.WhenAll(held.Select(one => one.DisposeAsync().AsTask()));
    }

    [Fact]
    public async Task An_election_tells_who_leads_what_it_proclaims_and_who_comes_next()
    {
        var election = new LeaderElection(_client, "election");
        using var limited = new CancellationTokenSource(Wait.Usual);
        await using var told = election.ObserveAsync(limited.Token).GetAsyncEnumerator();
        Assert.Null(await NextAsync());
        Assert.Null(await election.LeaderAsync());

        var ada = await election.CampaignAsync("Ada");
        Assert.Equal("Ada", (await NextAsync())?.Text);
        var grace = election.CampaignAsync("Grace");
        await QueueIsAsync("election/", 2);
        await ada.ProclaimAsync("Ada, busy");
        var busy = await NextAsync();
        Assert.Equal(("Ada, busy", ada.Token), (busy?.Text, busy?.CreateRevision));
        Assert.False(grace.IsCompleted);

        await ada.ResignAsync();
        Assert.Equal("Grace", (await NextAsync())?.Text);
        await Assert.ThrowsAsync<KvorumLockLostException>(() => ada.ProclaimAsync("Ada, back"));
        await (await grace.WaitAsync(Wait.Usual)).DisposeAsync();
        Assert.Null(await NextAsync());

        async Task<KeyValue?> NextAsync()
        {
            Assert.True(await told.MoveNextAsync());
            return told.Current;
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Etcdctl_and_this_library_keep_each_other_out()
    {
        EtcdCtl.Require();
        var shared = new DistributedLock(_client, "lock/shared");
        var held = await shared.AcquireAsync();
        using var other = EtcdCtl.Start(nodes.Cluster, "lock", "lock/shared");
        await QueueIsAsync("lock/shared/", 2);
        Assert.Equal("", other.Output);

        await held.DisposeAsync();
        await other.WritesAsync("lock/shared/");
        Assert.Null(await shared.TryAcquireAsync(TimeSpan.Zero));

        var next = shared.AcquireAsync();
        other.Signal(KvorumProcess.SigTerm);
        await using var again = await next.WaitAsync(Wait.Usual);
        Assert.True(again.Token > held.Token);
    }

    private Task QueueIsAsync(string prefix, long count) => Wait.UntilAsync(
        $"{count} keys below {prefix}", Wait.Usual,
        async () => await _client.CountAsync(KeyRange.Prefix(prefix)) == count);

    private static void InterlockedMax(ref int most, int now)
    {
        for (var seen = most; now > seen; seen = most)
        {
            Interlocked.CompareExchange(ref most, now, seen);
        }
    }
}
