using System.Diagnostics;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>
/// Three nodes with the heap of a 256 MiB container take a year of one write per second. KVORUM_LONG=1 runs all of it
/// on default settings; KVORUM_YEAR_WRITES and KVORUM_YEAR_BATCH set the writes in all and per request.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class YearTests
{
    private const long MiB = 1 << 20;
    private const int DiskBytes = 1 << 30;

    /// <summary>On default settings, shorter runs end before the log has filled twice in each third.</summary>
    private const long DefaultsLevelWritesMin = 3_000_000;

    private static readonly long Writes = Setting("KVORUM_YEAR_WRITES") ?? (Campaign.IsLong ? 32_000_000 : 48_000);
    private static readonly int Batch = (int)(Setting("KVORUM_YEAR_BATCH") ?? (Campaign.IsLong ? 1 : 20));

    private static readonly Limits Defaults = new(96 * MiB, ["--wal-segment-bytes", "64MiB"]);

    /// <summary>The log fills and is cut every 10,000 writes.</summary>
    private static readonly Limits Small = new(
        4 * MiB,
        [
            "--quota-backend-bytes", "4MiB", "--wal-segment-bytes", "1MiB", "--snapshot-log-bytes", "1MiB",
            "--trailing-entries", "100", "--engine-buffer-bytes", "1MiB",
        ]);

    public static TheoryData<string> Engines => ["memory", "rocksdb"];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Engines))]
    public Task Full_nodes_refuse_no_write_and_stay_within_their_limits(string engine) =>
        RunAsync(engine, Defaults, writes: 12_000, writesPerRestart: 6_000);

    [Theory]
    [MemberData(nameof(Engines))]
    public async Task The_store_and_the_disk_level_off(string engine)
    {
        var samples = Writes < DefaultsLevelWritesMin
            ? await RunAsync(engine, Small, Writes, writesPerRestart: Writes) // A restart would hide growth.
            : await RunAsync(engine, Defaults, Writes, writesPerRestart: 500_000);

        var (middle, last) = (Third(samples, 1), Third(samples, 2));
        Assert.InRange(last.Max(one => one.Oldest), middle.Max(one => one.Oldest) + 1, long.MaxValue);
        if (Writes < DefaultsLevelWritesMin)
        {
            // Here one snapshot changes a peak by half, and the collector decides the resident memory. The lows are
            // steady. A third of the writes is twice the quota.
            Assert.InRange(last.Min(one => one.Store), 0, middle.Min(one => one.Store) + Small.Quota);
            Assert.InRange(last.Min(one => one.Disk), 0, middle.Min(one => one.Disk) + Small.Quota);
        }
        else
        {
            Assert.InRange(last.Max(one => one.Memory), 0, middle.Max(one => one.Memory) * 9 / 8);
            Assert.InRange(last.Max(one => one.Disk), 0, middle.Max(one => one.Disk) * 5 / 4);
        }
    }

    private static async Task<List<Sample>> RunAsync(string engine, Limits limits, long writes, long writesPerRestart)
    {
        Assert.SkipWhen(engine == "rocksdb" && RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var directory = new TemporaryDirectory();
        using SmallDisk? first = Mount("n1"), second = Mount("n2"), third = Mount("n3");
        using var cluster = new Cluster(3, directory.At, ["--engine", engine, .. limits.Flags]);
        foreach (var node in cluster.Nodes)
        {
            node.Environment = new() { ["DOTNET_GCHeapHardLimit"] = "C000000", ["DOTNET_TC_CallCounting"] = "1" };
            node.Start();
        }

        try
        {
            await cluster.LeaderAsync();
            var samples = await WriteAsync(cluster, limits, writes, writesPerRestart);
            await Wait.UntilAsync("equal states", 4 * Wait.Usual, async () =>
                (await Task.WhenAll(cluster.Nodes.Select(node => node.StateAsync())))
                    .DistinctBy(state => state?.LastApplied).ToArray() is [not null]);
            await cluster.ConvergeAsync();
            AssertWithinLimits(samples, engine, limits);
            return samples;
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }

        SmallDisk? Mount(string name)
        {
            var reason = "";
            var disk = engine == "rocksdb" ? SmallDisk.TryMount(directory.At(name), DiskBytes, out reason) : null;
            Assert.SkipWhen(engine == "rocksdb" && disk is null, reason);
            return disk;
        }
    }

    /// <summary>Samples follow the writes and not the clock, so their number does not depend on the machine.</summary>
    private static async Task<List<Sample>> WriteAsync(
        Cluster cluster, Limits limits, long writes, long writesPerRestart)
    {
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [.. cluster.Nodes.Select(node => new Uri(node.ClientUrl))],
            Timeout = 2 * Wait.Usual,
        });
        var load = new YearOfWrites(client, Batch, isSmall: limits == Small);
        await load.FillAsync(Cancel);
        for (var round = 0; await SampleAsync(cluster.Nodes[0]) is not { Oldest: >= 2 }; round++)
        {
            Assert.InRange(round, 0, 20); // History must give way before it takes half of the disk.
            await load.AgeAsync(Cancel);
        }

        var (samples, restarts, clock) = (new List<Sample>(), 0, Stopwatch.StartNew());
        var step = Math.Clamp(writes / 1_000, 1_000, 10_000);
        for (var written = 0L; written < writes; written += step)
        {
            Assert.Equal(3, cluster.Running.Count());
            await load.ChangeLeaseAsync(Cancel);
            var writing = load.WriteAsync(step, Cancel);
            var taken = await Task.WhenAll(cluster.Nodes.Select(SampleAsync));
            samples.AddRange(taken.OfType<Sample>());

            // One node at a time, and only when the last one has caught up.
            if (written >= (restarts + 1) * writesPerRestart && taken.All(one => one?.IsServing == true)
                && taken.Max(one => one?.Applied) - taken.Min(one => one?.Applied) < 10_000)
            {
                Report($"{clock.Elapsed:hh\\:mm\\:ss}: {written} writes, {taken[0]}");
                var node = cluster.Nodes[restarts++ % 3];
                node.Kill();
                node.Start();
            }

            await writing;
        }

        Report($"{writes} writes, {writes / clock.Elapsed.TotalSeconds:f0} per second, {restarts} restarts");
        Assert.True(restarts > 0 || writes <= writesPerRestart);
        return samples;
    }

    private static void AssertWithinLimits(List<Sample> samples, string engine, Limits limits)
    {
        foreach (var (name, part) in new[] { ("middle", Third(samples, 1)), ("last", Third(samples, 2)) })
        {
            Report($"{engine}, {name} third: memory up to {part.Max(one => one.Memory)}, "
                + $"disk from {part.Min(one => one.Disk)} to {part.Max(one => one.Disk)}, "
                + $"store from {part.Min(one => one.Store)}");
        }

        var (last, quota) = (Third(samples, 2), limits.Quota);
        Assert.InRange(last.Max(one => one.Oldest), 2, long.MaxValue);
        var liveMin = limits == Small ? quota / 4 : engine == "memory" ? quota * 3 / 4 : quota / 2; // Compressed.
        Assert.InRange(last.Max(one => one.Live), liveMin, quota * 9 / 10);

        // The last writes that a node admits may pass the quota.
        var dataMax = engine == "memory" ? quota * 9 / 8 : samples.Max(one => one.Live) + (DiskBytes / 8);
        Assert.InRange(samples.Max(one => one.Data), 0, dataMax);
        Assert.InRange(samples.Max(one => one.Disk), 0, DiskBytes / 8 * 7);
        if (!File.Exists($"{KvorumProcess.Binary}.dll")) // The JIT build exceeds it without any data.
        {
            Assert.InRange(samples.Max(one => one.Memory), 0, 256 * MiB);
        }
    }

    private static List<Sample> Third(List<Sample> samples, int third) =>
        samples[(samples.Count * third / 3)..(samples.Count * (third + 1) / 3)];

    /// <returns>Null while the node starts.</returns>
    private static async Task<Sample?> SampleAsync(ClusterNode node)
    {
        if (await node.StateAsync() is not { } state)
        {
            return null;
        }

        var metrics = (await node.SendAsync(HttpMethod.Get, "/metrics")).Body;
        var store = long.Parse(metrics.Split("\nkvorum_store_size_bytes ")[1].Split('\n')[0], null);
        var status = JsonNode.Parse((await node.SendAsync(HttpMethod.Get, "/")).Body)!["status"]!; // It has responded.
        Assert.Empty(status["alarms"]?.AsArray() ?? []);
        using var process = Process.GetProcessById(state.Pid);
        var files = new DirectoryInfo(node.DataDir).EnumerateFiles("*", SearchOption.AllDirectories);
        return new Sample(
            state is { HasQuorum: true, MayVote: true }, (long)state.LastApplied, Number("live_bytes"),
            Number("live_bytes") + Number("history_bytes"), store, process.WorkingSet64,
            files.Sum(file => file.Exists ? file.Length : 0), Number("oldest_revision"));

        long Number(string name) => (long?)status[name] ?? 0;
    }

    private static void Report(string line) => TestContext.Current.TestOutputHelper?.WriteLine(line);

    private static long? Setting(string name) =>
        Environment.GetEnvironmentVariable(name) is { } text ? long.Parse(text, CultureInfo.InvariantCulture) : null;

    private sealed record Sample(
        bool IsServing, long Applied, long Live, long Data, long Store, long Memory, long Disk, long Oldest);

    private sealed record Limits(long Quota, string[] Flags);
}
