using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>
/// Three nodes with the heap of a 256 MiB container and default settings take a year of one write per second.
/// KVORUM_LONG=1 runs all of it; KVORUM_YEAR_WRITES and KVORUM_YEAR_BATCH set the writes in all and per request.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class YearTests
{
    private const long MiB = 1 << 20;
    private const long Quota = 96 * MiB;
    private const int DiskBytes = 1 << 30;

    /// <summary>Shorter runs end before the log has reached its full size twice in each third.</summary>
    private const long LevelWritesMin = 3_000_000;

    private static readonly bool IsLong = Environment.GetEnvironmentVariable("KVORUM_LONG") == "1";
    private static readonly long Writes = Setting("KVORUM_YEAR_WRITES") ?? (IsLong ? 32_000_000 : 80_000);
    private static readonly int Batch = (int)(Setting("KVORUM_YEAR_BATCH") ?? (IsLong ? 1 : 20));

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public Task The_memory_engine_refuses_no_write_and_levels_off() => RunAsync("memory", dataDirOf: null);

    [Fact]
    public async Task RocksDb_on_a_small_disk_refuses_no_write_and_levels_off()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var directory = new TemporaryDirectory();
        using var first = SmallDisk.TryMount(directory.At("n1"), DiskBytes, out var reason);
        using var second = SmallDisk.TryMount(directory.At("n2"), DiskBytes, out _);
        using var third = SmallDisk.TryMount(directory.At("n3"), DiskBytes, out _);
        Assert.SkipWhen(first is null || second is null || third is null, reason);
        await RunAsync("rocksdb", directory.At);
    }

    private static async Task RunAsync(string engine, Func<string, string>? dataDirOf)
    {
        using var cluster = new Cluster(3, dataDirOf, ["--engine", engine, "--wal-segment-bytes", "64MiB"]);
        foreach (var node in cluster.Nodes)
        {
            node.Environment = new() { ["DOTNET_GCHeapHardLimit"] = "C000000", ["DOTNET_TC_CallCounting"] = "1" };
            node.Start();
        }

        try
        {
            await cluster.LeaderAsync();
            var samples = await WriteAsync(cluster);
            await Wait.UntilAsync("equal states", 4 * Wait.Usual, async () =>
                (await Task.WhenAll(cluster.Nodes.Select(node => node.StateAsync())))
                    .DistinctBy(state => state?.LastApplied).ToArray() is [not null]);
            await cluster.ConvergeAsync();
            Judge(samples, engine);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
    }

    private static async Task<List<Sample>> WriteAsync(Cluster cluster)
    {
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [.. cluster.Nodes.Select(node => new Uri(node.ClientUrl))],
            Timeout = 2 * Wait.Usual,
        });
        var load = new YearOfWrites(client, Batch);
        await load.FillAsync(Cancel);
        for (var round = 0; await SampleAsync(cluster.Nodes[0]) is not { Oldest: >= 2 }; round++)
        {
            Assert.InRange(round, 0, 20); // History must give way before it takes half of the disk.
            await load.AgeAsync(Cancel);
        }

        await load.ChangeLeaseAsync(Cancel);
        var (samples, restarts, clock) = (new List<Sample>(), 0, Stopwatch.StartNew());
        var writing = load.WriteAsync(Writes, Cancel);
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(500));
        while (!writing.IsCompleted && await timer.WaitForNextTickAsync(Cancel))
        {
            Assert.Equal(3, cluster.Running.Count());
            await load.ChangeLeaseAsync(Cancel);
            var taken = await Task.WhenAll(cluster.Nodes.Select(SampleAsync));
            samples.AddRange(taken.OfType<Sample>());

            // One node at a time, and only when the last one has caught up.
            if (load.Written > (restarts + 1) * Math.Min(Writes / 4, 500_000)
                && taken.All(one => one?.IsServing == true)
                && taken.Max(one => one?.Applied) - taken.Min(one => one?.Applied) < 10_000)
            {
                Report($"{clock.Elapsed:hh\\:mm\\:ss}: {load.Written} writes, {taken[0]}");
                var node = cluster.Nodes[restarts++ % 3];
                node.Kill();
                node.Start();
            }
        }

        await writing;
        Report($"{Writes} writes, {Writes / clock.Elapsed.TotalSeconds:f0} per second, {restarts} restarts");
        Assert.InRange(restarts, 1, int.MaxValue);
        return samples;
    }

    private static void Judge(List<Sample> samples, string engine)
    {
        var (middle, last) = (Third(1), Third(2));
        Report($"{engine}: peaks in the middle third {middle}, in the last third {last}");
        Assert.InRange(last.Oldest, 2, long.MaxValue);
        Assert.InRange(last.Live, engine == "memory" ? Quota * 3 / 4 : Quota / 2, Quota * 9 / 10); // Compressed.
        var dataMax = engine == "memory" ? Quota * 9 / 8 : samples.Max(one => one.Live) + (DiskBytes / 8);
        Assert.InRange(samples.Max(one => one.Data), 0, dataMax);
        Assert.InRange(samples.Max(one => one.Disk), 0, DiskBytes / 8 * 7);
        if (!File.Exists($"{KvorumProcess.Binary}.dll")) // The JIT build exceeds it without any data.
        {
            Assert.InRange(samples.Max(one => one.Memory), 0, 256 * MiB);
        }

        if (Writes >= LevelWritesMin)
        {
            Assert.InRange(last.Oldest, middle.Oldest + 1, long.MaxValue);
            Assert.InRange(last.Memory, 0, middle.Memory * 9 / 8);
            Assert.InRange(last.Disk, 0, middle.Disk * 5 / 4);
        }

        Peaks Third(int third)
        {
            var part = samples[(samples.Count * third / 3)..(samples.Count * (third + 1) / 3)];
            return new(
                part.Max(one => one.Live), part.Max(one => one.Data), part.Max(one => one.Memory),
                part.Max(one => one.Disk), part.Max(one => one.Oldest));
        }
    }

    /// <returns>Null while the node starts.</returns>
    private static async Task<Sample?> SampleAsync(ClusterNode node)
    {
        if (await node.StateAsync() is not { } state)
        {
            return null;
        }

        var status = JsonNode.Parse((await node.SendAsync(HttpMethod.Get, "/")).Body)!["status"]!; // It has responded.
        Assert.Empty(status["alarms"]?.AsArray() ?? []);
        using var process = Process.GetProcessById(state.Pid);
        var files = new DirectoryInfo(node.DataDir).EnumerateFiles("*", SearchOption.AllDirectories);
        return new Sample(
            state is { HasQuorum: true, MayVote: true }, (long)state.LastApplied, Number("live_bytes"),
            Number("live_bytes") + Number("history_bytes"), process.WorkingSet64,
            files.Sum(file => file.Exists ? file.Length : 0), Number("oldest_revision"));

        long Number(string name) => (long?)status[name] ?? 0;
    }

    private static void Report(string line) => TestContext.Current.TestOutputHelper?.WriteLine(line);

    private static long? Setting(string name) =>
        Environment.GetEnvironmentVariable(name) is { } text ? long.Parse(text, CultureInfo.InvariantCulture) : null;

    private sealed record Sample(
        bool IsServing, long Applied, long Live, long Data, long Memory, long Disk, long Oldest);

    private sealed record Peaks(long Live, long Data, long Memory, long Disk, long Oldest);
}
