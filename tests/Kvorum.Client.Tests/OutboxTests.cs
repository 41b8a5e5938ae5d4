namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class OutboxTests(ClusterFixture nodes)
{
    private readonly KvorumClient _client = nodes.Client;
    private readonly string _name = $"outbox-{Guid.NewGuid():N}";

    [Fact]
    public Task The_write_and_the_job_both_happen_or_neither() => AssertAtomicAsync(_client, _name);

    [Fact]
    public Task A_job_follows_earlier_ones_whatever_the_clocks() => AssertOrderAsync(_client, _name);

    [Fact]
    public async Task A_transaction_whose_response_is_lost_enqueues_once()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        using var client = new KvorumClient($"Endpoints={link.Url};Timeout=30s");
        var queue = new DistributedQueue<int>(_client, $"{_name}/jobs");
        var step = await new DistributedQueue<int>(client, $"{_name}/jobs").EnqueueStepAsync(1);
        await client.PutAsync($"{_name}/order", "new");
        link.DropResponses();

        var commit = client.CommitAsync(new Transaction().Then(Step.Put($"{_name}/order", "paid"), step));
        Assert.Equal(1, await queue.DequeueAsync().WaitAsync(Wait.Usual));
        link.Reset();

        Assert.True((await commit).Succeeded);
        Assert.Equal((0, 2), (await queue.CountAsync(), (await _client.GetAsync($"{_name}/order"))?.Version));
    }

    [Fact]
    public async Task A_step_that_is_committed_late_wakes_an_idle_consumer()
    {
        var queue = new DistributedQueue<int>(_client, _name);
        var late = await queue.EnqueueStepAsync(1);
        await queue.EnqueueAsync(2);
        Assert.Equal(2, await queue.DequeueAsync());
        var waiting = queue.DequeueAsync();
        await Wait.UntilAsync("the consumer's watch", Wait.Usual, async () => await WatchersAsync() > 0);

        await _client.CommitAsync(new Transaction().Then(late));

        Assert.Equal(1, await waiting.WaitAsync(Wait.Usual));

        async Task<long> WatchersAsync() =>
            (await Task.WhenAll(nodes.Cluster.Nodes.Select(node => node.WatchersAsync()))).Sum();
    }

    internal static async Task AssertAtomicAsync(KvorumClient client, string name)
    {
        var (key, queue) = ($"{name}/order", new DistributedQueue<int>(client, $"{name}/jobs") { AttemptsMax = 1 });
        var step = await queue.EnqueueStepAsync(1);

        await client.CommitAsync(new Transaction().If(Condition.Exists(key)).Then(Step.Put(key, "paid"), step));
        Assert.Equal(0, await client.CountAsync(KeyRange.Prefix(name)));

        await client.CommitAsync(new Transaction().If(Condition.Missing(key)).Then(Step.Put(key, "paid"), step));
        var both = (await client.ListAsync(KeyRange.Prefix(name))).Items;
        Assert.Equal((2, 1), (both.Count, both.DistinctBy(item => item.ModRevision).Count()));

        // A second commit uses none of the job's attempts. A handler's completion can enqueue the next job.
        await client.CommitAsync(new Transaction().Then(step));
        await using var taken = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal((1, 1), (taken.Value, taken.Attempt));
        await taken.CompleteAsync([await queue.EnqueueStepAsync(2)]);

        await using var held = await new DistributedLock(client, $"{name}/lock").AcquireAsync();
        await held.CommitAsync(new Transaction().If(Condition.Missing(key)).Else(await queue.EnqueueStepAsync(3)));
        Assert.Equal([2, 3], await DrainAsync(queue));
    }

    internal static async Task AssertOrderAsync(KvorumClient client, string name)
    {
        var day = TimeSpan.FromDays(1);
        using var ahead = new KvorumClient(client.Options with { Time = Shifted(day) });
        using var behind = new KvorumClient(client.Options with { Time = Shifted(-day) });
        var queue = new DistributedQueue<int>(behind, name);

        await new DistributedQueue<int>(ahead, name).EnqueueAsync([1, 2]);
        await behind.CommitAsync(
            new Transaction().Then(await queue.EnqueueStepAsync(3), await queue.EnqueueStepAsync(4)));
        await new DistributedQueue<int>(client, name).EnqueueAsync(5);

        Assert.Equal([1, 2, 3, 4, 5], await DrainAsync(queue));

        static TestClock Shifted(TimeSpan shift) => new() { IsRunning = true, DateShift = shift };
    }

    internal static async Task<List<int>> DrainAsync(DistributedQueue<int> queue)
    {
        List<int> items = [];
        while (await queue.TryDequeueAsync() is (true, var item))
        {
            items.Add(item);
        }

        return items;
    }
}
