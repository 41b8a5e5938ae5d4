using System.Globalization;
using System.Text.Json;
using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests;

/// <summary>The memory and disk space of real nodes follow their data.</summary>
[Trait("Campaign", "sample")]
public sealed class HistoryTests
{
    private const long MiB = 1 << 20;

    /// <summary>
    /// The first snapshot alone is then large enough to be replaced. It is still being written during the compaction,
    /// so the rows can only be dropped later.
    /// </summary>
    private const string SnapshotLog = "520MiB";

    /// <summary>The node estimates its need every 20 s, and then collects garbage for about as long.</summary>
    private static readonly TimeSpan ReturnTimeMax = TimeSpan.FromMinutes(2) + Wait.Usual;

    /// <summary>Only the full size has followers, which could start an election during a collection.</summary>
    [Fact]
    public Task A_compacted_idle_node_returns_its_memory_and_its_large_snapshot() => Cluster.RunAsync(
        Campaign.IsLong ? 3 : 1,
        async cluster =>
        {
            var node = await cluster.LeaderAsync();
            await OverwriteAsync(node, megabytes: 560);
            var term = (await StatusAsync(node))[0].GetProperty("term").GetInt64();
            Assert.InRange(AnonymousBytes(node), 500 * MiB, long.MaxValue);

            using var compact = await KvorumProcess.RunAsync(["compact", "561", "--endpoints", node.ClientUrl]);
            Assert.True(compact.ExitCode == 0, compact.Errors);

            await Wait.UntilAsync("the return", ReturnTimeMax, () =>
                cluster.Nodes.All(one => AnonymousBytes(one) < 250 * MiB && DiskBytes(one) < 100 * MiB));
            Assert.Equal(1_000_000, (await node.GetAsync("k9"))?.Length);
            Assert.Equal(term, (await StatusAsync(node))[0].GetProperty("term").GetInt64());
        },
        "--trailing-entries", "10", "--wal-segment-bytes", "8MiB", "--snapshot-log-bytes", SnapshotLog);

    [Theory]
    [InlineData("memory")]
    [InlineData("rocksdb")]
    public async Task Status_shows_a_limit_that_bounds_history_and_notes_that_it_differs(string engine)
    {
        using var cluster = new Cluster(3, dataDirOf: null, ["--engine", engine]);
        cluster.Nodes[0].Environment = new() { ["KVORUM_HISTORY_BYTES"] = "4MiB" };
        cluster.Nodes.ToList().ForEach(node => node.Start());
        var leader = await cluster.LeaderAsync();
        await OverwriteAsync(leader, megabytes: 30);

        JsonElement[] nodes = [];
        await Wait.UntilAsync("the trim", Wait.Usual, async () => (nodes = await StatusAsync(leader))
            .All(node => node.GetProperty("history_bytes").GetInt64() is > 4 * MiB and < 6 * MiB));

        var limited = Assert.Single(nodes, node => node.GetProperty("limits_history").GetBoolean());
        Assert.Equal(4 * MiB, limited.GetProperty("history_bytes_max").GetInt64());
        Assert.Equal("history-limits-differ", limited.GetProperty("notes")[0].GetString());
        using var table = await KvorumProcess.RunAsync(["status", "--endpoints", leader.ClientUrl]);
        Assert.Equal(0, table.ExitCode);
        Assert.Contains("History is limited to 4", table.Output, StringComparison.Ordinal);
        Assert.Contains("Note for n1: The limits on history differ", table.Output, StringComparison.Ordinal);

        using var doctor = await KvorumProcess.RunAsync(["doctor", "-o", "json", "--endpoints", leader.ClientUrl]);
        var report = CommandFixture.Parse(doctor.Output);
        Assert.Equal("history-limits-differ", report.GetProperty("notes")[0].GetProperty("code").GetString());
        Assert.DoesNotContain("history", $"{report.GetProperty("findings")}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("serve", "1MiB")]
    [InlineData("up", "-1")]
    [InlineData("up", "much")]
    public async Task A_limit_that_is_too_small_or_no_size_is_refused(string command, string limit)
    {
        using var directory = new TemporaryDirectory();
        using var refused = await KvorumProcess.RunAsync(
            [command, "--data-dir", directory.At("data"), $"--history-bytes={limit}"]);

        Assert.Equal(2, refused.ExitCode);
        Assert.Contains("at least 4MiB", refused.Errors, StringComparison.Ordinal);
    }

    private static async Task OverwriteAsync(ClusterNode node, int megabytes)
    {
        var random = new byte[750_000]; // RocksDB counts history in compressed bytes.
        new Random(1).NextBytes(random);
        var value = Convert.ToBase64String(random);
        for (var i = 0; i < megabytes; i++)
        {
            await node.PutAsync($"k{i % 10}", value);
        }
    }

    private static async Task<JsonElement[]> StatusAsync(ClusterNode node)
    {
        using var status = await KvorumProcess.RunAsync(["status", "--output", "json", "--endpoints", node.ClientUrl]);
        Assert.True(status.ExitCode == 0, status.Errors);
        return [.. CommandFixture.Parse(status.Output).EnumerateArray()];
    }

    private static long AnonymousBytes(ClusterNode node) => 1024 * long.Parse(
        File.ReadLines($"/proc/{node.Process.Pid}/status")
            .First(line => line.StartsWith("RssAnon", StringComparison.Ordinal))
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)[1],
        CultureInfo.InvariantCulture);

    private static long DiskBytes(ClusterNode node) => Directory
        .EnumerateFiles(node.DataDir, "*", SearchOption.AllDirectories)
        .Select(path => new FileInfo(path)).Sum(file => file.Exists ? file.Length : 0);
}
