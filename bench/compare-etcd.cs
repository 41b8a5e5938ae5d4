#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// Kvorum beside etcd, by turns, under etcd's own load generator:
//
//   dotnet run -c Release bench/compare-etcd.cs [rounds, default 5] [page] [cluster] [chart] [node]
//
// Needs 'etcd', 'etcdctl' and etcd's 'benchmark' in the PATH, and the published program as KVORUM_BINARY (default
// out/kvorum). Both stores run on loopback with their defaults, in new directories under the current one, and sync
// before they acknowledge. The medians replace the marked tables of the page (default docs/benchmarks.md).
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

const string Put = "put --key-size 8 --val-size 256 --key-space-size 100000 --sequential-keys";
const string Read = "range a";
const string Watch = "--conns 10 --clients 10 watch --streams 10 --watch-per-stream 100 --watched-key-total 1 "
    + "--put-total 1000 --put-rate 100000";

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var rounds = args.Length > 0 ? int.Parse(args[0], null) : 5;
var page = args.Length > 1 ? args[1] : Path.Combine("docs", "benchmarks.md");
var parts = args.Length > 2 ? args[2..] : ["cluster", "chart", "node"];
if (parts.Any(part => part != "node"))
{
    using Store kvorum = new(isEtcd: false, nodes: 3), etcd = new(isEtcd: true, nodes: 3);
    Store[] both = [kvorum, etcd];
    var firstReads = ByTurns(both, ManyReads); // etcd reads faster before a burst of writes than after it.
    Array.ForEach(both, store => store.Load($"{Put} --clients 1000 --conns 100", 400_000));
    Run("cluster", () => Cluster(both, firstReads));
    Run("chart", () => Chart(both));
}

Run("node", OneNode);

void Run(string part, Func<string> measure)
{
    if (parts.Contains(part))
    {
        var table = measure();
        Console.WriteLine(table);
        var (begin, end) = ($"<!-- {part} -->", $"<!-- /{part} -->");
        var text = File.ReadAllText(page).Split([begin, end], StringSplitOptions.None);
        File.WriteAllText(page, text is [var before, _, var after]
            ? $"{before}{begin}\n{table}\n{end}{after}"
            : throw new InvalidDataException($"{page}: expected the markers {begin} and {end}."));
    }
}

// Who goes first alternates, so that neither always finds what the other left in the caches.
List<T>[] ByTurns<T>(Store[] both, Func<Store, T> measure)
{
    List<T>[] results = [[], []];
    for (var turn = 0; turn < 2 * rounds; turn++)
    {
        var side = (turn + (turn / 2)) % 2;
        results[side].Add(measure(both[side]));
    }

    return results;
}

Result ManyReads(Store store) => store.Load($"{Read} --clients 1000 --conns 100", 40_000, atLeader: false);

string Cluster(Store[] both, List<Result>[] firstReads)
{
    var peak = both.Select(store => new List<double> { store.Memory("VmHWM") }).ToArray();
    var put = ByTurns(both, store => store.Load(Put, 2_000));
    var puts100 = ByTurns(both, store => store.Load($"{Put} --clients 100 --conns 100", 15_000, atLeader: false));
    var puts1000 = ByTurns(both, store => store.Load($"{Put} --clients 1000 --conns 100", 40_000));
    var read = ByTurns(both, store => store.Load(Read, 3_000));
    var reads = ByTurns(both, ManyReads);
    var events = ByTurns(both, store => store.Measure(Watch, calls: 1_000_000));
    return Table(
        Row("put, 1 caller: median latency (µs)", put, result => result.Median),
        Row("put, 1 caller: server CPU (µs)", put, result => result.Cpu),
        Row("put, 100 callers on 100 connections: per second", puts100, result => result.Rate),
        Row("put, 1,000 callers at the leader: per second", puts1000, result => result.Rate),
        Row("put, 1,000 callers at the leader: server CPU (µs)", puts1000, result => result.Cpu),
        Row("linearizable read, 1 caller: median latency (µs)", read, result => result.Median),
        Row("linearizable read, 1,000 callers, before any puts: per second", firstReads, result => result.Rate),
        Row("linearizable read, 1,000 callers: per second", reads, result => result.Rate),
        Row("linearizable read, 1,000 callers: server CPU (µs)", reads, result => result.Cpu),
        Row("linearizable read, 1,000 callers: generator CPU (µs)", reads, result => result.ClientCpu),
        Row("1,000 watchers of one key: events per second", events, result => result.Rate),
        Row("1,000 watchers of one key: server CPU per event (ns)", events, result => result.Cpu * 1000),
        Row("peak memory of the largest node (MiB)", peak, mebibytes => mebibytes));
}

