using System.Collections.Concurrent;
using System.Runtime.Loader;
using System.Diagnostics;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class QueueTests(ClusterFixture nodes)
{
    private const string RandomId = "ffffffffffff4fffffffffffffffffff0000";

    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task Items_leave_in_the_order_in_which_they_came_and_a_consumer_waits_for_the_next()
    {
        var queue = new DistributedQueue<int>(_client, "queue/order");
        await queue.EnqueueAsync([.. Enumerable.Range(0, 40)]); // More than is read ahead.
        for (var i = 0; i < 40; i++)
        {
            Assert.Equal(i, await queue.DequeueAsync());
        }

        Assert.Equal((false, 0), await queue.TryDequeueAsync());
        var next = queue.DequeueAsync();
        await queue.EnqueueAsync(40);
        Assert.Equal(40, await next.WaitAsync(Wait.Usual));
        Assert.Equal(0, await queue.CountAsync());
    }

    [Fact]
    public async Task Of_consumers_that_share_an_object_each_gets_another_item()
    {
        var queue = new DistributedQueue<int>(_client, "queue/shared");
        await queue.EnqueueAsync([.. Enumerable.Range(0, 40)]);

        var items = await Task.WhenAll(Enumerable.Range(0, 40).Select(_ => queue.DequeueAsync()))
            .WaitAsync(Wait.Usual);

        Assert.Equal(Enumerable.Range(0, 40), items.Order());
    }

    [Fact]
    public async Task A_queue_is_not_empty_because_others_removed_the_items_that_were_just_listed()
    {
        var queue = new DistributedQueue<int>(_client, "queue/overtaken");
        var rival = new DistributedQueue<int>(_client, "queue/overtaken");
        await queue.EnqueueAsync([.. Enumerable.Range(0, 40)]);
        using var parent = new Activity("consumer").Start();
        var transactions = 0;
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "Kvorum.Client",
            Sample = (ref options) =>
            {
                // The consumer's first transaction reads the items that it has listed.
                if (options.Name == "Txn" && options.TraceId == parent.TraceId && ++transactions == 1)
                {
                    Dequeue(rival, 20);
                }

                return ActivitySamplingResult.None;
            },
        };
        ActivitySource.AddActivityListener(listener);

        Assert.Equal((true, 20), await queue.TryDequeueAsync());
    }

    [Fact]
    public async Task An_item_that_was_taken_comes_back_unless_it_was_completed()
    {
        var queue = new DistributedQueue<string>(_client, "queue/taken");
        await queue.EnqueueAsync(["first", "second"]);
        var first = await queue.TakeAsync();
        Assert.Equal("first", first.Value);
        Assert.Equal("second", await queue.DequeueAsync());
        Assert.Equal((false, null), await queue.TryDequeueAsync());
        var waiting = queue.TakeAsync();

        await first.DisposeAsync();
        await using var again = await waiting.WaitAsync(Wait.Usual);
        Assert.Equal("first", again.Value);
        await Assert.ThrowsAsync<KvorumLockLostException>(() => first.CompleteAsync([Step.Put("result", "old")]));
        await again.CompleteAsync([Step.Put("result", "new")]);

        Assert.Equal("new", (await _client.GetAsync("result"))?.Text);
        Assert.Equal(0, await queue.CountAsync());
        Assert.False(again.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task A_failing_item_lets_others_pass_and_becomes_a_dead_letter_that_can_be_requeued()
    {
        var queue = new DistributedQueue<string>(_client, "queue/failing") { AttemptsMax = 3 };
        await queue.EnqueueAsync(["bad", "good"]);
        await FailAsync(queue, attempt: 1);
        var second = await queue.TakeAsync();
        Assert.Equal(("bad", 2), (second.Value, second.Attempt));
        var others = new DistributedQueue<string>(_client, "queue/failing");
        await second.DisposeAsync();

        await Assert.ThrowsAsync<KvorumLockLostException>(() => second.CompleteAsync());
        Assert.Equal("good", await others.DequeueAsync());
        await FailAsync(queue, attempt: 3);

        Assert.Equal(0, await queue.CountAsync());
        var dead = Assert.Single(await others.ReadDeadLettersAsync().ToListAsync());
        Assert.Equal(("bad", 3), (dead.Value, dead.Attempts));
        Assert.True(await others.RequeueAsync(dead));
        Assert.False(await others.RequeueAsync(dead));
        Assert.Empty(await others.ReadDeadLettersAsync().ToListAsync());
        await FailAsync(queue, attempt: 1);
    }

    [Fact]
    public async Task The_delay_grows_to_five_minutes_and_holds_back_only_the_failing_item()
    {
        var queue = new DistributedQueue<string>(_client, "queue/delayed");
        for (var attempt = 0; attempt < 10; attempt++)
        {
            await _client.PutAsync($"queue/delayed/items/{RandomId}", "\"bad\"");
        }

        await queue.EnqueueAsync("good");
        var failed = await FailAsync(queue, attempt: 10);

        // Consumers of every release skip an item while this key exists, which is until the delay's lease ends.
        var lease = await _client.FindLeaseAsync((await MarkerAsync("queue/delayed")).LeaseId);
        Assert.Equal(TimeSpan.FromMinutes(5), lease?.Ttl);
        await Assert.ThrowsAsync<KvorumLockLostException>(() => failed.CompleteAsync());
        Assert.Equal("good", await queue.DequeueAsync());
        Assert.Equal((false, null), await queue.TryDequeueAsync());
        Assert.Equal(1, await queue.CountAsync());
    }

    [Fact]
    public async Task An_item_that_nobody_can_read_stays_and_is_named()
    {
        var queue = new DistributedQueue<int>(_client, "queue/broken");
        await queue.EnqueueAsync(1);
        await _client.PutAsync($"queue/broken/items/{RandomId}", "two");
        await queue.EnqueueAsync(3);

        Assert.Equal(1, await queue.DequeueAsync());
        var failure = await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => queue.DequeueAsync());
        Assert.Contains($"queue/broken/items/{RandomId}", failure.Message, StringComparison.Ordinal);
        Assert.Equal(2, await queue.CountAsync());

        await _client.DeleteAsync($"queue/broken/items/{RandomId}");
        Assert.Equal(3, await queue.DequeueAsync());
    }

    [Fact]
    public async Task A_cancelled_consumer_loses_no_item()
    {
        var queue = new DistributedQueue<int>(_client, "queue/cancelled");
        var got = new ConcurrentBag<int>();
        var producer = Task.Run(async () =>
        {
            for (var i = 0; i < 60; i++)
            {
                await queue.EnqueueAsync(i);
            }
        });
        while (!producer.IsCompleted || await queue.CountAsync() > 0)
        {
            using var soon = new CancellationTokenSource(TimeSpan.FromMilliseconds(Random.Shared.Next(10)));
            try
            {
                got.Add(await queue.DequeueAsync(soon.Token));
            }
            catch (OperationCanceledException)
            {
                // Another try.
            }
        }

        await producer;
        Assert.Equal(Enumerable.Range(0, 60), got.Order());
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_released_consumer_shares_the_queue_and_respects_delays_and_dead_letters()
    {
        var release = ReleasedBuild.Last;
        var folder = Path.GetDirectoryName(await ReleasedBuild.ProgramAsync());
        var context = new AssemblyLoadContext(release);
        Array.ForEach(["Protocol", "Retries"], part => context.LoadFromAssemblyPath($"{folder}/Kvorum.{part}.dll"));
        var library = context.LoadFromAssemblyPath($"{folder}/Kvorum.Client.dll");
        Assert.Equal(ReleasedBuild.VersionOf(release), library.GetName().Version?.ToString(3));
        using var oldClient = (IDisposable)Create(
            library.GetType("Kvorum.Client.KvorumClient"),
            $"Endpoints={string.Join(',', _client.Options.Endpoints)};Timeout=30s");
        dynamic old = Create(
            library.GetType("Kvorum.Client.DistributedQueue`1")?.MakeGenericType(typeof(string)),
            oldClient, "queue/mixed", null);
        var queue = new DistributedQueue<string>(_client, "queue/mixed");
        for (var attempt = 0; attempt < 9; attempt++)
        {
            await _client.PutAsync($"queue/mixed/items/{RandomId}", "\"bad\"");
        }

        await queue.EnqueueAsync("new");
        await old.EnqueueAsync("old");
        await FailAsync(queue, attempt: 9);
        var delayed = await MarkerAsync("queue/mixed");

        var taken = await old.TakeAsync();
        Assert.Equal("new", (string)taken.Value);
        Assert.Equal("old", await queue.DequeueAsync());
        await taken.CompleteAsync();
        await taken.DisposeAsync();
        Task<string> waiting = old.DequeueAsync();
        await _client.DeleteAsync(delayed.Key); // As at the end of the delay.
        Assert.Equal("bad", await waiting.WaitAsync(Wait.Usual));

        await old.EnqueueAsync("bad");
        await FailAsync(new DistributedQueue<string>(_client, "queue/mixed") { AttemptsMax = 1 }, attempt: 1);
        Assert.Equal(0, (long)await old.CountAsync());
        await queue.RequeueAsync(Assert.Single(await queue.ReadDeadLettersAsync().ToListAsync()));
        Assert.Equal("bad", (string)await old.DequeueAsync());

        static object Create(Type? type, params object?[] arguments) =>
            Activator.CreateInstance(type ?? throw new TypeLoadException(), arguments) ?? throw new TypeLoadException();
    }

    private static async Task<TakenItem<string>> FailAsync(DistributedQueue<string> queue, long attempt)
    {
        await using var taken = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal(("bad", attempt), (taken.Value, taken.Attempt));
        return taken;
    }

    private async Task<KeyValue> MarkerAsync(string name) =>
        Assert.Single((await _client.ListAsync(KeyRange.Prefix($"{name}/taken/"))).Items);

    private static void Dequeue(DistributedQueue<int> queue, int count)
    {
        for (var i = 0; i < count; i++)
        {
            Task.Run(() => queue.DequeueAsync()).GetAwaiter().GetResult();
        }
    }
}
