using System.Collections.Concurrent;
using System.Diagnostics;

namespace Kvorum.Client.Tests;

/// <summary>Every item gets its turn and its attempts, whatever fails and whatever is full.</summary>
[Collection(ClusterCollection.Name)]
public sealed class QueueProgressTests(ClusterFixture nodes) : IDisposable
{
    private const int LargeBytes = 20_000;

    private static readonly TimeSpan LongTtl = TimeSpan.FromMinutes(10);

    private static readonly (string User, PermissionType Type)[] Permissions =
        [("worker", PermissionType.ReadWrite), ("producer", PermissionType.Write)];

    private readonly KvorumClient _client = ClusterFixture.Connect(nodes.Cluster, Wait.Usual);

    /// <summary>How an attempt ends.</summary>
    public enum End
    {
        Disposed,
        Crashed,
    }

    [Theory]
    [InlineData(End.Disposed, false, false)]
    [InlineData(End.Disposed, true, false)]
    [InlineData(End.Crashed, false, false)]
    [InlineData(End.Crashed, true, false)]
    [InlineData(End.Crashed, false, true)]
    public async Task Failing_items_go_behind_the_others_even_if_their_delays_are_over(End end, bool isOld, bool isFull)
    {
        var name = $"progress/turn-{end}-{isOld}-{isFull}";
        var queue = new DistributedQueue<int>(_client, name, LongTtl);
        await (isOld ? EnqueueAsOldAsync(name, 1, 2, 3, 0) : queue.EnqueueAsync([1, 2, 3, 0]));
        await LimitAsync(name, isFull ? new PrefixLimits { Keys = 4 } : null);

        for (var failures = 0; ; failures++)
        {
            var job = await queue.TakeAsync().WaitAsync(Wait.Usual);
            if (job.Value == 0)
            {
                await job.DisposeAsync();
                return;
            }

            Assert.InRange(failures, 0, (3 * QueueWriter.AttemptsInPlace) - 1);
            await EndAsync(job, end);
            await EndDelaysAsync(name);
        }
    }