string Chart(Store[] both)
{
    int[] callers = [1, 4, 16, 64, 256, 1000];
    var points = callers.Select(count => ByTurns(both, store => store.Load(
        $"{Put} --clients {count} --conns {Math.Min(count, 100)}", Math.Min(1_000 * count, 15_000)))).ToArray();
    var rateMax = Math.Ceiling(points.Max(point => point.Max(side => Median(side, result => result.Rate))) / 5e3) * 5e3;
    var svg = new StringBuilder("""
        <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 720 380" font-family="sans-serif" font-size="13">
        <rect width="720" height="380" fill="#fff"/><text x="330" y="372">puts per second</text>
        <text x="70" y="18">Put latency: median (solid, with the number of callers) and 99th percentile (dashed)</text>

        """);
    foreach (var millis in new[] { 1, 10, 100 })
    {
        svg.Append($"<path d='M70 {Y(millis * 1e3)}H690' stroke='#ddd'/>");
        svg.AppendLine($"<text x='62' y='{Y(millis * 1e3) + 4}' text-anchor='end'>{millis} ms</text>");
    }

    for (var rate = 0; rate <= rateMax; rate += 5_000)
    {
        svg.Append($"<path d='M{X(rate)} 30V335' stroke='#ddd'/>");
        svg.AppendLine($"<text x='{X(rate)}' y='352' text-anchor='middle'>{rate:N0}</text>");
    }

    foreach (var (side, name, colour) in new[] { (0, "Kvorum", "#0b62a4"), (1, "etcd", "#b3541e") })
    {
        var line = points.Select(point => (
            X: X(Median(point[side], result => result.Rate)), Median: Y(Median(point[side], result => result.Median)),
            P99: Y(Median(point[side], result => result.P99)))).ToArray();
        svg.AppendLine($"<g fill='{colour}'><text x='620' y='{300 + (20 * side)}' font-weight='bold'>{name}</text>");
        var pen = $"<polyline fill='none' stroke='{colour}' stroke-width='2'";
        svg.AppendLine($"{pen} points='{string.Join(' ', line.Select(at => $"{at.X},{at.Median}"))}'/>");
        svg.Append($"{pen} stroke-dasharray='4' points='{string.Join(' ', line.Select(at => $"{at.X},{at.P99}"))}'/>");
        svg.AppendJoin("", line.Zip(callers, (at, count) =>
            $"\n<circle cx='{at.X}' cy='{at.Median}' r='3'/><text x='{at.X + 5}' y='{at.Median + 14}'>{count}</text>"));
        svg.AppendLine("</g>");
    }

    var images = Directory.CreateDirectory(Path.Combine(Path.GetDirectoryName(page) ?? "", "images"));
    File.WriteAllText(Path.Combine(images.FullName, "latency.svg"), $"{svg}</svg>\n");
    return "![Put latency against throughput for Kvorum and etcd, from 1 to 1,000 callers](images/latency.svg)";

    int X(double rate) => (int)(70 + (620 * rate / rateMax));

    static int Y(double micros) => (int)(335 - (100 * Math.Log10(micros / 300)));
}

string OneNode()
{
    using Store kvorum = new(isEtcd: false, nodes: 1), etcd = new(isEtcd: true, nodes: 1);
    Store[] both = [kvorum, etcd];
    var starts = ByTurns(both, store => store.Restart());
    Thread.Sleep(TimeSpan.FromSeconds(3));
    var before = both.Select(store => store.ThreadMicros()).ToArray();
    Thread.Sleep(TimeSpan.FromSeconds(10));
    var idleCpu = both.Zip(before, (store, micros) => new List<double> { (store.ThreadMicros() - micros) / 10 })
        .ToArray();
    var idleMemory = both.Select(store => new List<double> { store.Memory("VmRSS") }).ToArray();
    var disk = both.Select(store => new List<double> { store.DiskMebibytes }).ToArray();
    foreach (var store in both)
    {
        store.Load("txn-put --txn-ops 125 --key-size 8 --val-size 256 --key-space-size 500000 --clients 8", 4_000);
        store.Control("put last the-last-event");
    }

    var snapshots = ByTurns(both, store => Millis(() => store.Control($"snapshot save {store.Home}/saved.db")));
    var watches = ByTurns(both, store => Millis(() => store.WatchUntil("the-last-event"u8)));
    return Table(
        Row("first response after the start (ms)", starts, start => start.Response),
        Row("first write after the start (ms)", starts, start => start.Write),
        Row("idle memory (MiB)", idleMemory, mebibytes => mebibytes),
        Row("idle CPU (µs per second)", idleCpu, micros => micros),
        Row("empty data directory (MiB)", disk, mebibytes => mebibytes),
        Row("500,000 keys: `etcdctl snapshot save` (ms)", snapshots, millis => millis),
        Row("500,000 keys: `etcdctl watch` from revision 1 (ms)", watches, millis => millis));
}

