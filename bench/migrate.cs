#:project ../src/Kvorum.Client/Kvorum.Client.csproj
#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// How long a writer pauses when etcd (on the PATH, one member) moves to three Kvorum nodes:
//
//   KVORUM_BINARY=PROGRAM dotnet run -c Release bench/migrate.cs [keys of 100 bytes, default 1,000,000]
using System.Diagnostics;
using System.Globalization;
using Kvorum.Client;

const int FirstPort = 25950;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var keys = args.Length > 0 ? int.Parse(args[0], NumberStyles.AllowThousands, null) : 1_000_000;
var binary = Path.GetFullPath(Environment.GetEnvironmentVariable("KVORUM_BINARY") ?? "kvorum");

// Not among the temporary files: these may be in memory, where a sync costs nothing.
var directory = Directory.CreateDirectory($"kvorum-bench-migrate-{Environment.ProcessId}").FullName;
var processes = new List<Process>();
var both = $"--from {Url(3)} --endpoints {Url(0)},{Url(1)},{Url(2)} --timeout 1m";
using KvorumClient etcd = Connect(Url(3)), kvorum = Connect($"{Url(0)},{Url(1)},{Url(2)}");
try
{
    for (var n = 0; n < 4; n++)
    {
        var members = n < 3 ? $"n0={Url(10)},n1={Url(11)},n2={Url(12)}" : $"n3={Url(13)} --logger zap";
        Start(n < 3 ? binary : "etcd", $"{(n < 3 ? "serve" : "")} --name n{n} --data-dir n{n} --log-level error "
            + $"--listen-client-urls {Url(n)} --advertise-client-urls {Url(n)} --listen-peer-urls {Url(n + 10)} "
            + $"--initial-advertise-peer-urls {Url(n + 10)} --initial-cluster {members}");
    }

    await etcd.GetAsync("writer");
    await Parallel.ForEachAsync(Enumerable.Range(0, keys).Chunk(128), async (chunk, cancel) => await etcd.CommitAsync(
        new Transaction().Then([.. chunk.Select(i => Step.Put($"key/{i:D12}", new byte[100]))]), cancel: cancel));

    var clock = Stopwatch.StartNew();
    var following = Start(binary, $"migrate {both}", readsErrors: true);
    var ready = Task.Run(() =>
    {
        while (following.StandardError.ReadLine() is { } line && !line.StartsWith("Ready", StringComparison.Ordinal))
        {
            Console.WriteLine($"{clock.Elapsed.TotalSeconds,6:F1} s  {line}");
        }
    });
    while (!ready.IsCompleted)
    {
        await etcd.PutAsync("writer", "etcd");
    }

    clock.Restart();
    var cutOver = Start(binary, $"migrate cut-over {both}");
    await cutOver.WaitForExitAsync();
    await kvorum.PutAsync("writer", "kvorum");
    Console.WriteLine($"{keys:N0} keys: {clock.Elapsed.TotalSeconds:F2} s from the last write on etcd to the next.");
    return await kvorum.CountAsync(KeyRange.All) == keys + 1 ? cutOver.ExitCode : 1;
}
finally
{
    processes.ForEach(process => process.Kill());
    processes.ForEach(process => process.WaitForExit());
    Directory.Delete(directory, recursive: true);
}

static string Url(int offset) => $"http://127.0.0.1:{FirstPort + offset}";

static KvorumClient Connect(string urls) =>
    new(new KvorumClientOptions { Endpoints = KvorumClientOptions.ParseEndpoints(urls), Timeout = new(0, 1, 0) });

Process Start(string program, string arguments, bool readsErrors = false)
{
    var start = new ProcessStartInfo(program, arguments) { WorkingDirectory = directory };
    start.RedirectStandardError = readsErrors;
    processes.Add(Process.Start(start) ?? throw new InvalidOperationException($"{program} did not start."));
    return processes[^1];
}
