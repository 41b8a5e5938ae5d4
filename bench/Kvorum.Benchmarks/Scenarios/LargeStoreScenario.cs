using System.Diagnostics;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Storage;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary><c>large-store [GB]</c>: a node and a learner on RocksDB, each sized for a 2 GiB container.</summary>
/// <remarks>
/// Every key is written twice, so half of the data is history. All parts together need 1.9 times the data's size on
/// disk; one that does not fit is skipped.
/// </remarks>
internal sealed class LargeStoreScenario : IDisposable
{
    private const int Writers = 32;
    private const string Flags = "--engine rocksdb --auto-compaction-retention 0";

    private readonly Workspace _workspace = new("large-store");
    private readonly List<string> _rows = [];
    private readonly StoreNode[] _nodes;
    private readonly KvorumClient _client;
    private readonly long _bytes;
    private readonly int _keys;

    /// <summary>Write number n stores version n / keys of key n % keys.</summary>
    private int _written;

    private LargeStoreScenario(long bytes)
    {
        (_bytes, _keys) = (bytes, Pods.CountFor(bytes));
        _workspace.Variables["DOTNET_GCHeapHardLimit"] = "0x60000000";
        _nodes = _workspace.CreateNodes(Programs.Built, 3);
        _client = new(new KvorumClientOptions { Endpoints = [new(Node.Url)], Timeout = TimeSpan.FromMinutes(5) });
    }

    private StoreNode Node => _nodes[0];

    private string BackupPath => $"{_workspace.Path}/backup.db";

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var page = new ResultsPage("bench/README.md");
        var gigabytes = arguments.Number(0, 30);
        using var run = new LargeStoreScenario((long)(gigabytes * 1e9));
        if (!run.Fits("fill", 0.5))
        {
            return 1;
        }

        await run.FillAsync();
        await (run.Fits("learner", 1.1) ? run.CatchUpAsync() : Task.CompletedTask);
        var hasBackup = run.Fits("backup", 1.5);
        if (hasBackup)
        {
            run.Measure("backup", $"snapshot save \"{run.BackupPath}\" --endpoints {run.Node.Url}");
            run.Add("backup: file", run.Share(new FileInfo(run.BackupPath).Length));
        }

        await run.CompactAsync();
        run.Add("peak memory of the node since its restart", Memory(run.Node));
        run.Node.Kill();
        Directory.Delete(run.Node.DataPath, recursive: true);
        if (hasBackup && run.Fits("restore", 0.55))
        {
            run.Restore();
        }