    [Theory]
    [InlineData(End.Disposed, false)]
    [InlineData(End.Disposed, true)]
    [InlineData(End.Crashed, false)]
    [InlineData(End.Crashed, true)]
    public async Task Many_consumers_give_each_item_exactly_its_attempts(End end, bool isFull)
    {
        var name = $"progress/exact-{end}-{isFull}";
        var queue = new DistributedQueue<int>(_client, name);
        await queue.EnqueueAsync([.. Enumerable.Range(0, 24)]);
        await LimitAsync(name, isFull ? new PrefixLimits { Keys = 24 } : null);
        var runs = new ConcurrentBag<(int, long)>();
        using var stop = new CancellationTokenSource();

        Task[] consumers = [.. Enumerable.Range(0, 8).Select(_ => ConsumeAsync())];
        await Wait.UntilAsync("an empty queue", Wait.Usual, async () => await queue.CountAsync() == 0);
        await stop.CancelAsync();

        await Assert.AllAsync(consumers, one => Assert.ThrowsAnyAsync<OperationCanceledException>(() => one));
        Assert.Equal(Enumerable.Range(0, 24).SelectMany(item => ((int, long)[])[(item, 1), (item, 2)]), runs.Order());
        var letters = await queue.ReadDeadLettersAsync().ToListAsync();
        Assert.Equal(
            Enumerable.Range(0, 24).Select(item => (item, (long?)2)),
            letters.Select(letter => (letter.Value, letter.Attempts)).Order());
        Assert.Equal(24, await _client.CountAsync(KeyRange.Prefix($"{name}/")));

        async Task ConsumeAsync()
        {
            var own = new DistributedQueue<int>(_client, name, LongTtl) { AttemptsMax = 2 };
            while (true)
            {
                var job = await own.TakeAsync(stop.Token);
                runs.Add((job.Value, job.Attempt));
                await EndAsync(job, end);
            }
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_unreadable_item_becomes_a_dead_letter_that_can_be_requeued(bool takes)
    {
        var name = $"progress/unreadable-{takes}";
        await new DistributedQueue<string>(_client, name).EnqueueAsync("text");
        var queue = new DistributedQueue<int>(_client, name) { AttemptsMax = 2 };
        await queue.EnqueueAsync(7);

        Assert.Equal(7, takes ? await CompleteAsync(queue) : await queue.DequeueAsync());

        var letter = Assert.Single(await queue.ReadDeadLettersAsync().ToListAsync());
        Assert.Equal(2, letter.Attempts);
        Assert.Throws<KvorumUnreadableValueException>(() => letter.Value);
        Assert.True(await queue.RequeueAsync(letter));
        Assert.Equal("text", await new DistributedQueue<string>(_client, name).DequeueAsync());
    }

    [Fact]
    public async Task In_a_full_queue_an_unreadable_item_that_cannot_become_a_dead_letter_is_kept()
    {
        await new DistributedQueue<string>(_client, "progress/kept").EnqueueAsync("text");
        var queue = new DistributedQueue<int>(_client, "progress/kept") { AttemptsMax = 1 };
        await queue.EnqueueAsync(7);
        await LimitAsync("progress/kept", new PrefixLimits { Keys = 2 });
        await LimitAsync("progress/kept/dead", new PrefixLimits { Keys = 0 });

        Assert.Equal(7, await CompleteAsync(queue));

        var left = await _client.ListAsync(KeyRange.Prefix("progress/kept/"));
        Assert.Equal("\"text\"", Assert.Single(left.Items).Text);
    }

    [Fact]
    public async Task Without_a_limit_an_unreadable_item_throws_names_its_key_and_lets_others_pass()
    {
        await new DistributedQueue<string>(_client, "progress/named").EnqueueAsync("text");
        var queue = new DistributedQueue<int>(_client, "progress/named");
        await queue.EnqueueAsync(7);
        for (var attempt = 0; attempt < 2; attempt++)
        {
            var error = await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => queue.TakeAsync());
            Assert.Equal("\"text\"", (await _client.GetAsync(error.Key))?.Text);
        }

        Assert.Equal(7, await CompleteAsync(queue));
        Assert.Equal(1, await queue.CountAsync());
    }

    [Theory]
    [InlineData(5L, null, false)]
    [InlineData(0L, null, true)]
    [InlineData(null, 0L, false)]
    [InlineData(null, 0L, true)]
    public async Task A_full_queue_is_drained_and_never_grows(long? keys, long? bytes, bool isOld)
    {
        var name = $"progress/full-{keys}-{bytes}-{isOld}";
        var queue = new DistributedQueue<int>(_client, name);
        await (isOld ? EnqueueAsOldAsync(name, 0, 1, 2, 3, 4) : queue.EnqueueAsync([0, 1, 2, 3, 4]));
        await LimitAsync(name, new PrefixLimits { Keys = keys, Bytes = bytes });
        Assert.True((await Assert.ThrowsAsync<KvorumRefusedException>(() => queue.EnqueueAsync(5))).IsQuotaExceeded);

        await using var first = await queue.TakeAsync();
        await using var second = await new DistributedQueue<int>(_client, name).TakeAsync();
        Assert.Equal((0, 1, 5), (first.Value, second.Value, await _client.CountAsync(KeyRange.Prefix($"{name}/"))));
        Assert.Equal(2, await queue.DequeueAsync());
        await first.CompleteAsync();
        await second.CompleteAsync();

        Assert.Equal((3, 4), (await CompleteAsync(queue), await CompleteAsync(queue)));
        Assert.Equal(0, await _client.CountAsync(KeyRange.Prefix($"{name}/")));
    }

    [Fact]
    public async Task In_a_full_queue_a_failure_is_counted_and_delayed_by_the_clock()
    {
        var clock = new MovedDate();
        using var client = new KvorumClient(_client.Options with { Time = clock });
        var queue = new DistributedQueue<int>(client, "progress/timed");
        await client.PutAsync($"progress/timed/items/{new QueueId(ItemState.Retry, Order: 0, Attempts: 20)}", "1");
        await LimitAsync("progress/timed", new PrefixLimits { Keys = 1 });

        var failed = await queue.TakeAsync();
        await failed.DisposeAsync();

        await Assert.ThrowsAsync<KvorumLockLostException>(() => failed.CompleteAsync());
        Assert.Equal((false, 0), await queue.TryDequeueAsync());
        clock.Offset = QueueWriter.DelayMax;
        await using var again = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal((21, 22), (failed.Attempt, again.Attempt));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task Idle_consumers_store_nothing_and_only_a_take_has_a_lease_which_it_replaces() =>
        Cluster.RunAsync(1, async cluster =>
        {
            await cluster.SettledAsync();
            using var client = ClusterFixture.Connect(cluster, Wait.Usual);
            var queue = new DistributedQueue<int>(client, "jobs", LongTtl);
            await client.Quotas.SetPrefixAsync("jobs/", new PrefixLimits { Keys = 4 });
            Task<int>[] idle = [CompleteAsync(queue), .. Enumerable.Range(0, 3).Select(_ => queue.DequeueAsync())];
            await Wait.UntilAsync(
                "a watcher each, and the node's own", Wait.Usual,
                async () => await cluster.Nodes[0].WatchersAsync() == 5);

            Assert.Equal(0, await client.CountAsync(KeyRange.All));
            await client.RevokeLeaseAsync(Assert.Single(await client.ListLeasesAsync()));
            await client.CommitAsync(ItemKeys.Append("jobs/items/", ["1", "2", "3", "4"]));

            Assert.Equal([1, 2, 3, 4], (await Task.WhenAll(idle).WaitAsync(Wait.Usual)).Order());
        });

    [Theory]
    [InlineData(true, "enqueued")]
    [InlineData(false, "enqueued")]
    [InlineData(false, "random")]
    [InlineData(false, "failed")]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task Items_that_are_too_large_to_move_do_not_block_the_others(bool takes, string kind) =>
        Cluster.RunAsync(1, async cluster =>
        {
            await cluster.SettledAsync();
            using var client = ClusterFixture.Connect(cluster, Wait.Usual);
            var queue = new DistributedQueue<string>(client, "jobs", LongTtl) { AttemptsMax = 1 };
            var exhausted = Enumerable.Range(0, kind == "enqueued" ? 70 : 20).Select(i => "jobs/items/" + kind switch
            {
                "enqueued" => $"{QueueId.Draw(1)}0000",
                "random" => $"f{i:x35}",
                _ => $"{new QueueId(ItemState.Retry, i, Attempts: 1)}",
            }).ToList();
            await Task.WhenAll(exhausted.Select(key => client.PutAsync(key, new byte[LargeBytes])));
            await client.CommitAsync(new Transaction().Then([.. exhausted.Select(key => Step.Touch(key))]));
            await client.PutAsync($"jobs/items/{QueueId.Draw(2)}0000", new byte[LargeBytes]); // Unreadable.
            await queue.EnqueueAsync("good");

            Assert.Equal("good", takes ? await CompleteAsync(queue) : await queue.DequeueAsync());
            Assert.Equal((false, null), await queue.TryDequeueAsync());
            Assert.Equal(exhausted.Count + 1, await queue.CountAsync());
        }, "--max-request-bytes", $"{LargeBytes + 150}");

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task An_item_that_is_too_large_to_move_takes_turns_with_the_others() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var client = ClusterFixture.Connect(cluster, Wait.Usual);
        var queue = new DistributedQueue<string>(client, "jobs", LongTtl);
        var large = new string('x', LargeBytes);
        await client.PutAsync($"jobs/items/{QueueId.Draw(1)}0000", $"\"{large}\"");
        await queue.EnqueueAsync("early");
        await (await queue.TakeAsync()).DisposeAsync();
        await (await queue.TakeAsync()).DisposeAsync();
        await queue.EnqueueAsync("late");

        Assert.Equal(("early", large), (await CompleteAsync(queue), await CompleteAsync(queue)));
    }, "--max-request-bytes", $"{LargeBytes + 150}");

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task In_a_full_queue_items_that_are_too_large_to_reserve_are_passed() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var client = ClusterFixture.Connect(cluster, Wait.Usual);
        var (queue, large) = (new DistributedQueue<string>(client, "jobs", LongTtl), new string('x', LargeBytes));
        await Task.WhenAll(Enumerable.Range(0, QueueReader.FrontMax + 1)
            .Select(_ => client.PutAsync($"jobs/items/{QueueId.Draw(1)}0000", $"\"{large}\"")));
        await queue.EnqueueAsync("small");
        await client.Quotas.SetPrefixAsync("jobs/", new PrefixLimits { Keys = 1 });

