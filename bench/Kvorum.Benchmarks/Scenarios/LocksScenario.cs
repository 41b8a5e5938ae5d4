using System.Diagnostics;
using Kvorum.Client;
using Medallion.Threading;
using Medallion.Threading.Redis;
using StackExchange.Redis;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>locks PROGRAM [seconds per turn] [rounds]</c>: lock hand-overs per second, beside DistributedLock.Redis on a
/// Redis server that syncs every write.
/// </summary>
/// <remarks>
/// 64 callers acquire and release in a loop, with each provider's default options. The stores take turns, after one
/// round that warms up. Redis's waiters sleep for 10 to 800 ms between attempts while the last holder acquires again,
/// so the table also gives the longest wait. Redis takes two write commands per acquisition; Kvorum's write
/// transactions are counted by revision.
/// </remarks>
internal static class LocksScenario
{
    private const int Callers = 64, ClientsMax = 8;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (program, turn, rounds) = (arguments.Program(0), arguments.Seconds(1, 1.5), arguments.Count(2, 3));
        using var workspace = new Workspace("locks");
        (string Name, IDistributedLockProvider[] Clients)[] stores =
        [
            ("Redis", await ConnectToRedisAsync(workspace.StartRedis(isDurable: true).Port)),
            ("1 node", await ConnectAsync(workspace.StartCluster(program, 1))),
            ("3 nodes", await ConnectAsync(workspace.StartCluster(program, 3))),
        ];
        Console.WriteLine($"| {Callers} callers | store | acquisitions/s (range) | longest wait | writes each |");
        Console.WriteLine("| --- | --- | ---: | ---: | ---: |");
        foreach (var (locks, clients) in ((int, int)[])[(Callers, 1), (1, 1), (1, ClientsMax)])
        {
            var turns = stores.Select(_ => new List<(double Rate, double WaitMs, double? Writes)>()).ToArray();
            for (var round = 0; round <= rounds; round++)
            {
                foreach (var (index, store) in stores.Index())
                {
                    turns[index].Add(await TurnAsync(store.Clients[..clients], locks, turn));
                }
            }

            foreach (var (store, all) in stores.Zip(turns))
            {
                var rates = all[1..].Select(one => one.Rate).Order().ToList();
                Console.WriteLine(
                    $"| {locks} lock(s), {clients} client(s) | {store.Name} | {rates[rates.Count / 2]:N0} "
                    + $"({rates[0]:N0} to {rates[^1]:N0}) | {all[1..].Max(one => one.WaitMs):N0} ms "
                    + $"| {all[^1].Writes:N2} |");
            }
        }

        return 0;
    }

    private static Task<IDistributedLockProvider[]> ConnectToRedisAsync(int port) =>
        Task.WhenAll(Enumerable.Range(0, ClientsMax).Select(async Task<IDistributedLockProvider> (_) =>
        {
            var redis = await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{port},abortConnect=false");
            await redis.GetDatabase().PingAsync();
            return new RedisDistributedSynchronizationProvider(redis.GetDatabase());
        }));

    private static Task<IDistributedLockProvider[]> ConnectAsync(StoreNode[] nodes) =>
        Task.WhenAll(Enumerable.Range(0, ClientsMax).Select(async Task<IDistributedLockProvider> (_) =>
        {
            var client = new KvorumClient(StoreNode.Endpoints(nodes));
            await client.ListLeasesAsync(new CallOptions { Timeout = TimeSpan.FromMinutes(1) });
            return new KvorumDistributedSynchronizationProvider(client);
        }));

    /// <summary>A wait that lasts until the end of the turn counts with its length so far.</summary>
    private static async Task<(double Rate, double WaitMs, double? Writes)> TurnAsync(
        IDistributedLockProvider[] clients, int locks, TimeSpan turn)
    {
        var inside = new int[locks];
        var firstRevision = await RevisionAsync(clients[0]);
        var clock = Stopwatch.StartNew();
        var callers = await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => Task.Run(async () =>
        {
            var shared = clients[caller % clients.Length].CreateLock($"lock-{caller % locks}");
            var (count, longest) = (0, TimeSpan.Zero);
            for (var asked = clock.Elapsed; asked < turn; asked = clock.Elapsed)
            {
                await using var held = await shared.TryAcquireAsync(turn - asked);
                var now = clock.Elapsed;
                longest = now - asked > longest ? now - asked : longest;
                if (held is not null && now < turn)
                {
                    count += Interlocked.Increment(ref inside[caller % locks]) == 1
                        ? 1
                        : throw new InvalidOperationException("A lock had two holders.");
                    Interlocked.Decrement(ref inside[caller % locks]);
                }
            }

            return (count, longest);
        })));
        double total = callers.Sum(one => one.count);
        var writes = await RevisionAsync(clients[0]) - firstRevision;
        return (total / turn.TotalSeconds, callers.Max(one => one.longest).TotalMilliseconds, writes / total);
    }

    private static async Task<long?> RevisionAsync(IDistributedLockProvider client)
    {
        await using var held = await client.AcquireLockAsync("revision");
        return (held as KvorumDistributedLockHandle)?.FencingToken;
    }
}
