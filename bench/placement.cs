#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Whether leadership leaves a slow node, and stays when all nodes are slow:
//
//   KVORUM_BINARY=out/kvorum dotnet run -c Release bench/placement.cs [cases] [seconds of the equal case] [port]
//
// The cases are disk, links, process and equal, separated by commas; the default is all four, and 600 s. Each starts
// three nodes, and four clients write through a follower. Exits with 1 if a write fails, if the 99th percentile of any
// two seconds after the first ten exceeds twice its normal value, or if leadership moves in the equal case.
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Net.Http.Json;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;

const int Stop = 19, Continue = 18; // Linux's signals.
const int WarmUpSeconds = 20, NormalSeconds = 10, FaultSeconds = 20;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var titles = new Dictionary<string, string>
{
    ["disk"] = "leader's disk",
    ["links"] = "leader's links",
    ["process"] = "leader's process",
    ["equal"] = "all disks and links",
};
string[] cases = args.Length > 0 ? args[0].Split(',') : [.. titles.Keys];
if (!cases.All(titles.ContainsKey))
{
    Console.Error.WriteLine($"Expected cases among {string.Join(',', titles.Keys)}, found {args[0]}.");
    return 2;
}

var equalSeconds = args.Length > 1 ? int.Parse(args[1], null) : 600;
var firstPort = args.Length > 2 ? int.Parse(args[2], null) : 25940;
var binary = Path.GetFullPath(Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? "out/kvorum");
int[] numbers = [0, 1, 2];
var clock = Stopwatch.StartNew();
using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });

Console.WriteLine("| 50 ms slower | p99 before | first 3 s | after 10 s | recovered in | elections | failed writes |");
Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
var isGood = true;
foreach (var name in cases.Select(name => titles[name]))
{
    // Not among the temporary files: these may be in memory, where a sync costs nothing.
    var directory = Directory.CreateDirectory($"kvorum-bench-placement-{Environment.ProcessId}").FullName;
    Process[] nodes = [.. numbers.Select(n => Start(n, directory))];
    try
    {
        isGood &= await MeasureAsync(name, nodes);
    }
    finally
    {
        Array.ForEach(nodes, node => node.Kill());
        Array.ForEach(nodes, node => node.WaitForExit());
        Directory.Delete(directory, recursive: true);
    }
}

return isGood ? 0 : 1;

string Url(int offset) => $"http://127.0.0.1:{firstPort + offset}";

Process Start(int n, string directory) => Process.Start(new ProcessStartInfo(
    binary,
    $"serve --name n{n} --data-dir n{n} --lab true --log-level error --listen-client-urls {Url(n)} "
    + $"--listen-peer-urls {Url(n + 10)} --initial-cluster n0={Url(10)},n1={Url(11)},n2={Url(12)}")
{ WorkingDirectory = directory, RedirectStandardOutput = true })
    ?? throw new InvalidOperationException($"{binary} did not start.");

async Task<bool> MeasureAsync(string name, Process[] nodes)
{
    var isEqual = name.StartsWith("all", StringComparison.Ordinal);
    await Task.WhenAll(numbers.Select(LeaderAsync));
    var (leader, term) = await LeaderAsync(0);
    var follower = (leader + 1) % 3;
    var writes = new ConcurrentQueue<(double At, double Milliseconds, bool IsDone)>();
    using var end = new CancellationTokenSource();
    List<Task> work = [.. Enumerable.Range(0, 4).Select(_ => WriteAsync(follower, writes, end.Token))];
    await Task.Delay(TimeSpan.FromSeconds(WarmUpSeconds + NormalSeconds));
    var start = clock.Elapsed.TotalSeconds;
    work.Add(InjectAsync(name, leader, nodes[leader].Id, end.Token));
    var seconds = isEqual ? equalSeconds : FaultSeconds;
    await Task.Delay(TimeSpan.FromSeconds(seconds));
    await end.CancelAsync();
    await Task.WhenAll(work);

    var normal = P99(-NormalSeconds, 0);
    var elections = (await LeaderAsync(follower)).Term - term;
    var failed = writes.Count(write => !write.IsDone);

    // The start of the earliest two-second window from which on every window passes.
    int? recovery = null;
    for (var at = seconds - 2; at >= 0 && P99(at, at + 2) <= 2 * normal; at--)
    {
        recovery = at;
    }

    Console.WriteLine(
        $"| {name} | {normal:N1} ms | {P99(0, 3):N1} ms | {P99(10, seconds):N1} ms "
        + $"| {(recovery is null ? "-" : $"{recovery} s")} | {elections} | {failed} of {writes.Count:N0} |");
    return failed == 0 && (isEqual ? elections == 0 : recovery <= 10);

    double P99(int from, int to)
    {
        double[] times =
        [
            .. writes.Where(write => write.At >= start + from && write.At < start + to)
                .Select(write => write.Milliseconds).Order(),
        ];
        return times.Length == 0 ? double.PositiveInfinity : times[times.Length * 99 / 100];
    }
}

async Task InjectAsync(string name, int leader, int pid, CancellationToken end)
{
    var all = string.Join(',', numbers.Select(n => $"\"n{n}\""));
    var slow = name.StartsWith("all", StringComparison.Ordinal) ? all : $"\"n{leader}\"";
    if (name.Contains("disk", StringComparison.Ordinal))
    {
        await FaultAsync($$"""{"kind":"slow-disk","nodes":[{{slow}}],"amount":50}""");
    }

    if (name.Contains("links", StringComparison.Ordinal))
    {
        await FaultAsync($$"""{"kind":"delay","from":[{{slow}}],"to":[{{all}}],"amount":50}""");
    }

    if (name.Contains("process", StringComparison.Ordinal))
    {
        // As a container's CPU limit does: stopped for half of every 100 ms.
        await Task.Factory.StartNew(
            () =>
            {
                for (var signal = Stop; !end.WaitHandle.WaitOne(50); signal = signal == Stop ? Continue : Stop)
                {
                    _ = Kill(pid, signal);
                }

                _ = Kill(pid, Continue);
            },
            end, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }
}

async Task FaultAsync(string fault)
{
    using var body = new StringContent(fault, null, "application/json");
    using var response = await http.PostAsync(new Uri($"{Url(0)}/lab/faults"), body);
    response.EnsureSuccessStatusCode();
}

async Task WriteAsync(int node, ConcurrentQueue<(double, double, bool)> writes, CancellationToken end)
{
    while (!end.IsCancellationRequested)
    {
        var at = clock.Elapsed;
        using var body = new StringContent("""{"key":"eA==","value":"eA=="}""");
        using var response = await http.PostAsync(new Uri($"{Url(node)}/v3/kv/put"), body, CancellationToken.None);
        writes.Enqueue((at.TotalSeconds, (clock.Elapsed - at).TotalMilliseconds, response.IsSuccessStatusCode));
        await Task.Delay(10, CancellationToken.None);
    }
}

async Task<(int Node, long Term)> LeaderAsync(int asked)
{
    using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
    for (; ; await Task.Delay(100, limit.Token))
    {
        try
        {
            var answer = await http.GetFromJsonAsync<JsonObject>(new Uri($"{Url(asked)}/v1/leader"), limit.Token);
            if ((string?)answer?["leader"] is ['n', var digit])
            {
                return (digit - '0', (long?)answer["term"] ?? 0);
            }
        }
        catch (HttpRequestException)
        {
            // It is still starting.
        }
    }
}

[DllImport("libc", EntryPoint = "kill")]
[DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
static extern int Kill(int pid, int signal);
