namespace Kvorum.Client.Tests;

/// <summary>The client against etcd, which limits pings and does not deduplicate writes.</summary>
[Trait("Campaign", "sample")]
public sealed class RealEtcdTests
{
    [Fact]
    public async Task An_idle_watch_stays_connected()
    {
        // The notification arrives only on a stream that lives for 7 s; a ping per second would end it before.
        using var etcd = await EtcdProcess.StartAsync("--experimental-watch-progress-notify-interval=7s");
        using var client = new KvorumClient(Options(etcd.ClientUrl) with { PingInterval = TimeSpan.FromSeconds(1) });
        using var limit = new CancellationTokenSource(Wait.Usual);
        var watch = client.Watch(KeyRange.Prefix("idle/"), new WatchOptions { TellsProgress = true });
        await using var batches = watch.GetAsyncEnumerator(limit.Token);

        Assert.True(await batches.MoveNextAsync());
        Assert.True(await batches.MoveNextAsync());

        Assert.True(watch.IsCurrent, "The second batch came from a new stream, not from a progress notification.");
    }

    /// <summary>etcd 3.4.23 sends a requested progress notification before a new watch's past events.</summary>
    [Fact]
    public async Task A_dictionary_gets_a_change_that_was_made_while_it_loaded()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(Options(etcd.ClientUrl));

