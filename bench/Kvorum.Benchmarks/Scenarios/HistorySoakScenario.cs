using Kvorum.Client;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>history-soak [minutes] [engine]</c>: three nodes with a limit on history, under writes, a watch and a contended
/// lock of the .NET client. The leader is killed and restarted every quarter of the time. Exits with 1 if a call
/// failed.
/// </summary>
internal sealed class HistorySoakScenario(KvorumClient client, CancellationToken stop)
{
    private const string Prefix = "soak/";

    private static readonly string Value = new('v', 50_000);

    private int _calls;
    private int _events;
    private int _failures;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var minutes = arguments.Count(0, 60, min: 4);
        var flags = $"--engine {arguments.OneOf(1, "memory", "rocksdb")} --history-bytes 64MiB";
        using var workspace = new Workspace("history-soak");
        var nodes = workspace.StartCluster(Programs.Published, 3, flags);
        Array.ForEach(nodes, node => node.WaitUntilHealthy());
        using var client = new KvorumClient(StoreNode.Endpoints(nodes));
        using var stop = new CancellationTokenSource();
        var soak = new HistorySoakScenario(client, stop.Token);
        Task[] load =
        [
            soak.RepeatAsync(perSecond: 20, soak.PutAsync), soak.RepeatAsync(perSecond: 1, soak.WatchAsync),
            soak.RepeatAsync(perSecond: 1, soak.LockAsync), soak.RepeatAsync(perSecond: 1, soak.LockAsync),
        ];
        Console.WriteLine("| Minute | Calls | Events | Failed | Peak memory, MiB | Peak disk, MiB |");
        Console.WriteLine("|--:|--:|--:|--:|--:|--:|");
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(5));
        for (var minute = 1; minute <= minutes; minute++)
        {
            var (memory, disk) = (0.0, 0.0);
            for (var sample = 0; sample < 12 && await timer.WaitForNextTickAsync(); sample++)
            {
                memory = Math.Max(memory, nodes.Max(HistorySpaceScenario.MemoryOf));
                disk = Math.Max(disk, nodes.Max(HistorySpaceScenario.DiskOf));
            }

            Console.WriteLine(
                $"| {minute} | {soak._calls:N0} | {soak._events:N0} | {soak._failures} | {memory:N0} | {disk:N0} |");
            if (minute % (minutes / 4) == 0 && minute < minutes)
            {
                var leader = nodes[Http.IndexOfLeader(nodes.Select(node => node.Url))];
                leader.Kill();
                await timer.WaitForNextTickAsync();
                leader.Start($"{StoreNode.InitialCluster(nodes)} {flags}");
            }
        }

        await stop.CancelAsync();
        await Task.WhenAll(load);
        return soak._failures == 0 ? 0 : 1;
    }

    private Task PutAsync() => client.PutAsync($"{Prefix}{Random.Shared.Next(20)}", Value, cancellationToken: stop);

    private async Task LockAsync()
    {
        await using var held = await new DistributedLock(client, "soak").AcquireAsync(stop);
        await held.PutAsync($"{Prefix}guarded", "x");
    }

    private async Task WatchAsync()
    {
        await foreach (var batch in client.Watch(KeyRange.Prefix(Prefix)).WithCancellation(stop))
        {
            Interlocked.Add(ref _events, batch.Changes.Count);
        }
    }

    private async Task RepeatAsync(int perSecond, Func<Task> call)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.0 / perSecond));
        await using var stopping = stop.Register(timer.Dispose);
        while (await timer.WaitForNextTickAsync())
        {
            try
            {
                await call();
                Interlocked.Increment(ref _calls);
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                return;
            }
            catch (KvorumClientException e)
            {
                Interlocked.Increment(ref _failures);
                await Console.Error.WriteLineAsync(e.Message);
            }
        }
    }
}
