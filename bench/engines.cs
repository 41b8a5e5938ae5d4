#:project ../src/Kvorum.Cli/Kvorum.Cli.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// One node with many keys: Kvorum with its rows in files, Kvorum with them in memory, and etcd, one after the other:
//
//   dotnet run -c Release bench/engines.cs [keys, default 10,000,000] [rocksdb,memory,etcd]
//
// Needs 'etcd' and 'etcdctl' in the PATH, and about 25 GB of disk under the current directory for ten
// million keys. Each node gets every key once (16 bytes, with 256 random ones), is weighed, killed and started again,
// read at random, and then sends everything to an empty second node. The table goes into docs/benchmarks.md, between
// its two markers.
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;

const string Begin = "<!-- engines -->";
const string End = "<!-- /engines -->";
const int FirstPort = 24800;
const int ReadSeconds = 10;
const int RangeKeys = 100;

var keys = args.Length > 0 ? int.Parse(args[0], NumberStyles.AllowThousands, CultureInfo.InvariantCulture) : 10_000_000;
var which = (args.Length > 1 ? args[1] : "rocksdb,memory,etcd").Split(',');
var page = Path.Combine("docs", "benchmarks.md");
if (!File.Exists(page))
{
    Console.Error.WriteLine($"Expected {page} with the markers of the table: run this in the repository's root.");
    return 2;
}

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-engines-{Environment.ProcessId}").FullName;
var load0 = LoadAverage();
var columns = new List<(string Name, Dictionary<string, string> Figures)>();
try
{
    foreach (var name in which)
    {
        var figures = new Dictionary<string, string>();
        columns.Add((name == "etcd" ? name : $"Kvorum, {name}", figures));
        await MeasureAsync(name, figures);
        Directory.Delete(directory, recursive: true);
        Directory.CreateDirectory(directory);
    }

    Write(Table());
}
finally
{
    Directory.Delete(directory, recursive: true);
}

return 0;

async Task MeasureAsync(string name, Dictionary<string, string> figures)
{
    void Tell(string what, string figure)
    {
        figures[what] = figure;
        Console.WriteLine($"{name}: {what}: {figure}");
    }

    using var node = new Server(name, 1, FirstPort, directory);
    node.Start();
    await node.ServesAsync();

    var fill = node.Bench($"--op fill --clients 1000 --keys {keys}");
    Tell("keys written per second", Number(fill.Rate));
    Tell("CPU time per write", $"{Number(fill.ServerCpu, "N1")} µs");
    Tell("memory after the writes (RSS)", $"{node.Memory("VmRSS")} MiB");
    Tell("peak memory", $"{node.Memory("VmHWM")} MiB");
    var payload = keys * 272L;
    var bytes = node.DiskBytes();
    Tell("on disk, log included", $"{bytes >> 20} MiB, {Number((double)bytes / payload, "N2")} of keys and values");

    // Until it answers a linearizable question (etcd's /health).
    node.Kill();
    var began = Stopwatch.GetTimestamp();
    node.Start();
    await node.ServesAsync();
    Tell("restart after kill -9", Seconds(Stopwatch.GetElapsedTime(began)));
    Tell("memory after the restart", $"{node.Memory("VmRSS")} MiB");

    foreach (var (what, arguments) in ((string, string)[])
        [
            ("point reads per second", ""),
            ($"ranges of {RangeKeys} keys per second", $"--range-keys {RangeKeys}"),
        ])
    {
        var reads = node.Bench($"--op range --filled --clients 100 --seconds {ReadSeconds} --keys {keys} {arguments}");
        Tell(what, $"{Number(reads.Rate)}, median {Number(reads.Median, "N0")} µs");
    }

    Tell("memory after reads", $"{node.Memory("VmRSS")} MiB");

    using var second = new Server(name, 2, FirstPort, directory);
    var target = node.AppliedIndex();
    second.Join(node);
    began = Stopwatch.GetTimestamp();
    second.Start();
    while (second.AppliedIndex() < target)
    {
        await Task.Delay(100);
    }

    Tell("snapshot transfer to an empty node", Seconds(Stopwatch.GetElapsedTime(began)));
    Tell("peak memory of the sender", $"{node.Memory("VmHWM")} MiB");
}

string Table()
{
    var text = new StringBuilder();
    text.AppendLine(CultureInfo.InvariantCulture, $"""
        {keys:N0} keys, {Environment.ProcessorCount} cores, load average {load0} before and {LoadAverage()} after.

        | One node | {string.Join(" | ", columns.Select(column => column.Name))} |
        | --- |{string.Concat(columns.Select(_ => " --- |"))}
        """);
    foreach (var what in columns[0].Figures.Keys)
    {
        text.AppendLine($"| {what} | {string.Join(" | ", columns.Select(column => column.Figures[what]))} |");
    }

    return text.ToString();
}

static string Number(double number, string format = "N0") => number.ToString(format, CultureInfo.InvariantCulture);

static string Seconds(TimeSpan time) => $"{Number(time.TotalSeconds, "N1")} s";

static string LoadAverage() => File.ReadAllText("/proc/loadavg").Split(' ')[0];

