#:project ../src/Kvorum.Cli/Kvorum.Cli.csproj
#:project ../src/Kvorum.Client/Kvorum.Client.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// What authentication costs, measured by turns on clusters of three nodes:
//
//   dotnet run -c Release bench/auth.cs [rounds, default 4] [seconds per measurement, default 8]
//
// 1. The rate of puts and linearizable reads with authentication off, and on for a user with 1,000 disjoint ranges.
//    Two clusters swap roles every round. Their load generators take turns of 100 ms, which cancels out drift.
// 2. The 99th percentile of other requests without logins, and from the start to the end of 100 concurrent logins at
//    the leader. Each login has its own user and a new password, so none is cached.
//
// Exits with 1 if a median rate is below 95 % or the percentile more than doubles.
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Http.Json;
using System.Runtime.InteropServices;
using System.Text.Json;
using Kvorum.Client;

const int FirstPort = 22900;
const int Permissions = 1_000;
const string Password = "benchmark";

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var rounds = args.Length > 0 ? int.Parse(args[0], null) : 4;
var seconds = args.Length > 1 ? int.Parse(args[1], null) : 8;
var binary = Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? Path.Combine(AppContext.BaseDirectory, "kvorum");

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-auth-{Environment.ProcessId}").FullName;
int[] sides = [0, 1];
var urls = UrlsOf(0);
string[] guests = [.. Enumerable.Range(0, 100).Select(n => $"guest{n}")];
using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
using var root = Connect("root", 0);
using var otherRoot = Connect("root", 1);
using var app = Connect("app", 0);
KvorumClient[] roots = [root, otherRoot];
Process[] clusters = [.. sides.Select(n => Start($"up --port {FirstPort + (50 * n)} --data-dir c{n} --output json"))];
try
{
    foreach (var (cluster, admin) in clusters.Zip(roots))
    {
        _ = await cluster.StandardOutput.ReadLineAsync() ?? throw new InvalidOperationException("No cluster started.");
        await admin.Auth.AddUserAsync("root", Password);
        await admin.Auth.AddUserAsync("app", Password);
        await admin.Auth.AddRoleAsync("app");
        await admin.Auth.GrantRoleAsync("app", "app");

        // Each range holds ten of the keys; the gaps between ranges keep a node from merging them.
        await Parallel.ForAsync(0, Permissions, new ParallelOptions { MaxDegreeOfParallelism = 32 }, (i, cancel) =>
            new(admin.Auth.GrantPermissionAsync(
                "app", PermissionType.ReadWrite, KeyRange.Between($"bench-{i:D9}0", $"bench-{i:D9}:"), cancel)));
    }

    await RatesAsync("fill", secured: 0);
    await RatesAsync("mixed", secured: 1); // Warm-up.

    Console.WriteLine("| measurement | without | with | median ratio | ratio by round |");
    Console.WriteLine("| --- | ---: | ---: | ---: | --- |");
    var reads = await CompareAsync("reads/s, authentication", round => RatesAsync("range", round % 2));
    var puts = await CompareAsync("puts/s, authentication", round => RatesAsync("put", round % 2));
    clusters[1].Kill(entireProcessTree: true);
    await root.Auth.EnableAsync();
    await PercentileAsync(hasLogins: false);
    var latency = await CompareAsync(
        "p99 in µs, 100 logins", async _ => (await PercentileAsync(false), await PercentileAsync(true)));
    return puts >= 0.95 && reads >= 0.95 && latency <= 2 ? 0 : 1;
}
finally
{
    Array.ForEach(clusters, cluster => cluster.Kill(entireProcessTree: true));
    Array.ForEach(clusters, cluster => cluster.WaitForExit());
    Directory.Delete(directory, recursive: true);
}

static string[] UrlsOf(int side) =>
    [.. Enumerable.Range(0, 3).Select(n => $"http://127.0.0.1:{FirstPort + (50 * side) + (10 * n)}")];

[DllImport("libc", EntryPoint = "kill")]
static extern int Signal(int process, int signal);

static double Median(IEnumerable<double> values)
{
    double[] sorted = [.. values.Order()];
    return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
}

async Task<double> CompareAsync(string name, Func<int, Task<(double Without, double With)>> measure)
{
    List<double> without = [], with = [];
    for (var round = 0; round < rounds; round++)
    {
        var pair = await measure(round);
        without.Add(pair.Without);
        with.Add(pair.With);
    }

    double[] ratios = [.. with.Zip(without, (a, b) => a / b)];
    Console.WriteLine($"| {name} | {Median(without):N0} | {Median(with):N0} | {Median(ratios):F2} | "
        + $"{string.Join(' ', ratios.Select(ratio => $"{ratio:F2}"))} |");
    return Median(ratios);
}