        Assert.Equal("small", await CompleteAsync(queue));

        Assert.True((await Assert.ThrowsAsync<KvorumRefusedException>(() => CompleteAsync(queue))).IsTooLarge);
        Assert.Equal(large, await queue.DequeueAsync());
        await client.Quotas.RemovePrefixAsync("jobs/");
        Assert.Equal(large, await CompleteAsync(queue));
    }, "--max-request-bytes", $"{LargeBytes + 150}");

    [Fact]
    public void Refused_moves_are_remembered_up_to_a_limit_and_for_a_minute()
    {
        var clock = new TestClock();
        var items = new UnmovableItems(clock);
        Assert.True(items.TryAdd(new byte[UnmovableItems.KeyBytesMax]));
        Assert.False(items.TryAdd("more"));
        Assert.Single(items.Read());

        clock.Advance(TimeSpan.FromMinutes(1));

        Assert.Empty(items.Read());
        Assert.True(items.TryAdd("more"));
    }

    [Fact]
    public async Task Old_and_new_ids_leave_in_the_order_in_which_they_came()
    {
        var queue = new DistributedQueue<int>(_client, "progress/mixed");
        for (var i = 0; i < 80; i += 20)
        {
            await EnqueueAsOldAsync("progress/mixed", [.. Enumerable.Range(i, 2)]);
            await queue.EnqueueAsync([.. Enumerable.Range(i + 2, 18)]);
            Assert.Equal(i / 20, await CompleteAsync(queue));
        }

        for (var i = 4; i < 80; i++)
        {
            Assert.Equal(i, await queue.DequeueAsync());
        }
    }

    [Fact]
    public async Task The_order_does_not_depend_on_the_clocks_of_the_producers()
    {
        var clock = new MovedDate();
        using var client = new KvorumClient(_client.Options with { Time = clock });
        var queue = new DistributedQueue<int>(client, "progress/clocks");
        int[] years = [0, -100, 1, 0, -1, 5_000, 0, 5_000];
        foreach (var (item, offset) in years.Index())
        {
            clock.Offset = TimeSpan.FromDays(365 * offset);
            await queue.EnqueueAsync(item);
        }

        for (var item = 0; item < years.Length; item++)
        {
            Assert.Equal(item, await queue.DequeueAsync());
        }
    }

    [Theory]
    [InlineData(0, false, false)]
    [InlineData(1, false, false)]
    [InlineData(0, true, false)]
    [InlineData(1, true, false)]
    [InlineData(1, false, true)]
    public async Task An_interrupted_item_keeps_its_place_and_its_attempts(int failures, bool isOld, bool isFull)
    {
        var name = $"progress/stop-{failures}-{isOld}-{isFull}";
        var queue = new DistributedQueue<int>(_client, name) { Stopping = new CancellationToken(true) };
        await (isOld ? EnqueueAsOldAsync(name, 1, 2) : queue.EnqueueAsync([1, 2]));
        await LimitAsync(name, isFull ? new PrefixLimits { Keys = 2 } : null);
        for (var i = 0; i < failures; i++)
        {
            await (await new DistributedQueue<int>(_client, name).TakeAsync()).DisposeAsync();
        }

        for (var i = 0; i < 3; i++)
        {
            await using var job = await queue.TakeAsync();
            Assert.Equal((1, failures + 1), (job.Value, job.Attempt));
        }
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(1, false)]
    [InlineData(null, true)]
    public async Task Lost_fires_before_an_item_is_given_away(int? attemptsMax, bool isStopping)
    {
        var name = $"progress/lost-{attemptsMax}-{isStopping}";
        var queue = new DistributedQueue<int>(_client, name) { AttemptsMax = attemptsMax, Stopping = new(isStopping) };
        await queue.EnqueueAsync(1);
        var job = await queue.TakeAsync();
        var wasLost = new ConcurrentQueue<bool>();
        using var parent = new Activity("consumer").Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref options) =>
            {
                if (options.Name == "Txn" && options.TraceId == parent.TraceId)
                {
                    wasLost.Enqueue(job.Lost.IsCancellationRequested);
                }

                return ActivitySamplingResult.None;
            },
        };
        ActivitySource.AddActivityListener(listener);

        await job.DisposeAsync();

        Assert.True(Assert.Single(wasLost));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task A_user_with_one_prefix_one_lease_and_no_watchers_consumes_and_a_producer_need_not_read() =>
        Cluster.RunAsync(1, async cluster =>
        {
            await cluster.SettledAsync();
            using var root = Connect(cluster, "root");
            using var worker = Connect(cluster, "worker");
            using var producer = Connect(cluster, "producer");
            await root.Auth.AddUserAsync("root", "password");
            foreach (var (user, type) in Permissions)
            {
                await root.Auth.AddUserAsync(user, "password");
                await root.Auth.AddRoleAsync(user);
                await root.Auth.GrantPermissionAsync(user, type, KeyRange.Prefix("jobs/"));
                await root.Auth.GrantRoleAsync(user, user);
            }

            await root.Auth.EnableAsync();
            await root.Quotas.SetUserAsync("worker", new UserLimits { Leases = 1, Watchers = 0, Work = 100 });
            var queue = new DistributedQueue<int>(worker, "jobs");
            var first = queue.TakeAsync();
            await Wait.UntilAsync("a lease", Wait.Usual, async () => (await root.ListLeasesAsync()).Count == 1);

            await new DistributedQueue<int>(producer, "jobs").EnqueueAsync(7);

            await (await first.WaitAsync(Wait.Usual)).DisposeAsync();
            await (await queue.TakeAsync()).DisposeAsync();
            var delayed = Assert.Single((await root.ListAsync(KeyRange.All)).Items);
            Assert.True(QueueId.Of(delayed.Key.Span) is { IsTimed: true, Attempts: 2 });
            Assert.Equal(7, await CompleteAsync(queue));
            await queue.EnqueueAsync(8);
            Assert.NotNull(QueueId.StampOf(Assert.Single((await root.ListAsync(KeyRange.All)).Items).Key.Span));
        }, "--bcrypt-cost", "4");

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task In_a_full_store_items_can_be_completed_and_dequeued_and_a_take_says_what_to_do() =>
        Cluster.RunAsync(1, async cluster =>
        {
            await cluster.SettledAsync();
            var log = new RecordedLog();
            using var plain = ClusterFixture.Connect(cluster);
            using var client = new KvorumClient(plain.Options with { Loggers = log });
            var queue = new DistributedQueue<int>(client, "jobs", LongTtl) { AttemptsMax = 1 };
            await queue.EnqueueAsync([1, 2]);
            await new DistributedQueue<string>(client, "jobs").EnqueueAsync([.. Enumerable.Repeat("text", 20)]);
            await client.CommitAsync(ItemKeys.Append("jobs/items/", ["unreadable", "3"]));
            await queue.EnqueueAsync(4);
            await using var done = await queue.TakeAsync();
            var failing = await queue.TakeAsync();
            await Assert.ThrowsAsync<KvorumRefusedException>(async () =>
            {
                for (var i = 0; i < 200; i++)
                {
                    await client.PutAsync($"filler/{i}", new byte[100_000]);
                }
            });
            await Wait.UntilAsync("the alarm", Wait.Usual, async () =>
                await Record.ExceptionAsync(() => client.PutAsync("filler/last", new byte[1_000])) is not null
                && await Record.ExceptionAsync(() => client.GrantFixedLeaseAsync(LongTtl)) is not null);

            await done.CompleteAsync();
            await failing.DisposeAsync();
            var refusal = await Assert.ThrowsAsync<KvorumRefusedException>(() => queue.TakeAsync());

            Assert.Contains("--quota-backend-bytes", refusal.Message, StringComparison.Ordinal);
            Assert.Contains(log.Lines, line => line.Contains("was not recorded", StringComparison.Ordinal));
            Assert.Equal((3, 4), (await queue.DequeueAsync(), await queue.DequeueAsync()));

            // Without a limit the failed item is left, and only then the error.
            var patient = new DistributedQueue<int>(client, "jobs");
            Assert.Equal(2, await patient.DequeueAsync());
            await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => patient.TryDequeueAsync());
            Assert.Equal(21, await queue.CountAsync());
        }, "--quota-backend-bytes", "2MiB");

    [Fact]
    [Trait("Campaign", "sample")]
    [Trait("Leadership", "stable")]
    public Task A_take_whose_large_response_is_lost_still_gets_its_item_once() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
        using var client = new KvorumClient(
            $"Endpoints={link.Url},{cluster.Nodes[0].ClientUrl};Timeout=60s;PingInterval=1s");
        var queue = new DistributedQueue<string>(client, "jobs", LongTtl);
        var large = new string('x', 100_000);
        await queue.EnqueueAsync([large, "next"]);
        using var parent = new Activity("consumer").Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref options) =>
            {
                if (options.Name == "Txn" && options.TraceId == parent.TraceId)
                {
                    link.DropResponses();
                }

                return ActivitySamplingResult.None;
            },
        };
        ActivitySource.AddActivityListener(listener);

        await using var job = await queue.TakeAsync();

        Assert.Equal((large, 1), (job.Value, job.Attempt));
        await job.CompleteAsync();
        Assert.Equal(1, await client.CountAsync(KeyRange.All));
    });

    public void Dispose() => _client.Dispose();

    private static KvorumClient Connect(Cluster cluster, string user) => new(new KvorumClientOptions
    {
        Endpoints = [new Uri(cluster.Nodes[0].ClientUrl)],
        Timeout = Wait.Usual,
        User = user,
        Password = "password",
    });

    private static async Task<T> CompleteAsync<T>(DistributedQueue<T> queue)
        where T : notnull
    {
        await using var job = await queue.TakeAsync().WaitAsync(Wait.Usual);
        await job.CompleteAsync();
        return job.Value;
    }

    /// <summary>A crash is the end of the lease, with no word from its holder.</summary>
    private Task EndAsync(TakenItem<int> job, End end) =>
        end is End.Crashed ? _client.RevokeLeaseAsync(job.LeaseId) : job.DisposeAsync().AsTask();

    private async Task EndDelaysAsync(string name) => await _client.DeleteAsync(KeyRange.Prefix($"{name}/taken/"));

    private async Task EnqueueAsOldAsync(string name, params int[] items) =>
        await _client.CommitAsync(ItemKeys.Append($"{name}/items/", [.. items.Select(item => (Bytes)$"{item}")]));

    private Task LimitAsync(string name, PrefixLimits? limits) =>
        limits is null ? Task.CompletedTask : _client.Quotas.SetPrefixAsync($"{name}/", limits);

    /// <summary>Real timers, and a date that a test moves.</summary>
    private sealed class MovedDate : TimeProvider
    {
        public TimeSpan Offset { get; set; }

        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + Offset;
    }
}
