using Kvorum.Client;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary><c>queue [backlog] [items] [engines]</c>: a node's CPU time and bytes per completed item.</summary>
/// <remarks>Exits with 1 if they grow too much with the backlog or the number of consumers.</remarks>
internal sealed class QueueScenario(StoreNode node, int items)
{
    private const double BacklogGrowthMax = 1.5;
    private const double ConsumerGrowthMax = 2;
    private const int BatchItems = 100;

    private static readonly string Value = new('x', 100);

    private int _queues;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (backlog, items) = (arguments.Count(0, 10_000, min: 0), arguments.Count(1, 1_000));
        var isMet = true;
        Console.WriteLine("| Engine | Backlog | Consumers | CPU per item (µs) | Bytes per item | Growth of both |");
        Console.WriteLine("|---|--:|--:|--:|--:|--:|");
        foreach (var engine in arguments.Names(2, ["memory", "rocksdb"]))
        {
            using var workspace = new Workspace("queue");
            var node = workspace.StartCluster(Programs.Built, 1, $"--engine {engine}")[0];
            node.WaitUntilHealthy();
            var scenario = new QueueScenario(node, items);
            await scenario.MeasureAsync(backlog, consumers: 5); // Warms up.
            var busy = await RowAsync(backlog, 5, null, 1);
            await RowAsync(10 * backlog, 5, busy, BacklogGrowthMax);
            await RowAsync(backlog, 50, busy, ConsumerGrowthMax);
            await RowAsync(0, 50, await RowAsync(0, 5, null, 1), ConsumerGrowthMax);

            async Task<Cost> RowAsync(int waiting, int consumers, Cost? basis, double growthMax)
            {
                var cost = await scenario.MeasureAsync(waiting, consumers);
                var (cpu, bytes) = (cost.Cpu / (basis ?? cost).Cpu, cost.Bytes / (basis ?? cost).Bytes);
                isMet &= cpu <= growthMax && bytes <= growthMax;
                Console.WriteLine(
                    $"| {engine} | {waiting:N0} | {consumers} | {cost.Cpu:N0} | {cost.Bytes:N0} | "
                    + (basis is null ? "|" : $"{cpu:F2}, {bytes:F2} |"));
                return cost;
            }
        }

        return isMet ? 0 : 1;
    }

    /// <param name="backlog">What is left at the end; 0 enqueues each item after the last was completed.</param>
    private async Task<Cost> MeasureAsync(int backlog, int consumers)
    {
        var name = $"queue-{_queues++}";
        using var producer = new KvorumClient($"Endpoints={node.Url};Timeout=60s");
        var queue = new DistributedQueue<string>(producer, name);

        // The first items open the connections.
        var warmUp = 2 * consumers;
        for (var count = 0; backlog > 0 && count < backlog + warmUp + items; count += BatchItems)
        {
            await queue.EnqueueAsync([.. Enumerable.Repeat(Value, BatchItems)]);
        }

        var carried = 0L;
        using var link = new FrozenLink(node.Url) { OnCarried = count => Interlocked.Add(ref carried, count) };
        using var completed = new SemaphoreSlim(0);
        using var stop = new CancellationTokenSource();
        var all = Task.WhenAll(Enumerable.Range(0, consumers).Select(_ => ConsumeAsync()));
        await CompletionsAsync(warmUp);
        var (cpu, bytes, early) = (node.Process.CpuTime(), Interlocked.Read(ref carried), completed.CurrentCount);
        await CompletionsAsync(items);
        var done = items + completed.CurrentCount - early;
        var cost = new Cost(
            (node.Process.CpuTime() - cpu).TotalMicroseconds / done, (Interlocked.Read(ref carried) - bytes) / done);
        await stop.CancelAsync();
        await all;
        return cost;

        async Task CompletionsAsync(int count)
        {
            for (var i = 0; i < count; i++)
            {
                await (backlog == 0 ? queue.EnqueueAsync(Value) : Task.CompletedTask);
                if (!await completed.WaitAsync(TimeSpan.FromMinutes(1)))
                {
                    throw new TimeoutException("No item was completed for a minute.");
                }
            }
        }

        async Task ConsumeAsync()
        {
            using var client = new KvorumClient($"Endpoints={link.Url};Timeout=60s");
            var own = new DistributedQueue<string>(client, name);
            try
            {
                while (true)
                {
                    await using var job = await own.TakeAsync(stop.Token);
                    await job.CompleteAsync();
                    completed.Release();
                }
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                // The end of the measurement.
            }
        }
    }

    /// <param name="Cpu">In microseconds.</param>
    private sealed record Cost(double Cpu, double Bytes);
}
