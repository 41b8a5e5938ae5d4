using System.Collections.Concurrent;

namespace Kvorum.Client.Tests;

/// <summary>Lists, sets, queues and counters while leaders are killed: nothing is lost, nothing is doubled.</summary>
[Trait("Campaign", "sample")]
public sealed class CollectionFailoverTests
{
    private const int Programs = 4;
    private const int Items = 120;

    [Fact]
    public Task Each_item_reaches_one_consumer_while_leaders_are_killed() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        var got = new ConcurrentQueue<int>();
        using var done = new CancellationTokenSource();
        var consumers = Enumerable.Range(0, Programs).Select(async consumer =>
        {
            var queue = new DistributedQueue<int>(client, "queue"); // As a program of its own has it.
            try
            {
                while (true)
                {
                    got.Enqueue(consumer % 2 == 0 ? await queue.DequeueAsync(done.Token) : await WorkAsync(queue));
                }
            }
            catch (OperationCanceledException) when (done.IsCancellationRequested)
            {
                // All items are there.
            }
        }).ToArray();

        var producers = Enumerable.Range(0, Programs).Select(async producer =>
        {
            var queue = new DistributedQueue<int>(client, "queue");
            for (var i = 0; i < Items; i++)
            {
                await queue.EnqueueAsync((producer * Items) + i);
            }
        }).ToArray();
        await KillLeadersAsync(cluster, () => got.Count);
        await Task.WhenAll(producers).WaitAsync(2 * Wait.Usual);
        await Wait.UntilAsync("all items", 2 * Wait.Usual, () => got.Count >= Programs * Items);
        Assert.Equal(0, await new DistributedQueue<int>(client, "queue").CountAsync());
        await done.CancelAsync();
        await Task.WhenAll(consumers).WaitAsync(Wait.Usual);

        Assert.Equal(Enumerable.Range(0, Programs * Items), got.Order());

        async Task<int> WorkAsync(DistributedQueue<int> queue)
        {
            await using var item = await queue.TakeAsync(done.Token);
            await item.CompleteAsync();
            return item.Value;
        }
    });

    [Fact]
    public Task Counters_lists_and_sets_are_exact_while_leaders_are_killed() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        var sums = new ConcurrentQueue<long>();
        var newMembers = 0;
        var told = ToldAsync(new DistributedList<int>(client, "list"));

        var programs = Enumerable.Range(0, Programs).Select(async program =>
        {
            var counter = new DistributedCounter(client, "counter");
            var list = new DistributedList<int>(client, "list");
            var set = new DistributedSet<int>(client, "set");
            for (var i = 0; i < Items; i++)
            {
                Interlocked.Add(ref newMembers, await set.AddAsync(i) ? 1 : 0);
                sums.Enqueue(await counter.AddAsync());
                await list.AppendAsync((program * Items) + i);
            }
        }).ToArray();
        await KillLeadersAsync(cluster, () => sums.Count);
        await Task.WhenAll(programs).WaitAsync(2 * Wait.Usual);

        Assert.Equal(Items, newMembers);
        Assert.Equal(Enumerable.Range(1, Programs * Items).Select(i => (long)i), sums.Order());
        var items = (await new DistributedList<int>(client, "list").ReadAsync()).Select(item => item.Value).ToList();
        Assert.Equal(items, await told);
        Assert.Equal(Enumerable.Range(0, Programs * Items), items.Order());
        for (var program = 0; program < Programs; program++)
        {
            Assert.Equal(Enumerable.Range(program * Items, Items), items.Where(item => item / Items == program));
        }
    });

    [Fact]
    public Task An_item_goes_back_when_its_consumer_is_cut_off() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var link = new FrozenLink(cluster.Nodes[0].ClientUrl);
        using var far = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [link.Url],
            PingInterval = TimeSpan.FromSeconds(1),
        });
        using var near = ClusterFixture.Connect(cluster);
        var ttl = TimeSpan.FromSeconds(5);
        await new DistributedQueue<string>(near, "jobs").EnqueueAsync("print");
        var lost = await new DistributedQueue<string>(far, "jobs", ttl).TakeAsync();

        link.Freeze();
        await using var taken = await new DistributedQueue<string>(near, "jobs").TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal("print", taken.Value);
        Assert.True(lost.Lost.IsCancellationRequested);

        link.Thaw();
        await Assert.ThrowsAsync<KvorumLockLostException>(() => lost.CompleteAsync());
        await taken.CompleteAsync();
        await lost.DisposeAsync();
    });

    private static async Task KillLeadersAsync(Cluster cluster, Func<int> count)
    {
        foreach (var after in (int[])[Items / 2, 2 * Items])
        {
            await Wait.UntilAsync($"{after} calls", Wait.Usual, () => count() >= after);
            var leader = await cluster.LeaderAsync();
            leader.Kill();
            await Wait.UntilAsync("more calls", Wait.Usual, () => count() >= after + 20);
            leader.Start();
        }
    }

    private static async Task<List<int>> ToldAsync(DistributedList<int> list)
    {
        using var limited = new CancellationTokenSource(4 * Wait.Usual);
        var told = new List<int>();
        await foreach (var item in list.FollowAsync(after: null, limited.Token))
        {
            told.Add(item.Value);
            if (told.Count == Programs * Items)
            {
                break;
            }
        }

        return told;
    }
}
