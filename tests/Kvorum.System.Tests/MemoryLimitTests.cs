using Kvorum.Client;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>Nodes under the heap limit that .NET derives from a container's: three quarters of it.</summary>
[Trait("Campaign", "sample")]
public sealed class MemoryLimitTests
{
    private const int MiB = 1 << 20;
    private const int LargestValue = (3 * MiB / 2) - 100;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public static TheoryData<int> LargeSizes =>
        Campaign.IsLong ? [86_000, 90_000, 100_000, 120_000, MiB] : [100_000, MiB];

    /// <summary>KVORUM_LONG=1 asks for every combination.</summary>
    public static IEnumerable<ITheoryDataRow> Cases => Campaign.IsLong
        ? new MatrixTheoryData<int, string, int>([256, 1024], ["memory", "rocksdb"], [10, 100_000, LargestValue])
        : new TheoryData<int, string, int> { { 256, "memory", LargestValue } };

    /// <summary>The limit stands for the room that a full node leaves in its container.</summary>
    [Fact]
    public async Task A_command_lists_large_values_in_less_memory_than_a_full_page_takes()
    {
        using var cluster = Cluster.Start(1);
        var node = await cluster.LeaderAsync();
        using var client = ClientOf(cluster);
        for (var i = 0; i < 20; i++)
        {
            await client.PutAsync($"k{i:00}", new string('v', MiB), cancellationToken: Cancel);
        }

        using var get = KvorumProcess.Start(
            KvorumProcess.Binary, ["get", "k", "--prefix", "--limit=19", $"--endpoints={node.ClientUrl}"], Limit(40));

        Assert.True(await get.WaitForExitAsync(Wait.Usual) == 0, get.Errors);
        Assert.Equal(
            Enumerable.Range(0, 19).Select(i => $"k{i:00}"), get.Output.Split('\n')[1..].Select(row => row[..3]));
        Assert.StartsWith("19 of 20 keys", get.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_log_larger_than_memory_is_replayed()
    {
        using var cluster = Cluster.Start(1, Limit(256), "--wal-segment-bytes", "256MiB");
        var node = await cluster.LeaderAsync();
        using var client = ClientOf(cluster);
        var value = new string('v', LargestValue);
        for (var i = 0; i < 150; i++)
        {
            await client.CompactAsync(await client.PutAsync($"k{i % 4}", value, Cancel), Cancel);
        }

        await node.PutAsync("last", "written");
        await RestartAsync(cluster);

        Assert.Equal("written", await node.GetAsync("last"));
        Assert.Equal(value, await node.GetAsync("k3"));
    }

    /// <summary>Dead large arrays must leave room for the small objects of other requests.</summary>
    [Theory]
    [MemberData(nameof(LargeSizes))]
    public async Task Overwrites_of_large_values_beside_small_requests_exhaust_no_memory(int valueBytes)
    {
        using var cluster = Cluster.Start(1, Limit(256));
        var node = await cluster.LeaderAsync();

        using var bench = KvorumProcess.Start(
            "bench", "--endpoints", node.ClientUrl, "--op", "put", "--clients", "4", "--keys", "4",
            "--value-size", $"{valueBytes}", "--total", $"{200 * MiB / valueBytes}");
        var writes = bench.WaitForExitAsync(Tool.Limit);
        while (!writes.IsCompleted)
        {
            Assert.True((await node.SendAsync(HttpMethod.Get, "/v1/kv/absent")).Status == 404, node.Log);
        }

        Assert.True(await writes == 0, bench.Errors + node.Log);
        await ConvergeAsync(cluster);
    }

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task A_full_cluster_sends_a_snapshot_to_a_full_follower_and_restarts(
        int containerMiB, string engine, int valueBytes)
    {
        Assert.SkipWhen(engine == "rocksdb" && RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        var quota = (long)containerMiB * MiB * 3 / 8;
        using var cluster = Cluster.Start(
            3, Limit(containerMiB), "--engine", engine, "--snapshot-log-bytes", "16MiB", "--trailing-entries", "5");
        try
        {
            var follower = await cluster.FollowerAsync();
            using var client = ClientOf(cluster);
            var keys = (int)(quota * 3 / 4 / (valueBytes + 112));
            await WriteAsync(client, 0, keys, valueBytes);
            await ConvergeAsync(cluster);
            var last = (await Wait.ForAsync("the status", Wait.Usual, follower.StateAsync)).LastLogIndex;
            follower.Kill();
            while (!((await (await cluster.LeaderAsync()).StateAsync())?.LogStartIndex > last))
            {
                await WriteAsync(client, 0, 3, LargestValue);
                await client.CompactAsync(await client.PutAsync("mark", "", Cancel), Cancel);
            }

            if (engine == "memory")
            {
                var full = await Assert.ThrowsAsync<KvorumRefusedException>(
                    () => WriteAsync(client, keys, keys, valueBytes));
                Assert.Contains("space", full.Message, StringComparison.Ordinal);
            }

            follower.Start();
            await ConvergeAsync(cluster);
            var (_, metrics) = await follower.SendAsync(HttpMethod.Get, "/metrics");
            Assert.Matches("\nkvorum_snapshots_installed_total [1-9]", metrics);
            await RestartAsync(cluster);
            Assert.Equal(valueBytes, (await follower.GetAsync($"k{keys - 1:d8}"))?.Length);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
    }

    private static Dictionary<string, string> Limit(int containerMiB) => new()
    {
        ["DOTNET_GCHeapHardLimit"] = $"0x{(long)containerMiB * MiB * 3 / 4:x}",
        ["DOTNET_TC_CallCounting"] = "1", // These nodes work long enough to need optimized code.
    };

    private static KvorumClient ClientOf(Cluster cluster) => new(new KvorumClientOptions
    {
        Endpoints = [.. cluster.Nodes.Select(node => new Uri(node.ClientUrl))],
        Timeout = Wait.Usual,
    });

    private static Task WriteAsync(KvorumClient client, int first, int count, int valueBytes)
    {
        var value = new string(new Random(first).GetItems<char>("abcdefghijklmnopqrstuvwxyz", valueBytes));
        var batches = Enumerable.Range(first, count).Chunk(valueBytes < 1000 ? 128 : 1);
        return Parallel.ForEachAsync(batches, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (batch, _) =>
            await client.CommitAsync(
                new Transaction().Then([.. batch.Select(i => Step.Put($"k{i:d8}", value))]), Cancel));
    }

    private static async Task RestartAsync(Cluster cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            node.Kill();
            node.Start();
        }

        await ConvergeAsync(cluster);
    }

    /// <summary>Every node lives, has applied all that is committed, and has the same state.</summary>
    private static async Task ConvergeAsync(Cluster cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            await Wait.UntilAsync($"a linearizable read on {node.Name}", 6 * Wait.Usual, async () =>
            {
                Assert.True(node.IsRunning, node.Log);
                return (await node.SendAsync(HttpMethod.Get, "/v1/kv/absent")).Status == 404;
            });
            Assert.DoesNotContain("OutOfMemory", node.Log, StringComparison.Ordinal);
        }

        await cluster.ConvergeAsync();
    }
}
