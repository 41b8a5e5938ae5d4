#:package DotNext.Net.Cluster@6.12.2
#:property ManagePackageVersionsCentrally=false
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Embedded writes beside DotNext.Net.Cluster, by turns: three nodes in one process, loopback TCP, real logs.
//
//   dotnet run -c Release bench/compare-dotnext.cs [rounds, default 3] [seconds per measurement, default 3]
//
// Kvorum's side is 'kvorum bench' of the program KVORUM_BINARY (default out/kvorum). DotNext replicates entries of the
// same size into its no-op state machine, with its log's default flushing.
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.Json;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var rounds = args.Length > 0 ? int.Parse(args[0], null) : 3;
var seconds = args.Length > 1 ? int.Parse(args[1], null) : 3;
var nextPort = 24800;
Func<int, Task<double>>[] sides = [KvorumAsync, DotNextAsync];
Console.WriteLine("| Writes per second | Kvorum | DotNext |\n|---|---:|---:|");
foreach (var callers in new[] { 1, 64 })
{
    var rates = sides.Select(_ => new List<double>()).ToArray();
    for (var turn = 0; turn < rounds * sides.Length; turn++)
    {
        rates[turn % sides.Length].Add(await sides[turn % sides.Length](callers));
    }

    var medians = rates.Select(side => $"{side.Order().ElementAt(rounds / 2):N0}");
    Console.WriteLine($"| {callers} {(callers == 1 ? "caller" : "callers")} | {string.Join(" | ", medians)} |");
}

async Task<double> KvorumAsync(int callers)
{
    var program = Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? "out/kvorum";
    var arguments = $"bench --op put --clients {callers} --seconds {seconds} --output json";
    using var bench = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true })
        ?? throw new IOException($"{program} did not start.");
    using var json = await JsonDocument.ParseAsync(bench.StandardOutput.BaseStream);
    return json.RootElement.GetProperty("load")[0].GetProperty("calls_per_second").GetDouble();
}

async Task<double> DotNextAsync(int callers)
{
    // Not among the temporary files: these may be in memory, where a sync costs nothing.
    var home = Directory.CreateDirectory($"kvorum-bench-dotnext-{Environment.ProcessId}");
    IPEndPoint[] members = [.. Enumerable.Range(0, 3).Select(_ => new IPEndPoint(IPAddress.Loopback, nextPort++))];
    var logs = members.Select(member => new WriteAheadLog(
        new WriteAheadLog.Options { Location = $"{home.FullName}/{member.Port}" },
        IStateMachine.CreateNoOp(snapshotThreshold: 1_000_000))).ToArray();
    var nodes = members.Zip(logs, (member, log) => NodeOf(member, members, log)).ToArray();
    try
    {
        await Task.WhenAll(nodes.Select(node => node.StartAsync(CancellationToken.None)));
        var elected = await nodes[0].WaitForLeaderAsync(TimeSpan.FromSeconds(30), CancellationToken.None);
        var leader = nodes[Array.FindIndex(members, member => member.Equals(elected.EndPoint))];
        await WriteAsync(leader, callers, TimeSpan.FromSeconds(1));
        return await WriteAsync(leader, callers, TimeSpan.FromSeconds(seconds));
    }
    finally
    {
        await Task.WhenAll(nodes.Select(node => node.DisposeAsync().AsTask()));
        await Task.WhenAll(logs.Select(log => log.DisposeAsync().AsTask()));
        home.Delete(recursive: true);
    }
}

static RaftCluster NodeOf(IPEndPoint own, IPEndPoint[] members, WriteAheadLog log)
{
    var configuration = new RaftCluster.TcpConfiguration(own)
    {
        ColdStart = false,
        ConfigurationStorage = null,
        LowerElectionTimeout = 1_000,
        UpperElectionTimeout = 2_000,
        TransmissionBlockSize = 64 * 1024,
    };
    var builder = ((InMemoryClusterConfigurationStorage<EndPoint>)configuration.ConfigurationStorage!) // In memory.
        .CreateInitialConfigurationBuilder();
    Array.ForEach(members, member => builder.Add(member));
    builder.Build();
    return new RaftCluster(configuration) { AuditTrail = log };
}

static async Task<double> WriteAsync(RaftCluster leader, int callers, TimeSpan duration)
{
    var (entry, watch, writes) = (new byte[16 + 256], Stopwatch.StartNew(), 0);
    await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(async () =>
    {
        while (watch.Elapsed < duration)
        {
            await leader.ReplicateAsync(entry.AsMemory(), context: null, CancellationToken.None);
            Interlocked.Increment(ref writes);
        }
    })));
    return writes / watch.Elapsed.TotalSeconds;
}