static double Millis(Action action)
{
    var watch = Stopwatch.StartNew();
    action();
    return watch.Elapsed.TotalMilliseconds;
}

static string Table(params string[] rows) =>
    $"| Measure | Kvorum | etcd | Ratio |\n|---|---:|---:|---:|\n{string.Join('\n', rows)}";

static string Row<T>(string name, List<T>[] sides, Func<T, double> figure)
{
    var (ours, theirs) = (Median(sides[0], figure), Median(sides[1], figure));
    var all = sides.Select(side => string.Join(' ', side.Select(result => $"{figure(result):F0}")));
    Console.Error.WriteLine($"{name}: {string.Join(" / ", all)}");
    return $"| {name} | {ours:N0} | {theirs:N0} | {ours / theirs:0.00} |";
}

static double Median<T>(List<T> results, Func<T, double> figure)
{
    var sorted = results.Select(figure).Order().ToArray();
    return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
}

/// <summary>Calls per second, and microseconds: latencies, and CPU time per call.</summary>
internal sealed record Result(double Rate, double Median, double P99, double Cpu, double ClientCpu);

/// <summary>The processes of one cluster.</summary>
internal sealed class Store : IDisposable
{
    private const string Entry = """{"key":"YQ==","value":"YQ=="}""";

    private static readonly string Kvorum = Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? "out/kvorum";
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    private readonly List<Process> _processes = [];
    private readonly bool _isEtcd;
    private readonly int[] _ports;

