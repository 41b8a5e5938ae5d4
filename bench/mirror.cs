#:project ../src/Kvorum.Cli/Kvorum.Cli.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// What a Redis server beside a node costs the node, and how fast it follows:
//
//   dotnet run -c Release bench/mirror.cs [keys, default 1,000,000]
//
// Needs 'redis-server' in the PATH. Two nodes, each a cluster of its own, one with a mirror, are written by turns. Then
// the Redis server is held for a while, emptied, and timed until it has everything again. The table goes into
// docs/benchmarks.md, between its two markers.
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;

const string Begin = "<!-- mirror -->";
const string End = "<!-- /mirror -->";
const int FirstPort = 24900;
const int Rounds = 5;
const int RoundSeconds = 5;
const int MissedChanges = 300_000;

var keys = args.Length > 0 ? int.Parse(args[0], NumberStyles.AllowThousands, CultureInfo.InvariantCulture) : 1_000_000;
var page = Path.Combine("docs", "benchmarks.md");
if (!File.Exists(page))
{
    Console.Error.WriteLine($"Expected {page} with the markers of the table: run this in the repository's root.");
    return 2;
}

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-mirror-{Environment.ProcessId}").FullName;
var load0 = LoadAverage();
var table = new StringBuilder();
try
{
    const int RedisPort = FirstPort + 30;
    using var redis = new Child("redis-server", $"--port {RedisPort} --bind 127.0.0.1 --loglevel warning", directory)
    {
        LastArguments = ["--save", ""],
    };
    redis.Start();
    using var plain = new Node(FirstPort, directory, "");
    using var mirrored = new Node(FirstPort + 10, directory, $"--mirror redis://127.0.0.1:{RedisPort}");
    foreach (var node in (Node[])[plain, mirrored])
    {
        node.Start();
        await node.UntilAsync(_ => true);
    }

    await ByTurnsAsync(plain, mirrored);
    await CatchUpAsync(mirrored, redis);
    await FillAsync(mirrored, redis, RedisPort);
    Write();
}
finally
{
    Directory.Delete(directory, recursive: true);
}

return 0;

async Task ByTurnsAsync(Node plain, Node mirrored)
{
    var rates = new Dictionary<Node, List<double>> { [plain] = [], [mirrored] = [] };
    var costs = new Dictionary<Node, List<double>> { [plain] = [], [mirrored] = [] };
    var lags = new List<double>();
    for (var round = 0; round <= Rounds; round++)
    {
        foreach (var node in (Node[])[plain, mirrored])
        {
            var load = Task.Run(() => node.Bench($"--op put --clients 1000 --seconds {RoundSeconds} --keys 100000"));
            var lag = 0L;
            while (!load.IsCompleted)
            {
                lag = Math.Max(lag, (await node.MirrorAsync())?.Lag ?? 0);
                await Task.Delay(50);
            }

            var (rate, cost) = await load;
            if (round == 0)
            {
                continue; // It warms up.
            }

            rates[node].Add(rate);
            costs[node].Add(cost);
            if (node == mirrored)
            {
                lags.Add(lag);
            }
        }
    }

    Tell("writes per second, without a mirror", Spread(rates[plain], "N0"));
    Tell("writes per second, with a mirror", Spread(rates[mirrored], "N0"));
    Tell("node CPU time per write, without", $"{Spread(costs[plain], "N1")} µs");
    Tell("node CPU time per write, with", $"{Spread(costs[mirrored], "N1")} µs");
    Tell("peak mirror lag, in revisions", Spread(lags, "N0"));
}

async Task CatchUpAsync(Node mirrored, Child redis)
{
    redis.Signal("STOP");
    _ = mirrored.Bench($"--op put --clients 1000 --total {MissedChanges} --keys 100000");
    redis.Signal("CONT");
    Tell(
        string.Create(CultureInfo.InvariantCulture, $"catching up on {MissedChanges:N0} writes"),
        await TimeAsync(mirrored, redis, mirror => mirror is { State: "following", Lag: 0 }));
}

async Task FillAsync(Node mirrored, Child redis, int redisPort)
{
    _ = mirrored.Bench($"--op fill --clients 1000 --keys {keys}");
    await mirrored.UntilAsync(mirror => mirror is { State: "following", Lag: 0 });
    var before = (await mirrored.MirrorAsync())!.Resynchronisations;
    using (var client = new System.Net.Sockets.TcpClient("127.0.0.1", redisPort))
    {
        client.GetStream().Write("*2\r\n$8\r\nFLUSHALL\r\n$5\r\nASYNC\r\n"u8);
        _ = client.GetStream().ReadByte();
    }

    Tell(
        string.Create(CultureInfo.InvariantCulture, $"refilling {keys:N0} keys"),
        await TimeAsync(
            mirrored, redis, mirror => mirror is { State: "following" } && mirror.Resynchronisations > before));
}

