using System.Collections.Concurrent;
using System.Diagnostics;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class QueueTests(ClusterFixture nodes)
{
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
    public async Task An_item_that_nobody_can_read_stays_and_is_named()
    {
        var queue = new DistributedQueue<int>(_client, "queue/broken");
        await queue.EnqueueAsync(1);
        await _client.PutAsync("queue/broken/items/x", "two");
        await queue.EnqueueAsync(3);

        Assert.Equal(1, await queue.DequeueAsync());
        var failure = await Assert.ThrowsAsync<KvorumUnreadableValueException>(() => queue.DequeueAsync());
        Assert.Contains("queue/broken/items/x", failure.Message, StringComparison.Ordinal);
        Assert.Equal(2, await queue.CountAsync());

        await _client.DeleteAsync("queue/broken/items/x");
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

    private static void Dequeue(DistributedQueue<int> queue, int count)
    {
        for (var i = 0; i < count; i++)
        {
            Task.Run(() => queue.DequeueAsync()).GetAwaiter().GetResult();
        }
    }
}