    public Store(bool isEtcd, int nodes)
    {
        _isEtcd = isEtcd;
        _ports = [.. Enumerable.Range(0, nodes).Select(node => (isEtcd ? 24750 : 24700) + (10 * node))];

        // Not among the temporary files: these may be in memory, where a sync costs nothing.
        Home = Path.GetFullPath($"kvorum-bench-compare-{Environment.ProcessId}-{_ports[0]}");
        try
        {
            Restart();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public string Home { get; }

    public double DiskMebibytes => double.Parse(Output("du", $"-sk {Home}").Split('\t')[0], null) / 1024;

    private string Endpoints => string.Join(',', _ports.Select(port => $"127.0.0.1:{port}"));

    /// <summary>Starts with empty directories; returns the milliseconds until the first response and write.</summary>
    public (double Response, double Write) Restart()
    {
        Dispose();
        Directory.CreateDirectory(Home);
        var watch = Stopwatch.StartNew();
        var members = string.Join(',', _ports.Select(port => $"n{port}=http://127.0.0.1:{port + 1}"));
        foreach (var port in _ports)
        {
            var (client, peer) = ($"http://127.0.0.1:{port}", $"http://127.0.0.1:{port + 1}");
            var flags = $"--name n{port} --data-dir {Home}/n{port} --initial-cluster {members} "
                + $"--listen-client-urls {client} --advertise-client-urls {client} "
                + $"--listen-peer-urls {peer} --initial-advertise-peer-urls {peer}";
            _processes.Add(_isEtcd
                ? Process.Start("etcd", $"{flags} --logger zap --log-outputs {Home}/n{port}.log")
                : Process.Start(Kvorum, $"serve {flags} --log-level error"));
        }

        Until(() => new(HttpMethod.Get, $"http://127.0.0.1:{_ports[0]}/version"));
        var response = watch.Elapsed.TotalMilliseconds;
        Write();
        return (response, watch.Elapsed.TotalMilliseconds);
    }

    public Result Load(string arguments, int calls, bool atLeader = true) =>
        Measure($"{arguments} --total {calls}", calls, atLeader);

    /// <summary>Runs the generator. Of several summaries, the last one counts.</summary>
    public Result Measure(string arguments, int calls, bool atLeader = true)
    {
        var endpoints = atLeader ? Leader() : Endpoints;
        var (servers, client) = (ServerMicros(), StatMicros("self", field: 13));
        var report = Output("benchmark", $"{arguments} --precise --endpoints {endpoints}");
        return report.Contains("Error distribution", StringComparison.Ordinal)
            ? throw new IOException($"Calls failed: {report}")
            : new Result(
                Figure("Requests/sec:"), Figure("50% in") * 1e6, Figure("99% in") * 1e6,
                (ServerMicros() - servers) / calls, (StatMicros("self", field: 13) - client) / calls);

        double Figure(string label) =>
            double.Parse(Regex.Matches(report, $@"{label}\s+(\S+)")[^1].Groups[1].Value, null);
    }

    public string Control(string arguments) => Output("etcdctl", $"--endpoints {Endpoints} {arguments}");

    public void WatchUntil(ReadOnlySpan<byte> last)
    {
        using var watch = Start("etcdctl", $"--endpoints {Endpoints} watch --prefix \"\" --rev 1 -w protobuf");
        var (buffer, kept) = (new byte[1 << 20], 0);
        while (buffer.AsSpan(0, kept).IndexOf(last) < 0)
        {
            var tail = Math.Min(kept, last.Length);
            buffer.AsSpan(kept - tail, tail).CopyTo(buffer);
            kept = tail + watch.StandardOutput.BaseStream.ReadAtLeast(buffer.AsSpan(tail), 1);
        }

        watch.Kill();
    }

    /// <summary>A field of /proc/PID/status in MiB, of the largest node.</summary>
    public double Memory(string field) => _processes.Select(process => File.ReadAllText($"/proc/{process.Id}/status"))
        .Max(status => double.Parse(Regex.Match(status, $@"{field}:\s+(\d+)").Groups[1].Value, null)) / 1024;

    /// <summary>CPU time of the living threads, which is counted more finely than that of the process.</summary>
    public double ThreadMicros() => Directory.GetDirectories($"/proc/{_processes[0].Id}/task")
        .Sum(thread => double.Parse(File.ReadAllText($"{thread}/schedstat").Split(' ')[0], null)) / 1000;

    public void Dispose()
    {
        foreach (var process in _processes)
        {
            process.Kill();
            process.WaitForExit();
        }

        _processes.Clear();
        if (Directory.Exists(Home))
        {
            Directory.Delete(Home, recursive: true);
        }
    }

    private static Process Start(string program, string arguments) => Process.Start(
        new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true })
        ?? throw new IOException($"{program} did not start.");

    private static string Output(string program, string arguments)
    {
        using var process = Start(program, arguments);
        var errors = process.StandardError.ReadToEndAsync();
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? output : throw new IOException($"{program} {arguments}: {errors.Result}");
    }

    /// <summary>User and system time in /proc/PID/stat: from field 11 its own, from 13 that of its children.</summary>
    private static double StatMicros(string process, int field) =>
        File.ReadAllText($"/proc/{process}/stat").Split(") ")[^1].Split(' ')[field..(field + 2)]
            .Sum(ticks => double.Parse(ticks, null)) * 10_000;

    private static void Until(Func<HttpRequestMessage> request)
    {
        for (var watch = Stopwatch.StartNew(); watch.Elapsed < TimeSpan.FromMinutes(1); Thread.Sleep(2))
        {
            try
            {
                using var response = Http.Send(request());
                response.EnsureSuccessStatusCode();
                return;
            }
            catch (HttpRequestException)
            {
                // It does not listen yet, or has no leader.
            }
        }

        throw new TimeoutException("Expected a response within a minute.");
    }

    private double ServerMicros() => _processes.Sum(process => StatMicros($"{process.Id}", field: 11));

    private void Write() => Until(
        () => new(HttpMethod.Post, $"http://127.0.0.1:{_ports[0]}/v3/kv/put") { Content = new StringContent(Entry) });

    private string Leader() => Control("endpoint status").Split('\n')
        .Select(line => line.Split(", ")).First(fields => fields is [_, _, _, _, "true", ..])[0];
}