void Write(string table)
{
    Console.WriteLine(table);
    var text = File.ReadAllText(page);
    var begin = text.IndexOf(Begin, StringComparison.Ordinal) + Begin.Length;
    var end = text.IndexOf(End, StringComparison.Ordinal);
    if (begin < Begin.Length || end < begin)
    {
        throw new InvalidDataException($"{page}: expected the markers {Begin} and {End}.");
    }

    File.WriteAllText(page, $"{text[..begin]}\n{table}{text[end..]}");
}

/// <summary>Calls per second, and microseconds.</summary>
internal sealed record Result(double Rate, double Median, double ServerCpu);

/// <summary>One node as a process of its own.</summary>
internal sealed class Server(string engine, int number, int firstPort, string directory) : IDisposable
{
    private const long QuotaBytes = 16L << 30;

    private static readonly string _binary = Environment.GetEnvironmentVariable("KVORUM_BINARY")
        ?? Path.Combine(AppContext.BaseDirectory, "kvorum");

    private static readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(5) };

    private readonly string _data = Path.Combine(directory, $"n{number}");
    private string _cluster = $"--initial-cluster n{number}=http://127.0.0.1:{firstPort + (number * 10) + 1}";
    private Process? _process;

    private bool IsEtcd => engine == "etcd";

    private string Client => $"http://127.0.0.1:{firstPort + (number * 10)}";

    private string Peer => $"http://127.0.0.1:{firstPort + (number * 10) + 1}";

    public void Start() => _process = IsEtcd
        ? Process.Start(
            "etcd",
            $"--name n{number} --data-dir {_data} --listen-client-urls {Client} --advertise-client-urls {Client} "
                + $"--listen-peer-urls {Peer} --initial-advertise-peer-urls {Peer} --quota-backend-bytes {QuotaBytes} "
                + $"--logger zap --log-outputs {_data}.log {_cluster}")
        : Process.Start(
            _binary,
            $"serve --name n{number} --data-dir {_data} --listen-client-urls {Client} --listen-peer-urls {Peer} "
                + $"--engine {engine} --quota-backend-bytes {QuotaBytes} --log-level error {_cluster}");

    /// <summary>Makes this empty node a learner of another one's cluster.</summary>
    public void Join(Server member)
    {
        if (IsEtcd)
        {
            _ = EtcdCtl(member, $"member add n{number} --learner --peer-urls={Peer}");
            _cluster = $"--initial-cluster n1={member.Peer},n{number}={Peer} --initial-cluster-state existing";
        }
        else
        {
            _cluster = $"--join {member.Client}";
        }
    }

    /// <summary>Until it answers a linearizable question.</summary>
    public async Task ServesAsync()
    {
        var began = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(began) < TimeSpan.FromMinutes(10))
        {
            try
            {
                using var answer = await _http.GetAsync(new Uri($"{Client}/health"));
                if (answer.IsSuccessStatusCode)
                {
                    return;
                }
            }
            catch (Exception e) when (e is HttpRequestException or TaskCanceledException)
            {
                // It does not listen yet.
            }

            await Task.Delay(10);
        }

        throw new TimeoutException($"{engine}: expected an answer within ten minutes.");
    }

    public Result Bench(string arguments)
    {
        using var document = JsonDocument.Parse(Run(
            _binary, $"bench --output json --endpoints {Client} --pids {_process!.Id} {arguments}"));
        var load = document.RootElement.GetProperty("load")[0];
        var failures = load.GetProperty("failures").EnumerateObject().ToArray();
        return failures.Length == 0
            ? new Result(
                load.GetProperty("calls_per_second").GetDouble(),
                load.GetProperty("p50_us").GetDouble(),
                load.GetProperty("server_cpu_us_per_call").GetDouble())
            : throw new InvalidOperationException(
                $"{engine}, {arguments}: {string.Join(", ", failures.Select(kind => $"{kind.Value} {kind.Name}"))}");
    }

    /// <summary>0 while it does not answer.</summary>
    public long AppliedIndex()
    {
        try
        {
            using var document = JsonDocument.Parse(EtcdCtl(this, "endpoint status --write-out=json"));
            return document.RootElement[0].GetProperty("Status").TryGetProperty("raftAppliedIndex", out var index)
                ? index.GetInt64()
                : 0; // It is left out.
        }
        catch (IOException)
        {
            return 0;
        }
    }

    /// <param name="line">Of /proc/PID/status.</param>
    /// <returns>MiB.</returns>
    public long Memory(string line) => long.Parse(
        File.ReadLines($"/proc/{_process!.Id}/status").First(text => text.StartsWith(line, StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1],
        CultureInfo.InvariantCulture) >> 10;

    /// <summary>Blocks that its files take.</summary>
    public long DiskBytes() =>
        long.Parse(Run("du", $"-s -B1 {_data}").Split('\t')[0], CultureInfo.InvariantCulture);

    public void Kill()
    {
        _process!.Kill();
        _process.WaitForExit();
    }

    public void Dispose()
    {
        Kill();
        _process?.Dispose();
    }

    private static string EtcdCtl(Server server, string arguments) =>
        Run("etcdctl", $"--endpoints={server.Client} {arguments}");

    private static string Run(string program, string arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment = { ["ETCDCTL_API"] = "3" },
        })!;
        var errors = process.StandardError.ReadToEndAsync();
        var output = process.StandardOutput.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? output : throw new IOException($"{program} {arguments}: {errors.Result}");
    }
}