        var table = $"""
            Kvorum {Programs.Run(Programs.Built, "version").Trim()}, one run.
            {ResultsPage.Machine}

            | {gigabytes} GB in {run._keys:N0} keys | Result |
            | --- | --- |
            {string.Join('\n', run._rows)}
            """;
        Console.WriteLine($"\n{table}\n");
        page.Replace("large-store", table);
        return 0;
    }

    public void Dispose()
    {
        _client.Dispose();
        _workspace.Dispose();
    }

    private static string Memory(StoreNode node) => $"{node.MemoryMebibytes("VmHWM"):N0} MiB";

    private static string Time(Stopwatch clock) => $"{clock.Elapsed.TotalSeconds:N1} s";

    private static string Rate(double writes) =>
        $"{writes:N0} writes per second, {writes * Pods.BytesMean / 1e6:N0} MB/s";

    private static long AppliedIndex(StoreNode node) =>
        (long?)JsonNode.Parse(Http.Poll(() => Http.Get(node.Url), minutesMax: 30))?["status"]?["last_applied"] ?? 0;

    private static long FileBytes(StoreNode node, string name, string pattern) =>
        new DirectoryInfo($"{node.DataPath}/{name}") is { Exists: true } folder
            ? folder.GetFiles(pattern).Sum(file => file.Exists ? file.Length : 0)
            : 0;

    private static void Start(StoreNode node)
    {
        node.Start($"{Flags} {StoreNode.InitialCluster(node)}");
        node.WaitUntilHealthy();
    }

    private async Task FillAsync()
    {
        Start(Node);
        Add("fill", Rate(await WriteAsync(2 * _keys)));
        Add("peak memory during the fill", Memory(Node));
        Add("on disk, log included", Share(Node.DiskBytes));
        Node.Kill();
        var clock = Stopwatch.StartNew();
        Start(Node);
        Add("restart after kill -9", Time(clock));
    }

    /// <summary>Writes continue, and the learner is killed once it has half of the snapshot.</summary>
    private async Task CatchUpAsync()
    {
        var (learner, target) = (_nodes[1], AppliedIndex(Node));
        var join = $"{Flags} --join {Node.Url}";
        Command($"member add {learner.Name} --learner --peer-url {learner.PeerUrl} --wait false");
        using var caughtUp = new CancellationTokenSource();
        var writes = Task.Run(async () =>
        {
            for (; !caughtUp.IsCancellationRequested; await Task.Delay(10))
            {
                await PutAsync();
            }
        });
        var clock = Stopwatch.StartNew();
        learner.Start(join);
        var sent = FileBytes(Node, "engine", "*.sst");

        // A request for the status may wait until the transfer has ended, so it must not delay the look at the file.
        var catchingUp = Task.Run(() => WaitAsync(() => AppliedIndex(learner) >= target, milliseconds: 100));
        await WaitAsync(() => Received() > sent / 2 || catchingUp.IsCompleted, milliseconds: 10);
        if (!catchingUp.IsCompleted)
        {
            learner.Kill();
            Add("learner: the leader's files", Share(sent));
            Add("learner: killed", $"after {Time(clock)}, with {(double)Received() / sent:P0} of them");
            learner.Start(join);
        }

        await catchingUp;
        await caughtUp.CancelAsync();
        await writes;
        target = AppliedIndex(Node);
        await WaitAsync(() => AppliedIndex(learner) >= target, milliseconds: 100);
        Add("learner: caught up, amid up to 100 writes per second", Time(clock));
        Add("learner: peak memory", Memory(learner));
        Add("learner: on disk", Share(learner.DiskBytes));
        learner.Kill();
        Command($"member remove {learner.Name}");
        Directory.Delete(learner.DataPath, recursive: true);

        long Received() => FileBytes(learner, "snap", "*.tmp");

        async Task WaitAsync(Func<bool> isReached, int milliseconds)
        {
            while (!isReached())
            {
                await (clock.Elapsed.TotalHours < 2
                    ? Task.Delay(milliseconds)
                    : throw new TimeoutException("The learner has not caught up in two hours."));
            }
        }
    }

    /// <summary>The first round of writes brings RocksDB's merges back to their steady state.</summary>
    private async Task CompactAsync()
    {
        var count = Math.Max(_keys / 8, Math.Min(_keys, 30_000));
        await WriteAsync(count);
        var before = await WriteAsync(count);
        await _client.CompactAsync(await PutAsync());
        var during = await WriteAsync(count);
        Add($"{count:N0} writes before a compaction", Rate(before));
        Add("the same after a request to compact all history", $"{Rate(during)}, {during / before:N2} of that");
    }

    private void Restore()
    {
        var restored = _nodes[2];
        Measure("restore", $"snapshot restore \"{BackupPath}\" {restored.Flags} {StoreNode.InitialCluster(restored)}");
        File.Delete(BackupPath);
        var clock = Stopwatch.StartNew();
        Start(restored);
        Add("restore: first start", $"{Time(clock)}, {Memory(restored)}");
    }

    private void Command(string arguments) => Programs.Run(Programs.Built, $"{arguments} --endpoints {Node.Url}");

    private void Measure(string name, string arguments)
    {
        var clock = Stopwatch.StartNew();
        var process = _workspace.Start(Programs.Built, arguments, readsOutput: true);
        var peak = 0L;
        while (!process.WaitForExit(20))
        {
            peak = Math.Max(peak, PeakMemory.Of(process.Id));
        }

        Add($"{name}: time and peak memory of the command", process.ExitCode == 0
            ? $"{Time(clock)}, {peak >> 20:N0} MiB"
            : throw new IOException($"kvorum {arguments}: exit code {process.ExitCode}."));
    }

    /// <returns>Writes per second.</returns>
    private async Task<double> WriteAsync(int count)
    {
        var clock = Stopwatch.StartNew();
        await Parallel.ForAsync(
            0, count, new ParallelOptions { MaxDegreeOfParallelism = Writers }, async (_, _) => await PutAsync());
        return count / clock.Elapsed.TotalSeconds;
    }

    private Task<long> PutAsync()
    {
        var (version, number) = Math.DivRem(Interlocked.Increment(ref _written) - 1, _keys);
        return _client.PutAsync(Pods.Key(number), Pods.Value(number, version));
    }

    /// <param name="share">Of the data's size, in addition to what is on the disk now.</param>
    private bool Fits(string part, double share)
    {
        var (needed, free) = ((_bytes * share) + 2e9, DiskSpace.Of(_workspace.Path).FreeBytes);
        if (free < needed)
        {
            Add(part, $"skipped: it needs {needed / 1e9:N0} GB, and {free / 1e9:N0} GB are free");
        }

        return free >= needed;
    }

    private string Share(long bytes) => $"{bytes / 1e9:N2} GB, {(double)bytes / _bytes:N2} of the data";

    private void Add(string name, string result)
    {
        Console.WriteLine($"{name}: {result}");
        _rows.Add($"| {name} | {result} |");
    }
}
