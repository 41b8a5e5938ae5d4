using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Kvorum.Client;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>More data than memory, on RocksDB, with the heap limit of a 2 GiB container.</summary>
[Trait("Campaign", "long")]
public sealed class LargeStoreTests
{
    private const long DataBytes = 3_000_000_000;
    private const long NodeBytesMax = 2L << 30;
    private const long CommandBytesMax = 512 << 20;

    /// <summary>The last writes, made during the transfer: enough log for the next snapshot.</summary>
    private const int LateWrites = (300 << 20) / Pods.BytesMean;

    private static readonly int Keys = Pods.CountFor(DataBytes);
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(10);

    /// <summary>The rate leaves time to interrupt the transfer, and the quota makes the engine save space.</summary>
    private static readonly string[] Flags =
    [
        "--engine", "rocksdb", "--auto-compaction-retention", "0", "--snapshot-bytes-per-second", "64MiB",
        "--wal-segment-bytes", "64MiB", "--quota-backend-bytes", $"{DataBytes}",
    ];

    private static readonly Dictionary<string, string> Variables = new()
    {
        ["DOTNET_GCHeapHardLimit"] = "0x60000000",
        ["DOTNET_TC_CallCounting"] = "1", // These processes work long enough to need optimized code.
    };

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_large_store_is_sent_to_a_learner_saved_and_restored_within_its_memory_and_disk()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Needs /proc.");
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var cluster = Cluster.Start(1, Variables, Flags);
        try
        {
            var node = await cluster.LeaderAsync();
            using var client = new KvorumClient(
                new KvorumClientOptions { Endpoints = [new(node.ClientUrl)], Timeout = Limit });
            await WriteAsync(client, 0, (2 * Keys) - LateWrites);
            await AssertFootprintAsync(node);
            node.Kill();
            node.Start();
            await cluster.LeaderAsync();

            await CatchUpAsync(cluster, node, client);
            await RestoreAsync(node);
            await AssertFootprintAsync(node);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
    }

    private static async Task CatchUpAsync(Cluster cluster, ClusterNode node, KvorumClient client)
    {
        var learner = cluster.Add();
        await RunAsync(
            "member", "add", learner.Name, "--learner", "--peer-url", learner.PeerUrl, "--wait", "false",
            "--endpoints", node.ClientUrl);
        learner.Environment = Variables;
        learner.Start();
        var partial = new FileInfo(Path.Combine(learner.DataDir, "snap", "00000001.received.tmp"));
        await Wait.UntilAsync("a part of the snapshot", Limit, () =>
        {
            partial.Refresh();
            return partial is { Exists: true, Length: > DataBytes / 20 };
        });
        learner.Kill();
        var sent = Assert.Single(Directory.GetFiles(Path.Combine(node.DataDir, "snap"), "*.snap"));

        // The next snapshot must cost the learner neither the files at this one nor the entries after it.
        await WriteAsync(client, (2 * Keys) - LateWrites, LateWrites);
        await Wait.UntilAsync("a newer snapshot beside the one being sent", Limit, () =>
            Directory.GetFiles(Path.Combine(node.DataDir, "snap"), "*.snap").Length == 2);
        var index = Convert.ToUInt64(Path.GetFileName(sent).Split('-')[1], 16);
        partial.Refresh();
        var receivedBytes = partial.Length;
        learner.Start();
        await Wait.UntilAsync("the end of the same transfer", Limit, () =>
        {
            // Once the transfer's note is gone, the node writes a snapshot without a body under the same name.
            partial.Refresh();
            Assert.True(
                !partial.Exists || partial.Length >= receivedBytes
                    || !File.Exists(Path.ChangeExtension(partial.FullName, ".meta")),
                "The transfer began again.");
            return learner.Log.Contains("Replaced the engine's files", StringComparison.Ordinal);
        });
        var installed = Regex.Match(learner.Log, $@"engine's files with the leader's at \d+/{index}: (\d+) bytes");
        Assert.True(installed.Success, "The learner installed another snapshot.");
        Assert.InRange(long.Parse(installed.Groups[1].Value, null), DataBytes / 10, DataBytes / 3);
        var last = (await Wait.ForAsync("the leader's status", Limit, node.StateAsync)).LastApplied;
        await Wait.UntilAsync("the learner's catching up", Limit, async () =>
            (await learner.StateAsync())?.LastApplied >= last);

        Assert.Contains(
            "\nkvorum_snapshots_installed_total 1\n", (await learner.SendAsync(HttpMethod.Get, "/metrics")).Body,
            StringComparison.Ordinal);
        await cluster.ConvergeAsync();
        Assert.Equal(await HashAsync(node), await HashAsync(learner));
        await AssertFootprintAsync(learner);
        learner.Kill();
        learner.WipeDirectory();
    }

    private static async Task RestoreAsync(ClusterNode node)
    {
        using var directory = new TemporaryDirectory();
        await RunAsync("snapshot", "save", directory.At("backup.db"), "--endpoints", node.ClientUrl);
        using var cluster = new Cluster(1, dataDirOf: null, Flags);
        var restored = cluster.Nodes[0];
        await RunAsync(
            "import", directory.At("backup.db"), "--name", restored.Name, "--data-dir", restored.DataDir,
            "--initial-cluster", $"{restored.Name}={restored.PeerUrl}", "--listen-peer-urls", restored.PeerUrl);
        File.Delete(directory.At("backup.db"));
        restored.Environment = Variables;
        restored.Start();
        await cluster.LeaderAsync(Limit);
        Assert.Equal(await HashAsync(node), await HashAsync(restored));
        await AssertFootprintAsync(restored);
    }

    /// <summary>The log is left out: its size does not depend on the store's.</summary>
    private static async Task AssertFootprintAsync(ClusterNode node)
    {
        await Wait.UntilAsync($"{node.Name}'s engine and snapshots in a third of the data's size", Limit, () =>
            BytesIn(node, "engine") + BytesIn(node, "snap") <= DataBytes / 3);
        Assert.InRange(PeakMemory.Of(node.Process.Pid), 1, NodeBytesMax);
    }

    private static long BytesIn(ClusterNode node, string folder) =>
        new DirectoryInfo(Path.Combine(node.DataDir, folder)).GetFiles().Sum(file => file.Exists ? file.Length : 0);

    private static async Task<uint> HashAsync(ClusterNode node)
    {
        var (status, body) = await node.SendAsync(HttpMethod.Post, "/v3/maintenance/hashkv", "{}", timeout: Limit);
        Assert.True(status == 200, body);
        return Assert.NotNull((uint?)JsonNode.Parse(body)?["hash"]);
    }

    private static Task WriteAsync(KvorumClient client, int first, int count) => Parallel.ForAsync(
        first, first + count, new ParallelOptions { MaxDegreeOfParallelism = 32 },
        async (i, _) => await client.PutAsync(Pods.Key(i % Keys), Pods.Value(i % Keys, i / Keys), Cancel));

    private static async Task RunAsync(params string[] arguments)
    {
        using var command = KvorumProcess.Start(KvorumProcess.Binary, arguments, Variables);
        var peak = 0L;
        await Wait.UntilAsync($"the end of '{string.Join(' ', arguments)}'", Limit, () =>
        {
            peak = Math.Max(peak, PeakMemory.Of(command.Pid));
            return command.HasExited;
        });
        Assert.True(await command.WaitForExitAsync(Limit) == 0, command.Errors);
        Assert.InRange(peak, 0, CommandBytesMax);
    }
}
