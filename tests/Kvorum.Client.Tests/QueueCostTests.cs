using System.Collections.Concurrent;
using System.Diagnostics;

namespace Kvorum.Client.Tests;

/// <summary>What an item costs in calls and bytes.</summary>
[Collection(ClusterCollection.Name)]
public sealed class QueueCostTests : IDisposable
{
    private readonly KvorumClient _direct;
    private readonly FrozenLink _link;
    private readonly KvorumClient _client;
    private readonly ActivityListener _listener;
    private readonly ActivityTraceId _trace = ActivityTraceId.CreateRandom();
    private int _calls;
    private long _bytes;

    public QueueCostTests(ClusterFixture nodes)
    {
        _direct = nodes.Client;
        _link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        _link.OnCarried = count => Interlocked.Add(ref _bytes, count);
        _client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [_link.Url],
            Timeout = TimeSpan.FromMinutes(2),
            PingInterval = TimeSpan.FromMinutes(1),
        });
        _listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref options) =>
            {
                Interlocked.Add(ref _calls, options.TraceId == _trace ? 1 : 0);
                return ActivitySamplingResult.None;
            },
        };
        ActivitySource.AddActivityListener(_listener);
    }

    [Fact]
    public async Task A_take_costs_the_same_behind_many_waiting_and_delayed_items()
    {
        using var trace = Trace();
        var (few, many) = (await CostAsync(100), await CostAsync(3_000));

        Assert.Equal(few.Calls, many.Calls);
        Assert.InRange(many.Bytes, 1, few.Bytes * 1.1);

        async Task<(int Calls, long Bytes)> CostAsync(int count)
        {
            var (name, keys) = ($"cost/{count:d4}", new QueueKeys($"cost/{count:d4}"));
            var queue = Queue<int>(name);
            for (var i = 0; i < count; i += 50)
            {
                await queue.EnqueueAsync(new int[50]);
                var delayed = Enumerable.Range(i, 50).Select(order => new QueueId(ItemState.Retry, order, Attempts: 2));
                await _direct.CommitAsync(new Transaction().Then([.. delayed.SelectMany(id => (Step[])
                    [Step.Put($"{name}/items/{id}", "0"), Step.Put($"{name}/taken/{id}", "")])]));
            }

            // Only items with random ids make the node scan.
            Assert.Equal(0, await _direct.CountAsync(keys.Unordered));
            await CompleteAsync(queue);
            return await MeasureAsync(() => CompleteAsync(queue));
        }
    }

    [Fact]
    public async Task Items_with_random_ids_are_listed_once_and_not_for_each_take()
    {
        using var trace = Trace();
        for (var i = 0; i < 20; i++)
        {
            await _direct.CommitAsync(ItemKeys.Append("cost/old/items/", [.. Enumerable.Repeat((Bytes)"0", 100)]));
        }

        var queue = Queue<int>("cost/old");
        var (first, second) =
            (await MeasureAsync(() => CompleteAsync(queue)), await MeasureAsync(() => CompleteAsync(queue)));

        Assert.InRange(second.Bytes, 1, first.Bytes / 3);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_consumer_downloads_one_value(bool takes)
    {
        var queue = Queue<string>($"cost/value-{takes}");
        await queue.EnqueueAsync([.. Enumerable.Repeat(new string('x', 50_000), 16)]);

        var (_, bytes) = await MeasureAsync(() => takes ? CompleteAsync(queue) : queue.DequeueAsync());

        Assert.InRange(bytes, 50_000, 70_000); // With the requests.
    }

    [Fact]
    public async Task An_enqueue_is_one_call_also_for_a_new_object_behind_other_producers()
    {
        await new DistributedQueue<int>(_direct, "cost/enqueue").EnqueueAsync([1, 2]);
        using var trace = Trace();

        Assert.Equal(1, (await MeasureAsync(() => Queue<int>("cost/enqueue").EnqueueAsync(3))).Calls);
    }

    [Fact]
    public async Task A_producer_whose_clock_lags_writes_twice_only_after_another_producer()
    {
        using var client = new KvorumClient(_client.Options with { Time = new LaggingClock() });
        var (other, queue) = (Queue<int>("cost/lag"), new DistributedQueue<int>(client, "cost/lag"));
        await other.EnqueueAsync(1);
        using var trace = Trace();

        Assert.Equal(2, (await MeasureAsync(() => queue.EnqueueAsync(2))).Calls);
        Assert.Equal(1, (await MeasureAsync(() => queue.EnqueueAsync(3))).Calls);
        await other.EnqueueAsync(4);
        await queue.EnqueueAsync(5);

        foreach (var expected in Enumerable.Range(1, 5))
        {
            Assert.Equal(expected, await other.DequeueAsync());
        }
    }

    [Fact]
    public async Task Only_one_of_many_idle_consumers_receives_a_value_and_a_burst_reaches_all()
    {
        const int Consumers = 20;
        var (clock, large) = (new HeldBackoffs(), new string('x', 500_000));
        using var client = new KvorumClient(_client.Options with { Time = clock });
        var producer = new DistributedQueue<string>(_direct, "cost/idle");
        var queue = new DistributedQueue<string>(client, "cost/idle", TimeSpan.FromMinutes(30));
        Task[] consumers = [.. Enumerable.Range(0, Consumers).Select(_ => CompleteAsync(queue))];
        await Wait.UntilAsync("idle consumers", Wait.Usual, () => clock.Waits >= Consumers);

        var (_, bytes) = await MeasureAsync(async () =>
        {
            await producer.EnqueueAsync(large);
            await Task.WhenAny(consumers).WaitAsync(Wait.Usual);
        });
        await producer.EnqueueAsync([.. Enumerable.Repeat("", Consumers - 1)]);

        await Task.WhenAll(consumers).WaitAsync(Wait.Usual);
        Assert.InRange(bytes, large.Length, 2 * large.Length);
    }

    [Fact]
    public async Task An_item_that_nobody_takes_wakes_every_idle_consumer_in_the_end()
    {
        var (keys, revision) = (new QueueKeys("cost/silent"), await _direct.PutAsync("cost/tick", ""));
        var options = new WatchOptions { FromRevision = revision + 1, IsIdleConsumer = true, TellsProgress = true };
        var watchers = Enumerable.Range(0, 8).Select(_ => _client.Watch(keys.Watched, options)).ToList();
        var waits = watchers.ConvertAll(watcher => watcher.FirstAsync(told => told.Changes.Count > 0).AsTask());
        await Wait.UntilAsync("the watches", Wait.Usual, () => watchers.TrueForAll(watcher => watcher.IsConnected));

        await new DistributedQueue<int>(_direct, "cost/silent").EnqueueAsync(1);

        await Assert.AllAsync(
            waits, wait => Assert.ThrowsAsync<KvorumCompactedException>(() => wait.WaitAsync(Wait.Usual)));
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(513, true)]
    public async Task Another_range_or_a_queue_with_a_long_name_gets_its_events(int nameBytes, bool isQueue)
    {
        var keys = new QueueKeys("cost/".PadRight(nameBytes, 'n'));
        var revision = await _direct.PutAsync(QueueKeys.Join(keys.Items, "1"), "");
        var options = new WatchOptions { FromRevision = revision, IsIdleConsumer = true };

        var watch = _client.Watch(isQueue ? keys.Watched : KeyRange.Prefix(keys.Items), options);

        Assert.Single(await WatchTests.TakeAsync(watch, 1));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Campaign", "sample")]
    public async Task On_etcd_idle_consumers_that_lost_a_race_leave_items_to_a_faster_one(bool takes)
    {
        const int Consumers = 50;
        var (name, clock) = ("jobs", new HeldBackoffs());
        using var etcd = await EtcdProcess.StartAsync();
        using var direct = new KvorumClient(_client.Options with { Endpoints = [new Uri(etcd.ClientUrl)] });
        var producer = new DistributedQueue<int>(direct, name);
        using var client = new KvorumClient(direct.Options with { Time = clock, Timeout = 3 * QueueWaiter.WaitMax });
        var consumers = new List<Task>();

        // No backoff ends, so only a consumer that never lost can get an item.
        var (calls, _) = await MeasureAsync(async () =>
        {
            consumers.AddRange(Enumerable.Range(0, Consumers).Select(_ => ConsumeAsync()));
            for (var i = 1; i <= Consumers; i++)
            {
                // One that still looks for the last item would find the next, and never become idle.
                await Wait.UntilAsync("idle consumers", Wait.Usual, () => clock.Waits >= Consumers);
                await producer.EnqueueAsync(i);
                consumers.Add(ConsumeAsync());
                var done = await Task.WhenAny(consumers).WaitAsync(Wait.Usual);
                await done;
                consumers.Remove(done);
            }
        });
        await producer.EnqueueAsync(new int[Consumers]);
        clock.Release();

        // If all raced, each item would cost four calls or more for each of the consumers.
        await Task.WhenAll(consumers).WaitAsync(Wait.Usual);
        Assert.InRange(calls / Consumers, 1, Consumers);

        async Task ConsumeAsync()
        {
            using var trace = Trace();
            var queue = new DistributedQueue<int>(client, name, TimeSpan.FromMinutes(30));
            await (takes ? CompleteAsync(queue) : queue.DequeueAsync());
        }
    }

    public void Dispose()
    {
        _listener.Dispose();
        _client.Dispose();
        _link.Dispose();
    }

    private static async Task CompleteAsync<T>(DistributedQueue<T> queue)
        where T : notnull
    {
        await using var job = await queue.TakeAsync();
        await job.CompleteAsync();
    }

    /// <summary>No renewal falls into a measurement.</summary>
    private DistributedQueue<T> Queue<T>(string name)
        where T : notnull => new(_client, name, TimeSpan.FromMinutes(30));

    private Activity Trace() => new Activity("consumer").SetParentId(_trace, ActivitySpanId.CreateRandom()).Start();

    private async Task<(int Calls, long Bytes)> MeasureAsync(Func<Task> work)
    {
        var (calls, bytes) = (Volatile.Read(ref _calls), Interlocked.Read(ref _bytes));
        await work();
        return (Volatile.Read(ref _calls) - calls, Interlocked.Read(ref _bytes) - bytes);
    }

    private sealed class LaggingClock : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddHours(-1);
    }

    /// <summary>Real time, but a timer that is changed to the length of a backoff waits for the release.</summary>
    private sealed class HeldBackoffs : TimeProvider
    {
        private readonly TaskCompletionSource _released = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private readonly ConcurrentBag<HeldTimer> _waits = [];

        /// <summary>The consumers that wait for an item, each with a timer of that length.</summary>
        public int Waits => _waits.Count(timer => !timer.IsDisposed);

        public void Release() => _released.SetResult();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = new HeldTimer(base.CreateTimer(callback, state, dueTime, period), _released.Task);
            if (dueTime == QueueWaiter.WaitMax)
            {
                _waits.Add(timer);
            }

            return timer;
        }

        private sealed class HeldTimer(ITimer timer, Task released) : ITimer
        {
            private volatile bool _isDisposed;

            public bool IsDisposed => _isDisposed;

            public bool Change(TimeSpan dueTime, TimeSpan period)
            {
                if (released.IsCompleted || dueTime < TimeSpan.Zero || dueTime > QueueWaiter.BackoffMax)
                {
                    return timer.Change(dueTime, period);
                }

                _ = released.ContinueWith(_ => timer.Change(dueTime, period), TaskScheduler.Default);
                return true;
            }

            public void Dispose()
            {
                _isDisposed = true;
                timer.Dispose();
            }

            public ValueTask DisposeAsync() => timer.DisposeAsync();
        }
    }
}