KvorumClient Connect(string user, int side) => new(new KvorumClientOptions
{
    Endpoints = [.. UrlsOf(side).Select(url => new Uri(url))],
    Timeout = TimeSpan.FromMinutes(1),
    User = user,
    Password = Password,
});

Process Start(string arguments) => Process.Start(
    new ProcessStartInfo(binary, arguments) { WorkingDirectory = directory, RedirectStandardOutput = true })
    ?? throw new InvalidOperationException($"{binary} did not start.");

async Task<(double Without, double With)> RatesAsync(string operation, int secured)
{
    const int Continue = 18, Stop = 19;
    await Task.WhenAll(roots[secured].Auth.EnableAsync(), roots[1 - secured].Auth.DisableAsync());
    Process[] loads =
    [
        .. sides.Select(side => Start(
            $"bench --endpoints {string.Join(',', UrlsOf(side))} --via leader --op {operation} --filled --clients 256 "
            + $"--keys {10 * Permissions} --seconds {seconds} --output json --user app:{Password}")),
    ];
    await Task.Delay(500); // Both start their clocks before the first turn.
    for (var turn = 0; loads.Any(load => !load.HasExited); turn++)
    {
        foreach (var side in sides.Where(side => !loads[side].HasExited))
        {
            _ = Signal(loads[side].Id, side == turn % 2 ? Continue : Stop);
        }

        await Task.Delay(100);
    }

    return (2 * await RateAsync(loads[1 - secured]), 2 * await RateAsync(loads[secured]));
}

static async Task<double> RateAsync(Process load)
{
    using var output = JsonDocument.Parse(await load.StandardOutput.ReadToEndAsync());
    var report = output.RootElement.GetProperty("load")[0];
    return report.GetProperty("failures").GetPropertyCount() == 0
        ? report.GetProperty("calls_per_second").GetDouble()
        : throw new InvalidOperationException($"Requests failed: {report.GetProperty("failures")}");
}

// Eight callers without pauses, one put in five.
async Task<double> PercentileAsync(bool hasLogins)
{
    var password = Guid.NewGuid().ToString("N");
    var known = await root.Auth.ListUsersAsync();
    await Parallel.ForEachAsync(hasLogins ? guests : [], (guest, cancel) => new(known.Contains(guest)
        ? root.Auth.ChangePasswordAsync(guest, password + guest, cancel)
        : root.Auth.AddUserAsync(guest, password + guest, cancel)));

    var period = hasLogins ? LogInAllAsync(password) : Task.Delay(TimeSpan.FromSeconds(seconds / 2.0));
    var latencies = new ConcurrentBag<double>();
    await Task.WhenAll(Enumerable.Range(0, 8).Select(async caller =>
    {
        for (var i = caller; !period.IsCompleted; i++)
        {
            var (key, began) = ($"bench-{i % (10 * Permissions):D10}", Stopwatch.GetTimestamp());
            await (i % 5 == 0 ? app.PutAsync(key, key) : (Task)app.GetAsync(key));
            latencies.Add(Stopwatch.GetElapsedTime(began).TotalMicroseconds);
        }
    }).Append(period));
    return latencies.Order().ElementAt(latencies.Count * 99 / 100);
}

async Task LogInAllAsync(string password)
{
    var pages = await Task.WhenAll(urls.Select(url => http.GetStringAsync(new Uri($"{url}/metrics"))));
    var leader = urls.Where((_, n) => pages[n].Contains("\netcd_server_is_leader 1", StringComparison.Ordinal)).First();
    var (clock, retries) = (Stopwatch.StartNew(), 0);
    await Task.WhenAll(guests.Select(async name =>
    {
        while (true)
        {
            using var response = await http.PostAsJsonAsync(
                new Uri($"{leader}/v1/auth/login"), new { name, password = password + name });
            if (response.StatusCode < HttpStatusCode.TooManyRequests || clock.Elapsed > http.Timeout)
            {
                response.EnsureSuccessStatusCode();
                return;
            }

            Interlocked.Increment(ref retries);
            await Task.Delay(response.Headers.RetryAfter?.Delta ?? TimeSpan.FromSeconds(1));
        }
    }));
    Console.Error.WriteLine($"{guests.Length} logins took {clock.Elapsed.TotalSeconds:F1} s and {retries} retries.");
}
