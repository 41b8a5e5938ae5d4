using System.Diagnostics;
using System.Net;
using Kvorum.Client;
using Kvorum.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using StackExchange.Redis;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>orleans PROGRAM [seconds per turn] [rounds]</c>: grain writes on Kvorum and on Orleans' Redis provider, by turns
/// in one silo. Redis syncs every write.
/// </summary>
/// <remarks>
/// Each caller calls its own grain, which writes about 300 bytes of state. Prints the median round. Exits with 1 if a
/// stored count differs from the acknowledged writes, and with 2 if one node is slower than Redis with 64 callers.
/// </remarks>
internal static class OrleansScenario
{
    private const int CallersMax = 64;

    public static async Task<int> RunAsync(Arguments arguments)
    {
        if (!File.Exists(arguments.Text(0, "")))
        {
            Console.Error.WriteLine("Expected the path of the kvorum program as the first argument.");
            return 64; // 2 is a result here.
        }

        var (turn, rounds) = (arguments.Seconds(1, 2), arguments.Count(2, 5));
        (string Name, Type Grain)[] stores =
        [
            ("Redis", typeof(RedisCounter)), ("Kvorum, 1 node", typeof(OneNodeCounter)),
            ("Kvorum, 3 nodes", typeof(ThreeNodeCounter)),
        ];
        using var workspace = new Workspace("orleans");
        using var host = CreateSilo(workspace, arguments.Program(0));
        await host.StartAsync();
        var factory = host.Services.GetRequiredService<IGrainFactory>();
        var grains = stores.Select(store => Enumerable.Range(0, CallersMax)
            .Select(key => factory.GetGrain<ICounter>(key, store.Grain.FullName)).ToArray()).ToArray();
        var written = new long[stores.Length];
        for (var store = 0; store < stores.Length; store++)
        {
            written[store] += (await TurnAsync(workspace, grains[store], 2 * turn)).Count; // Warms up.
        }

        var ratio = 0.0;
        Console.WriteLine("| Callers | Store | Writes/s | Range | p50 | p99 | CPU per write |");
        Console.WriteLine("|---:|---|---:|---:|---:|---:|---:|");
        foreach (var callers in (int[])[1, CallersMax])
        {
            var turns = stores.Select(_ => new List<Turn>()).ToArray();
            var length = callers == 1 ? turn / 2 : turn;
            for (var i = 0; i < rounds * stores.Length; i++)
            {
                var store = (i + (i / stores.Length)) % stores.Length; // Each round starts with another store.
                turns[store].Add(await TurnAsync(workspace, grains[store][..callers], length));
                written[store] += turns[store][^1].Count;
            }

            var rates = stores.Select((store, i) => Report(callers, store.Name, turns[i])).ToArray();
            ratio = rates[1] / rates[0];
        }

        var stored = await Task.WhenAll(grains.Select(async set =>
            (await Task.WhenAll(set.Select(grain => grain.ReadAsync()))).Sum()));
        Console.WriteLine($"\nOne Kvorum node reaches {ratio:F2} times the rate of Redis with {CallersMax} callers.");
        Console.WriteLine($"Acknowledged writes: {string.Join(", ", written)}; stored: {string.Join(", ", stored)}.");
        await host.StopAsync();
        return !stored.SequenceEqual(written) ? 1 : ratio < 1 ? 2 : 0;
    }

    private static IHost CreateSilo(Workspace workspace, string program)
    {
        var redis = ConfigurationOptions.Parse(
            $"127.0.0.1:{workspace.StartRedis(isDurable: true).Port},abortConnect=false");
        var (oneNode, threeNodes) = (Start(1), Start(3));
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleans(silo => silo
            .UseKvorumClustering(options => options.ClientOptions = oneNode)
            .Configure<EndpointOptions>(options =>
                (options.AdvertisedIPAddress, options.SiloPort, options.GatewayPort) =
                    (IPAddress.Loopback, FreePorts.Block(1), 0))
            .AddRedisGrainStorage("redis", options => options.ConfigurationOptions = redis)
            .AddKvorumGrainStorage("one", options => options.ClientOptions = oneNode)
            .AddKvorumGrainStorage("three", options => options.ClientOptions = threeNodes));
        return builder.Build();

        KvorumClientOptions Start(int count) => new()
        {
            Endpoints = KvorumClientOptions.ParseEndpoints(
                StoreNode.Endpoints(workspace.StartCluster(program, count, "--exit-when-stdin-closes"))),
        };
    }

    private static async Task<Turn> TurnAsync(Workspace workspace, ICounter[] grains, TimeSpan duration)
    {
        // Of the silo and all servers, of which only one store is busy.
        double CpuMicroseconds() => (Environment.CpuUsage.TotalTime + workspace.CpuTime).TotalMicroseconds;
        var (cpuBefore, clock) = (CpuMicroseconds(), Stopwatch.StartNew());
        var byCaller = await Task.WhenAll(grains.Select(async grain =>
        {
            var latencies = new List<double>();
            for (var began = clock.Elapsed; began < duration || latencies.Count == 0; began = clock.Elapsed)
            {
                await grain.IncrementAsync();
                latencies.Add((clock.Elapsed - began).TotalMilliseconds);
            }

            return latencies;
        }));
        var (seconds, cpu) = (clock.Elapsed.TotalSeconds, CpuMicroseconds() - cpuBefore);
        var all = byCaller.SelectMany(latencies => latencies).ToArray();
        return new Turn(all.Length, all.Length / seconds, all.Percentile(50), all.Percentile(99), cpu / all.Length);
    }

    private static double Report(int callers, string store, List<Turn> turns)
    {
        var sorted = turns.OrderBy(turn => turn.Rate).ToArray();
        var median = sorted[sorted.Length / 2];
        Console.WriteLine($"| {callers} | {store} | {median.Rate:N0} | {sorted[0].Rate:N0}–{sorted[^1].Rate:N0} "
            + $"| {median.P50:F2} ms | {median.P99:F2} ms | {median.Cpu:N0} µs |");
        return median.Rate;
    }

    private sealed record Turn(int Count, double Rate, double P50, double P99, double Cpu);
}

internal interface ICounter : IGrainWithIntegerKey
{
    Task IncrementAsync();

    Task<long> ReadAsync();
}

[GenerateSerializer]
internal sealed class CounterState
{
    [Id(0)]
    public long Count { get; set; }

    [Id(1)]
    public string Text { get; set; } = new('x', 200);
}

internal abstract class Counter(IPersistentState<CounterState> state) : Grain, ICounter
{
    public Task IncrementAsync()
    {
        state.State.Count++;
        return state.WriteStateAsync();
    }

    public async Task<long> ReadAsync()
    {
        await state.ReadStateAsync();
        return state.State.Count;
    }
}

internal sealed class RedisCounter([PersistentState("count", "redis")] IPersistentState<CounterState> state)
    : Counter(state);

internal sealed class OneNodeCounter([PersistentState("count", "one")] IPersistentState<CounterState> state)
    : Counter(state);

internal sealed class ThreeNodeCounter([PersistentState("count", "three")] IPersistentState<CounterState> state)
    : Counter(state);
