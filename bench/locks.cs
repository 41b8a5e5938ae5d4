#:project ../src/Kvorum.Client/Kvorum.Client.csproj
#:project ../src/Kvorum.DistributedLock/Kvorum.DistributedLock.csproj
#:package DistributedLock.Redis
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Lock hand-overs per second, beside DistributedLock.Redis on a Redis server with 'appendfsync always':
//
//   dotnet run -c Release bench/locks.cs PROGRAM [seconds per turn, default 1.5] [rounds, default 3]
//
// Needs 'redis-server' in the PATH. 64 callers acquire and release in a loop, with each provider's default options. The
// stores take turns, after one round that warms up. Redis's waiters sleep for 10 to 800 ms between attempts while the
// last holder acquires again, so the table also gives the longest wait. Redis takes two write commands per acquisition;
// Kvorum's write transactions are counted by revision.
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Kvorum.Client;
using Medallion.Threading;
using Medallion.Threading.Redis;
using StackExchange.Redis;

const int Callers = 64;
const int ClientsMax = 8;

if (args.Length == 0)
{
    Console.Error.WriteLine("Expected the path of the kvorum program.");
    return 2;
}

CultureInfo.DefaultThreadCurrentCulture = CultureInfo.InvariantCulture;
var turn = TimeSpan.FromSeconds(args.Length > 1 ? double.Parse(args[1], null) : 1.5);
var rounds = args.Length > 2 ? int.Parse(args[2], null) : 3;

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-locks-{Environment.ProcessId}").FullName;
var processes = new List<Process>();
var ports = FreePorts(9);
try
{
    (string Name, IDistributedLockProvider[] Clients)[] stores =
    [
        ("Redis", await StartRedisAsync()),
        ("1 node", await StartKvorumAsync(1)),
        ("3 nodes", await StartKvorumAsync(3)),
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
                turns[index].Add(await TurnAsync(store.Clients[..clients], locks));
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
finally
{
    processes.ForEach(process => process.Kill());
    processes.ForEach(process => process.WaitForExit());
    Directory.Delete(directory, recursive: true);
}

static Queue<int> FreePorts(int count)
{
    var listeners = Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0)).ToList();
    listeners.ForEach(listener => listener.Start());
    var free = new Queue<int>(listeners.Select(listener => ((IPEndPoint)listener.LocalEndpoint).Port));
    listeners.ForEach(listener => listener.Dispose());
    return free;
}

string Url() => $"http://127.0.0.1:{ports.Dequeue()}";

void Start(string program, string arguments) => processes.Add(Process.Start(
    new ProcessStartInfo(program, arguments) { WorkingDirectory = directory, RedirectStandardOutput = true })
    ?? throw new InvalidOperationException($"{program} did not start."));

async Task<IDistributedLockProvider[]> StartRedisAsync()
{
    var port = ports.Dequeue();
    Start("redis-server", $"--port {port} --bind 127.0.0.1 --save \"\" --appendonly yes --appendfsync always");
    return await Task.WhenAll(Enumerable.Range(0, ClientsMax).Select(async Task<IDistributedLockProvider> (_) =>
    {
        var redis = (await ConnectionMultiplexer.ConnectAsync($"127.0.0.1:{port},abortConnect=false")).GetDatabase();
        await redis.PingAsync();
        return new RedisDistributedSynchronizationProvider(redis);
    }));
}

async Task<IDistributedLockProvider[]> StartKvorumAsync(int count)
{
    var nodes = Enumerable.Range(1, count).Select(n => (Name: $"n{n}of{count}", Client: Url(), Peer: Url())).ToList();
    var members = string.Join(',', nodes.Select(node => $"{node.Name}={node.Peer}"));
    nodes.ForEach(node => Start(
        Path.GetFullPath(args[0]),
        $"serve --name {node.Name} --data-dir {node.Name} --log-level error --listen-client-urls {node.Client} "
        + $"--listen-peer-urls {node.Peer} --initial-cluster {members}"));
    return await Task.WhenAll(Enumerable.Range(0, ClientsMax).Select(async Task<IDistributedLockProvider> (_) =>
    {
        var client = new KvorumClient(string.Join(',', nodes.Select(node => node.Client)));
        await client.ListLeasesAsync(new CallOptions { Timeout = TimeSpan.FromMinutes(1) });
        return new KvorumDistributedSynchronizationProvider(client);
    }));
}

// A wait that lasts until the end of the turn counts with its length so far.
async Task<(double Rate, double WaitMs, double? Writes)> TurnAsync(IDistributedLockProvider[] clients, int locks)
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

static async Task<long?> RevisionAsync(IDistributedLockProvider client)
{
    await using var held = await client.AcquireLockAsync("revision");
    return (held as KvorumDistributedLockHandle)?.FencingToken;
}
