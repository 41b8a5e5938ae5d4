#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// What tracing costs a node under 64 callers that put:
//
//   dotnet run -c Release bench/tracing.cs BASELINE PROGRAM [rounds, default 6] [seconds per round, default 11]
//
// BASELINE is a kvorum program built without tracing. Four nodes run side by side, and their load generators take
// turns of 100 ms, which cancels out drift. The collector is in this process and discards what it gets.
//
// Exits with 1 if tracing that is off costs more than 1 % of the rate or of the CPU time per put.
using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;

const int Continue = 18, Stop = 19;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
if (args is not [var baseline, var program, ..])
{
    Console.Error.WriteLine("Usage: tracing.cs BASELINE PROGRAM [ROUNDS] [SECONDS]");
    return 2;
}

var rounds = args.Length > 2 ? int.Parse(args[2], null) : 6;
var seconds = args.Length > 3 ? int.Parse(args[3], null) : 11;
(string Name, string Program, string? Ratio)[] sides =
[
    ("built without tracing", baseline, null), ("tracing off", program, null),
    ("1 % of requests traced", program, "0.01"), ("every request traced", program, "1"),
];

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-tracing-{Environment.ProcessId}").FullName;
using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
var collectorUrl = FreeUrl();
using var collector = new HttpListener { Prefixes = { $"{collectorUrl}/" } };
collector.Start();
var exports = 0;
_ = CollectAsync();
string[] urls = [.. sides.Select(_ => FreeUrl())];
List<Process> nodes = [], loads = [];
try
{
    for (var side = 0; side < sides.Length; side++)
    {
        nodes.Add(Start(
            sides[side].Program, sides[side].Ratio,
            $"serve --name n --data-dir {side} --listen-client-urls {urls[side]} --listen-peer-urls {FreeUrl()} "
            + "--log-level error"));
        await ReadyAsync(urls[side]);
    }

    loads.AddRange(urls.Select(url => Start(
        program, ratio: null,
        $"bench --endpoints {url} --op put --clients 64 --keys 10000 --seconds 3600 --output json")));
    await Task.Delay(TimeSpan.FromSeconds(2));
    loads.ForEach(load => _ = Signal(load.Id, Stop));
    await RoundAsync(seconds / 2); // Warm-up.
    List<(double Rate, double Cpu)[]> results = [];
    while (results.Count < rounds)
    {
        results.Add(await RoundAsync(seconds));
    }

    Console.WriteLine("| node | puts/s | µs of CPU per put | rate, median ratio | CPU, median ratio | CPU by round |");
    Console.WriteLine("| --- | ---: | ---: | ---: | ---: | --- |");
    var ratios = sides.Select((one, side) => Report(one.Name, side, results)).ToArray();
    return exports == 0 ? throw new InvalidOperationException($"{program} exported no traces.")
        : ratios[1] is { Rate: >= 0.99, Cpu: <= 1.01 } ? 0 : 1;
}
finally
{
    foreach (var process in loads.Concat(nodes))
    {
        process.Kill();
        process.WaitForExit();
    }

    Directory.Delete(directory, recursive: true);
}

[DllImport("libc", EntryPoint = "kill")]
static extern int Signal(int process, int signal);

static string FreeUrl()
{
    using var listener = new TcpListener(IPAddress.Loopback, 0);
    listener.Start();
    return $"http://{listener.LocalEndpoint}";
}

static double Median(IEnumerable<double> values)
{
    double[] sorted = [.. values.Order()];
    return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
}

static (double Rate, double Cpu) Report(string name, int side, List<(double Rate, double Cpu)[]> results)
{
    var rate = Median(results.Select(round => round[side].Rate / round[0].Rate));
    var cpu = results.ConvertAll(round => round[side].Cpu / round[0].Cpu);
    Console.WriteLine(
        $"| {name} | {Median(results.Select(round => round[side].Rate)):N0} "
        + $"| {Median(results.Select(round => round[side].Cpu)):F1} | {rate:F3} | {Median(cpu):F3} "
        + $"| {string.Join(' ', cpu.Select(ratio => $"{ratio:F2}"))} |");
    return (rate, Median(cpu));
}

Process Start(string file, string? ratio, string arguments)
{
    var start = new ProcessStartInfo(Path.GetFullPath(file), arguments) { WorkingDirectory = directory };
    start.Environment["OTEL_TRACES_EXPORTER"] = ratio is null ? "none" : "otlp";
    start.Environment["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] = $"{collectorUrl}/v1/traces";
    start.Environment["OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"] = "http/protobuf";
    start.Environment["OTEL_TRACES_SAMPLER"] = "parentbased_traceidratio";
    start.Environment["OTEL_TRACES_SAMPLER_ARG"] = ratio;
    start.Environment["no_proxy"] = "127.0.0.1";
    return Process.Start(start) ?? throw new InvalidOperationException($"{file} did not start.");
}

async Task CollectAsync()
{
    while (true)
    {
        var export = await collector.GetContextAsync();
        await export.Request.InputStream.CopyToAsync(Stream.Null);
        export.Response.Close();
        exports++;
    }
}

async Task ReadyAsync(string url)
{
    for (var clock = Stopwatch.StartNew(); ; await Task.Delay(50))
    {
        try
        {
            await http.GetStringAsync(new Uri($"{url}/readyz"));
            return;
        }
        catch (HttpRequestException) when (clock.Elapsed < TimeSpan.FromSeconds(60))
        {
            // It is still starting.
        }
    }
}

// Each put raises the revision by one.
async Task<(long Puts, TimeSpan Cpu)> CountAsync(int side)
{
    using var response = await http.PostAsync(new Uri($"{urls[side]}/v3/maintenance/status"), new StringContent("{}"));
    var revision = JsonNode.Parse(await response.Content.ReadAsStringAsync())?["header"]?["revision"];
    nodes[side].Refresh();
    return (long.Parse($"{revision}", null), nodes[side].TotalProcessorTime);
}

async Task<(double Rate, double Cpu)[]> RoundAsync(int length)
{
    var before = await Task.WhenAll(sides.Select((_, side) => CountAsync(side)));
    var active = new TimeSpan[sides.Length];
    int[] order = [.. Enumerable.Range(0, sides.Length)];
    for (var clock = Stopwatch.StartNew(); clock.Elapsed.TotalSeconds < Math.Max(1, length);)
    {
        Random.Shared.Shuffle(order); // A node's late work, such as an export, falls into the next one's turn.
        foreach (var side in order)
        {
            var began = clock.Elapsed;
            _ = Signal(loads[side].Id, Continue);
            await Task.Delay(100);
            _ = Signal(loads[side].Id, Stop);
            active[side] += clock.Elapsed - began;
        }
    }

    var after = await Task.WhenAll(sides.Select((_, side) => CountAsync(side)));
    return
    [
        .. before.Zip(after, (first, last) => (Puts: last.Puts - first.Puts, Cpu: last.Cpu - first.Cpu))
            .Select((used, side) => (used.Puts / active[side].TotalSeconds, used.Cpu.TotalMicroseconds / used.Puts)),
    ];
}