        // etcd looks for past events every 100 ms, so they can also come first.
        foreach (var name in Enumerable.Range(0, 10).Select(round => $"prices{round}"))
        {
            await client.PutAsync($"{name}/tea", "2");
            var serializer = new WritingSerializer(() => client.PutAsync($"{name}/milk", "1"));

            await using var prices = await DistributedDictionary<string>.OpenAsync(client, name, serializer);

            await Wait.UntilAsync("the second entry", Wait.Usual, () => prices.ContainsKey("milk"));
        }
    }

    [Theory]
    [InlineData("3.4")]
    [InlineData("3.5")]
    public async Task A_refreshed_dictionary_misses_no_change(string version)
    {
        using var etcd = await EtcdProcess.StartVersionAsync(version);
        using var client = new KvorumClient(Options(etcd.ClientUrl));
        await using var frozen = await DistributedDictionary<int>.OpenAsync(client, "d", RefreshPolicy.Frozen);
        await using var always = await DistributedDictionary<int>.OpenAsync(client, "d", RefreshPolicy.Always);
        var told = DictionaryTests.TakeAsync(frozen.Changes(), 15);
        List<string> expected = [];
        foreach (var round in Enumerable.Range(0, 5))
        {
            // This key leaves no trace in a listing. The other write moves the revision past the last event.
            await client.PutAsync("d/brief", "0");
            await client.DeleteAsync("d/brief");
            var other = await client.PutAsync("other", "");
            await frozen.RefreshAsync();
            Assert.Equal((round, true), (frozen.Count, frozen.Revision >= other));

            await client.PutAsync($"d/{round}", "1");
            await client.PutAsync("other", "");
            await frozen.RefreshAsync();
            Assert.Equal((round + 1, round + 1), (frozen.Count, always.Count));
            expected.AddRange(["brief: 0", "brief removed", $"{round}: 1"]);
        }

        Assert.Equal(expected, (await told).Select(change => $"{change}"));
    }

    /// <summary>etcd 3.4.23 omits the deletes of the compacted revision from a watch that starts there.</summary>
    [Fact]
    public async Task A_dictionary_gets_a_delete_at_the_compacted_revision()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(Options(etcd.ClientUrl));
        var written = await client.PutAsync("d/tea", "1");
        await using var frozen = await DistributedDictionary<int>.OpenAsync(client, "d", RefreshPolicy.Frozen);
        await client.DeleteAsync("d/tea");
        await client.PutAsync("d/milk", "2");
        await client.CompactAsync(written + 1);

        await frozen.RefreshAsync();

        Assert.Equal(["milk"], frozen.Keys);
    }

    /// <summary>The worst misfire: without progress notifications, an idle dictionary would never be current.</summary>
    [Fact]
    public async Task An_idle_dictionary_is_current_and_refreshes_while_other_keys_change()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(Options(etcd.ClientUrl));
        await client.PutAsync("d/tea", "2");
        var serializer = new WritingSerializer(() => client.PutAsync("other", ""));

        await using var live = await DistributedDictionary<string>.OpenAsync(client, "d", serializer);

        Assert.True(live.IsCurrent);
        var done = await live.CommitAsync(new Transaction().Then(Step.Put("other", "")));
        Assert.Equal(done.Revision, live.Revision);
    }

    [Fact]
    public async Task A_queue_waits_keeps_its_order_delays_and_gives_up()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(Options(etcd.ClientUrl));
        var queue = new DistributedQueue<int>(client, "jobs", TimeSpan.FromMinutes(5)) { AttemptsMax = 3 };
        var first = queue.TakeAsync();
        await Wait.UntilAsync("the lease of the take", Wait.Usual, async () => await client.ListLeasesAsync() is [_]);
        await queue.EnqueueAsync([.. Enumerable.Range(0, 20)]);
        await (await first.WaitAsync(Wait.Usual)).DisposeAsync();
        await (await queue.TakeAsync()).DisposeAsync();
        await client.CommitAsync(ItemKeys.Append("jobs/items/", ["20"]));
        for (var i = 1; i < 20; i++)
        {
            Assert.Equal(i, await queue.DequeueAsync());
        }

        for (var i = 0; i < 2; i++)
        {
            await using var job = await queue.TakeAsync().WaitAsync(Wait.Usual);
            await (job.Value == 20 ? job.CompleteAsync() : Task.CompletedTask);
        }

        var letter = Assert.Single(await queue.ReadDeadLettersAsync().ToListAsync());
        Assert.Equal((0, 3, 1), (letter.Value, letter.Attempts, await client.CountAsync(KeyRange.All)));
    }

    [Fact]
    public async Task A_watch_that_is_far_behind_does_not_collect_all_fragments()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(Options(etcd.ClientUrl));
        for (var i = 0; i < 8; i++)
        {
            await client.PutAsync($"large/{i}", new string('x', 1_000_000));
        }

        using var limit = new CancellationTokenSource(Wait.Usual);
        List<string> keys = [];
        var watch = client.Watch(KeyRange.Prefix("large/"), new WatchOptions { FromRevision = 1 });
        await foreach (var batch in watch.WithCancellation(limit.Token))
        {
            Assert.InRange(batch.Changes.Count, 0, 4);
            keys.AddRange(batch.Changes.Select(change => System.Text.Encoding.UTF8.GetString(change.Current.Key.Span)));
            if (keys.Count >= 8)
            {
                break;
            }
        }

        Assert.Equal(Enumerable.Range(0, 8).Select(i => $"large/{i}"), keys);
    }

    [Fact]
    public async Task A_write_whose_response_is_lost_is_not_sent_again()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var direct = new KvorumClient(Options(etcd.ClientUrl));
        using var link = new FrozenLink(etcd.ClientUrl);
        using var second = new FrozenLink(etcd.ClientUrl);
        using var client = new KvorumClient(Options($"{link.Url},{second.Url}"));
        second.Freeze(); // The client stays on the first link, however slow the machine is.
        await client.PutAsync("first", "");
        second.Thaw();

        link.DropResponses();
        var put = client.PutAsync("once", "");
        await Wait.UntilAsync("the write", Wait.Usual, async () => await direct.GetAsync("once") is not null);
        link.Cut();

        await Assert.ThrowsAsync<KvorumOutcomeUnknownException>(() => put);
        Assert.Equal(1, (await client.GetAsync("once"))?.Version);
    }

    [Theory]
    [InlineData("3.4")]
    [InlineData("3.5")]
    public async Task Typed_keys_updates_expiring_counters_and_the_outbox_work(string version)
    {
        using var etcd = await EtcdProcess.StartVersionAsync(version);
        using var client = new KvorumClient(Options(etcd.ClientUrl));

        await TypedKeyTests.AssertConditionalWritesAsync(client, "typed");
        await TypedKeyTests.AssertCounterExpiryAsync(client, "counter");
        await UpdateTurnTests.AssertOneAttemptEachAsync(client, "turns");
        await OutboxTests.AssertAtomicAsync(client, "atomic");
        await OutboxTests.AssertOrderAsync(client, "order");
    }

    [Fact]
    public async Task An_outbox_transaction_whose_response_is_lost_has_an_unknown_outcome()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var direct = new KvorumClient(Options(etcd.ClientUrl));
        using var link = new FrozenLink(etcd.ClientUrl);
        using var client = new KvorumClient(Options($"{link.Url}"));
        var queue = new DistributedQueue<int>(direct, "jobs");
        var step = await new DistributedQueue<int>(client, "jobs").EnqueueStepAsync(1);
        await client.PutAsync("order", "new");
        link.DropResponses();

        var commit = client.CommitAsync(new Transaction().Then(Step.Put("order", "paid"), step));
        Assert.Equal(1, await queue.DequeueAsync().WaitAsync(Wait.Usual));
        link.Reset();

        await Assert.ThrowsAsync<KvorumOutcomeUnknownException>(() => commit);
        Assert.Equal((0, 2), (await queue.CountAsync(), (await direct.GetAsync("order"))?.Version));
    }

    [Fact]
    public async Task Keys_leases_locks_snapshots_and_logins_work()
    {
        using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost=4");
        using var client = new KvorumClient(Options(etcd.ClientUrl) with { User = "root", Password = "secret" });
        await client.Auth.AddUserAsync("root", "secret");
        await client.Auth.GrantRoleAsync("root", "root");
        await client.Auth.EnableAsync();

        await using var lease = await client.GrantLeaseAsync(TimeSpan.FromMinutes(1));
        await client.PutAsync("a/1", "x", new PutOptions { LeaseId = lease.Id });
        var local = new ReadOptions { Consistency = ReadConsistency.Local };
        Assert.Equal(["x"], await client.ScanAsync(KeyRange.Prefix("a/"), local).Select(key => key.Text).ToListAsync());
        Assert.Equal(TimeSpan.FromMinutes(1), await client.RenewLeaseAsync(lease.Id));
        Assert.Equal([lease.Id], await client.ListLeasesAsync());
        await using var held = await new DistributedLock(client, "lock").AcquireAsync();
        await using var orders = await DistributedDictionary<int>.OpenAsync(client, "orders");
        Assert.Equal(1, await orders.AddOrUpdateAsync("tea", 1, count => count + 1));
        using var snapshot = new MemoryStream();
        await client.SaveSnapshotAsync(snapshot);
        Assert.NotEqual(0, snapshot.Length);
    }

    [Fact]
    public async Task Calls_that_avoid_a_login_keep_the_password_out_of_the_log()
    {
        using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost=4");
        var options = Options(etcd.ClientUrl) with { User = "root", Password = "secret" };
        using KvorumClient admin = new(options), reader = new(options), saver = new(options);
        await admin.Auth.AddUserAsync("root", "secret");
        await admin.Auth.GrantRoleAsync("root", "root");
        await admin.Auth.EnableAsync();

        Assert.Null(await reader.GetAsync("a", new ReadOptions { Consistency = ReadConsistency.Local }));
        await saver.SaveSnapshotAsync(Stream.Null);

        etcd.Process.Kill();
        Assert.Contains("invalid auth token", etcd.Process.Errors);
        Assert.DoesNotContain(Convert.ToBase64String("root:secret"u8), etcd.Process.Errors);
    }

    private static KvorumClientOptions Options(string endpoints) => new()
    {
        Endpoints = KvorumClientOptions.ParseEndpoints(endpoints),
        Timeout = Wait.Usual,
    };

    /// <summary>Makes a write while the first value is deserialized, which is between the load and the watch.</summary>
    private sealed class WritingSerializer(Func<Task> write) : IValueSerializer<string>
    {
        private readonly Lazy<Task> _written = new(write);

        public Bytes Serialize(string value) => value;

        public string Deserialize(Bytes bytes) =>
            _written.Value.Wait(Wait.Usual) ? bytes.ToString() : throw new TimeoutException("The write did not end.");
    }
}
