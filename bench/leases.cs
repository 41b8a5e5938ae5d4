#:project ../src/Kvorum.Cli/Kvorum.Cli.csproj
#:project ../src/Kvorum.Client/Kvorum.Client.csproj
#:project ../src/Kvorum.Protocol/Kvorum.Protocol.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Whether one client can keep many leases alive on one stream, as etcd's clients do:
//
//   dotnet run -c Release bench/leases.cs [leases, default 25,000] [seconds to live, default 30]
//
// Starts three nodes and renews every lease three times per time to live, through a follower. Each phase lasts two
// times to live: undisturbed, with syncs 10 ms slower, and with those and the leader killed during a round of renewals.
// Then the renewals stop and the leases must expire. Exits with 1 if a lease was lost or outlived twice its time.
using System.Buffers;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using Kvorum.Client;
using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

const int FirstPort = 25900;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var ids = new long[args.Length > 0 ? int.Parse(args[0], NumberStyles.AllowThousands, null) : 25_000];
var ttl = TimeSpan.FromSeconds(args.Length > 1 ? int.Parse(args[1], null) : 30);
var binary = Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? Path.Combine(AppContext.BaseDirectory, "kvorum");

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-leases-{Environment.ProcessId}").FullName;
int[] numbers = [0, 1, 2];
var members = string.Join(',', numbers.Select(n => $"n{n}={Url(n + 10)}"));
var nodes = new List<Process>();
using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
using var client = new KvorumClient(string.Join(',', numbers.Select(Url)));
try
{
    nodes.AddRange(numbers.Select(n => Start(
        $"serve --name n{n} --data-dir n{n} --lab true --log-level error --listen-client-urls {Url(n)} "
        + $"--listen-peer-urls {Url(n + 10)} --initial-cluster {members}")));
    await client.ListLeasesAsync(new CallOptions { Timeout = TimeSpan.FromMinutes(1) });
    await Parallel.ForAsync(0, ids.Length, new ParallelOptions { MaxDegreeOfParallelism = 256 },
        async (i, cancel) => ids[i] = await client.GrantFixedLeaseAsync(ttl, cancel: cancel));

    Console.WriteLine($"| {ids.Length:N0} leases of {ttl.TotalSeconds} s | lost | median round | slowest round |");
    Console.WriteLine("| --- | ---: | ---: | ---: |");
    await PhaseAsync("undisturbed", killsLeader: false);
    await Task.WhenAll(numbers.Select(SlowDiskAsync));
    await PhaseAsync("10 ms syncs", killsLeader: false);
    var lost = await PhaseAsync("10 ms syncs, leader killed", killsLeader: true);

    var idle = Stopwatch.StartNew();
    int left;
    while ((left = (await client.ListLeasesAsync()).Count) > 0 && idle.Elapsed < 2 * ttl)
    {
        await Task.Delay(500);
    }

    Console.WriteLine($"\n{left:N0} leases are left {idle.Elapsed.TotalSeconds:F1} s after the last renewal.");
    return lost + left == 0 ? 0 : 1;
}
finally
{
    nodes.ForEach(node => node.Kill());
    nodes.ForEach(node => node.WaitForExit());
    Directory.Delete(directory, recursive: true);
}

static string Url(int offset) => $"http://127.0.0.1:{FirstPort + offset}";

Process Start(string arguments) => Process.Start(
    new ProcessStartInfo(binary, arguments) { WorkingDirectory = directory, RedirectStandardOutput = true })
    ?? throw new InvalidOperationException($"{binary} did not start.");

async Task SlowDiskAsync(int node)
{
    using var lab = Start($"lab slow-disk n{node} 10ms --endpoints {Url(node)}");
    await lab.WaitForExitAsync();
    if (lab.ExitCode != 0)
    {
        throw new InvalidOperationException($"The disk of n{node} could not be slowed.");
    }
}

async Task<int> PhaseAsync(string name, bool killsLeader)
{
    var metrics = await Task.WhenAll(numbers.Select(n => http.GetStringAsync(new Uri($"{Url(n)}/metrics"))));
    var leader = numbers.First(n => metrics[n].Contains("\netcd_server_is_leader 1", StringComparison.Ordinal));
    var rounds = new List<long>();
    using var timer = new PeriodicTimer(ttl / 3);
    do
    {
        var round = Stopwatch.StartNew();
        await RenewAllAsync((leader + 1) % numbers.Length, killsLeader && rounds.Count == 1 ? nodes[leader] : null);
        rounds.Add(round.ElapsedMilliseconds);
    }
    while (rounds.Count < 7 && await timer.WaitForNextTickAsync());

    rounds.Sort();
    var lost = ids.Length - (await client.ListLeasesAsync()).Count;
    Console.WriteLine($"| {name} | {lost:N0} | {rounds[rounds.Count / 2]:N0} ms | {rounds[^1]:N0} ms |");
    return lost;
}

// One round on one stream. The victim is killed at the first response.
async Task RenewAllAsync(int node, Process? victim)
{
    using var request = new HttpRequestMessage(HttpMethod.Post, $"{Url(node)}/etcdserverpb.Lease/LeaseKeepAlive")
    {
        Version = HttpVersion.Version20,
        VersionPolicy = HttpVersionPolicy.RequestVersionExact,
        Content = new Renewals(ids) { Headers = { ContentType = new(GrpcText.ContentType) } },
    };
    using var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
    victim?.Kill();
    await response.Content.CopyToAsync(Stream.Null);
    if (!response.TrailingHeaders.TryGetValues("grpc-status", out var status) || status.First() != "0")
    {
        Console.Error.WriteLine($"A round of renewals failed: {response.Headers}{response.TrailingHeaders}");
    }
}

/// <summary>Unlike the framework's own content types, this one is sent while the responses are read.</summary>
internal sealed class Renewals(long[] ids) : HttpContent
{
    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        var frames = new ArrayBufferWriter<byte>();
        Array.ForEach(ids, id => GrpcFraming.Write(frames, new V3.LeaseKeepAliveRequest { ID = id }));
        return stream.WriteAsync(frames.WrittenMemory).AsTask();
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }
}
