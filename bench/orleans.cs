#:project ../src/Kvorum.Client/Kvorum.Client.csproj
#:project ../src/Kvorum.Orleans/Kvorum.Orleans.csproj
#:package Microsoft.Orleans.Server@10.4.2
#:package Microsoft.Orleans.Persistence.Redis@10.4.2
#:package StackExchange.Redis@2.12.14
#:property ManagePackageVersionsCentrally=false
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Grain writes on Kvorum and on Orleans' Redis provider, by turns in one silo:
//
//   dotnet run -c Release bench/orleans.cs -- KVORUM_PROGRAM [seconds per turn, default 2] [rounds, default 5]
//
// Needs redis-server on the PATH, and runs it with appendfsync always. Each caller calls its own grain, which writes
// about 300 bytes of state. Prints the median round. Exits with 1 if a stored count differs from the acknowledged
// writes, and with 2 if one Kvorum node is slower than Redis with 64 callers.
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kvorum.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using StackExchange.Redis;

const int CallersMax = 64;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
if (args.Length == 0 || !File.Exists(args[0]))
{
    Console.Error.WriteLine("Expected the path of the kvorum program as the first argument.");
    return 64;
}

var program = Path.GetFullPath(args[0]);
var turn = TimeSpan.FromSeconds(args.Length > 1 ? double.Parse(args[1], null) : 2);
var rounds = args.Length > 2 ? int.Parse(args[2], null) : 5;
(string Name, Type Grain)[] stores =
[
    ("Redis", typeof(RedisCounter)), ("Kvorum, 1 node", typeof(OneNodeCounter)),
    ("Kvorum, 3 nodes", typeof(ThreeNodeCounter)),
];

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-orleans-{Environment.ProcessId}").FullName;
var processes = new List<Process>();
var ports = new Queue<int>(FreePorts(10));
try
{
    using var host = CreateSilo(StartRedis(), StartKvorum(1), StartKvorum(3));
    await host.StartAsync();
    var factory = host.Services.GetRequiredService<IGrainFactory>();
    var grains = stores.Select(store => Enumerable.Range(0, CallersMax)
        .Select(key => factory.GetGrain<ICounter>(key, store.Grain.FullName)).ToArray()).ToArray();
    var written = new long[stores.Length];
    for (var store = 0; store < stores.Length; store++)
    {
        written[store] += (await RunAsync(grains[store], 2 * turn)).Count; // Warms up.
    }

    var ratio = 0.0;
    Console.WriteLine("| Callers | Store | Writes/s | Range | p50 | p99 | CPU per write |");
    Console.WriteLine("|---:|---|---:|---:|---:|---:|---:|");
    foreach (var callers in (int[])[1, CallersMax])
    {
        var turns = stores.Select(_ => new List<Turn>()).ToArray();
        for (var i = 0; i < rounds * stores.Length; i++)
        {
            var store = (i + (i / stores.Length)) % stores.Length; // Each round starts with another store.
            turns[store].Add(await RunAsync(grains[store][..callers], callers == 1 ? turn / 2 : turn));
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
finally
{
    foreach (var process in processes)
    {
        process.Kill(entireProcessTree: true);
        process.WaitForExit();
    }

    Directory.Delete(directory, recursive: true);
}

IHost CreateSilo(string redis, KvorumClientOptions oneNode, KvorumClientOptions threeNodes)
{
    var builder = Host.CreateEmptyApplicationBuilder(null);
    builder.UseOrleans(silo => silo
        .UseKvorumClustering(options => options.ClientOptions = oneNode)
        .Configure<EndpointOptions>(options =>
            (options.AdvertisedIPAddress, options.SiloPort, options.GatewayPort) =
                (IPAddress.Loopback, ports.Dequeue(), 0))
        .AddRedisGrainStorage("redis", options => options.ConfigurationOptions = ConfigurationOptions.Parse(redis))
        .AddKvorumGrainStorage("one", options => options.ClientOptions = oneNode)
        .AddKvorumGrainStorage("three", options => options.ClientOptions = threeNodes));
    return builder.Build();
}

string StartRedis()
{
    var port = ports.Dequeue();
    Start(
        "redis-server",
        $"--bind 127.0.0.1 --port {port} --save \"\" --appendonly yes --appendfsync always --logfile redis.log");
    return $"127.0.0.1:{port},abortConnect=false";
}

KvorumClientOptions StartKvorum(int count)
{
    var nodes = Enumerable.Range(1, count).Select(n => (Name: $"c{count}n{n}", Client: Url(), Peer: Url())).ToArray();
    var members = string.Join(',', nodes.Select(node => $"{node.Name}={node.Peer}"));
    foreach (var (name, client, peer) in nodes)
    {
        Start(program, $"serve --exit-when-stdin-closes --name {name} --data-dir {name} --log-level error "
            + $"--listen-client-urls {client} --listen-peer-urls {peer} --initial-cluster {members}");
    }

    return new KvorumClientOptions { Endpoints = [.. nodes.Select(node => new Uri(node.Client))] };
}

string Url() => $"http://127.0.0.1:{ports.Dequeue()}";

void Start(string file, string arguments) => processes.Add(
    Process.Start(new ProcessStartInfo(file, arguments) { WorkingDirectory = directory, RedirectStandardInput = true })
    ?? throw new InvalidOperationException($"{file} did not start."));

static int[] FreePorts(int count)
{
    var listeners = Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0)).ToList();
    listeners.ForEach(listener => listener.Start());
    int[] free = [.. listeners.Select(listener => ((IPEndPoint)listener.LocalEndpoint).Port)];
    listeners.ForEach(listener => listener.Dispose());
    return free;
}

// Of the silo and all servers, of which only one store is busy.
double CpuMicroseconds() => Environment.CpuUsage.TotalTime.TotalMicroseconds
    + processes.Sum(server => server.TotalProcessorTime.TotalMicroseconds);

async Task<Turn> RunAsync(ICounter[] grains, TimeSpan duration)
{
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
    var all = byCaller.SelectMany(latencies => latencies).Order().ToArray();
    return new Turn(
        all.Length, all.Length / seconds, all[all.Length / 2], all[(int)(all.Length * 0.99)], cpu / all.Length);
}

static double Report(int callers, string store, List<Turn> turns)
{
    var sorted = turns.OrderBy(turn => turn.Rate).ToArray();
    var median = sorted[sorted.Length / 2];
    Console.WriteLine($"| {callers} | {store} | {median.Rate:N0} | {sorted[0].Rate:N0}–{sorted[^1].Rate:N0} "
        + $"| {median.P50:F2} ms | {median.P99:F2} ms | {median.Cpu:N0} µs |");
    return median.Rate;
}

internal sealed record Turn(int Count, double Rate, double P50, double P99, double Cpu);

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