async Task<string> TimeAsync(Node mirrored, Child redis, Func<Mirror?, bool> isDone)
{
    var (began, node0, redis0) = (Stopwatch.GetTimestamp(), mirrored.ProcessorSeconds, redis.ProcessorSeconds);
    await mirrored.UntilAsync(isDone);
    return string.Create(
        CultureInfo.InvariantCulture,
        $"{Stopwatch.GetElapsedTime(began).TotalSeconds:N1} s; CPU time of the node "
            + $"{mirrored.ProcessorSeconds - node0:N1} s, of Redis {redis.ProcessorSeconds - redis0:N1} s");
}

void Tell(string what, string figure)
{
    Console.WriteLine($"{what}: {figure}");
    table.AppendLine($"| {what} | {figure} |");
}

static string Spread(List<double> figures, string format)
{
    figures.Sort();
    string Text(double figure) => figure.ToString(format, CultureInfo.InvariantCulture);
    return $"{Text(figures[figures.Count / 2])} ({Text(figures[0])} to {Text(figures[^1])})";
}

static string LoadAverage() => File.ReadAllText("/proc/loadavg").Split(' ')[0];

void Write()
{
    var text = File.ReadAllText(page);
    var begin = text.IndexOf(Begin, StringComparison.Ordinal) + Begin.Length;
    var end = text.IndexOf(End, StringComparison.Ordinal);
    if (begin < Begin.Length || end < begin)
    {
        throw new InvalidDataException($"{page}: expected the markers {Begin} and {End}.");
    }

    var head = string.Create(CultureInfo.InvariantCulture, $"""

        {Environment.ProcessorCount} cores, load average {load0} before and {LoadAverage()} after.

        | Median (lowest to highest) of {Rounds} rounds of {RoundSeconds} s | |
        | --- | --- |

        """);
    File.WriteAllText(page, text[..begin] + head + table + text[end..]);
}

/// <summary>A mirror as its node tells it.</summary>
internal sealed record Mirror(string State, long Revision, long Lag, long Resynchronisations);

/// <summary>A process that ends with this one.</summary>
internal class Child(string program, string arguments, string directory) : IDisposable
{
    private Process? _process;

    /// <summary>Those that a line of text cannot say.</summary>
    public string[] LastArguments { get; init; } = [];

    public double ProcessorSeconds
    {
        get
        {
            _process!.Refresh();
            return _process.TotalProcessorTime.TotalSeconds;
        }
    }

    protected int Id => _process!.Id;

    public void Start() =>
        _process = Process.Start(new ProcessStartInfo(program, [.. arguments.Split(' '), .. LastArguments])
        {
            WorkingDirectory = directory,
        });

    public void Signal(string signal) => Process.Start("kill", $"-{signal} {Id}").WaitForExit();

    public void Dispose()
    {
        _process?.Kill();
        _process?.WaitForExit();
        _process?.Dispose();
    }
}

/// <summary>A cluster of one.</summary>
internal sealed class Node(int port, string directory, string mirror) : Child(
    _binary,
    $"serve --name n1 --data-dir {directory}/{port} --log-level error --listen-client-urls http://127.0.0.1:{port} "
        + $"--listen-peer-urls http://127.0.0.1:{port + 1} --initial-cluster n1=http://127.0.0.1:{port + 1} {mirror}"
            .TrimEnd(),
    directory)
{
    private static readonly string _binary = Environment.GetEnvironmentVariable("KVORUM_BINARY")
        ?? Path.Combine(AppContext.BaseDirectory, "kvorum");

    private static readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(5) };

    /// <summary>Null when it has none.</summary>
    public async Task<Mirror?> MirrorAsync()
    {
        using var status = JsonDocument.Parse(await _http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/")));
        var found = status.RootElement.GetProperty("status").GetProperty("mirror");
        return found.ValueKind == JsonValueKind.Object
            ? new Mirror(
                found.GetProperty("state").GetString()!,
                found.GetProperty("revision").GetInt64(),
                found.GetProperty("lag").GetInt64(),
                found.GetProperty("resynchronisations").GetInt64())
            : null;
    }

    /// <summary>Asks until it has a leader, and its mirror is so.</summary>
    public async Task UntilAsync(Func<Mirror?, bool> isSo)
    {
        var began = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(began) < TimeSpan.FromMinutes(10))
        {
            try
            {
                using var answer = await _http.GetAsync(new Uri($"http://127.0.0.1:{port}/readyz"));
                if (answer.IsSuccessStatusCode && isSo(await MirrorAsync()))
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

        throw new TimeoutException($"{port}: expected an answer within ten minutes.");
    }

    /// <returns>Calls per second, and microseconds of this node's processor time for each.</returns>
    public (double Rate, double Cost) Bench(string arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(
            _binary, $"bench --output json --endpoints http://127.0.0.1:{port} --pids {Id} {arguments}")
        {
            RedirectStandardOutput = true,
        })!;
        using var document = JsonDocument.Parse(process.StandardOutput.ReadToEnd());
        process.WaitForExit();
        var load = document.RootElement.GetProperty("load")[0];
        double Figure(string name) => load.GetProperty(name).GetDouble();
        return load.GetProperty("failures").EnumerateObject().Any()
            ? throw new InvalidOperationException($"{arguments}: calls failed: {load.GetProperty("failures")}")
            : (Figure("calls_per_second"), Figure("server_cpu_us_per_call"));
    }
}
