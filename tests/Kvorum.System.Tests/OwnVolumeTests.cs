using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Kvorum.RocksDb;
using Kvorum.Server.Hosting.Startup;

namespace Kvorum.SystemTests;

/// <summary>Nodes whose own writes fill their volumes.</summary>
[Trait("Campaign", "sample")]
public sealed class OwnVolumeTests
{
    private const int MiB = 1 << 20;

    [Theory]
    [InlineData("memory", 1)]
    [InlineData("rocksdb", 1)]
    [InlineData("rocksdb", 3)]
    public async Task Full_nodes_serve_restart_and_take_writes_again_after_a_delete(string engine, int count)
    {
        Assert.SkipWhen(engine == "rocksdb" && RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var directory = new TemporaryDirectory();
        using SmallDisk first = Mount(directory, "n1"), second = Mount(directory, "n2"), third = Mount(directory, "n3");
        await Cluster.RunAsync(
            count,
            async cluster =>
            {
                var node = await cluster.LeaderAsync();
                var value = Noise(200_000);
                await node.PutAsync("kept", value);
                await FillAsync(node);
                Assert.Equal(count, cluster.Running.Count());
                foreach (var member in cluster.Nodes)
                {
                    member.Kill();
                    member.Start();
                }

                node = await cluster.LeaderAsync();
                Assert.Equal(value, await node.GetAsync("kept"));
                await RunAsync(cluster, "del", "fill/", "--prefix");
                await cluster.ConvergeAsync();
                await RunAsync(cluster, "compact", await RevisionAsync(node));
                foreach (var member in cluster.Nodes)
                {
                    await Wait.UntilAsync("a write", Wait.Usual, () => TryPutAsync(member, "again", 200_000));
                }

                Assert.Equal(value, await node.GetAsync("kept"));
            },
            directory.At, "--engine", engine, "--wal-segment-bytes", "64MiB");
    }

    [Theory]
    [InlineData(64, 512, 64)]
    [InlineData(64, 250, 16)]
    [InlineData(4, 250, 4)]
    [InlineData(64, 4, 1)]
    [InlineData(64, 0, 64)]
    public void Only_a_small_volume_gets_smaller_segments(long configured, long volume, long expected) =>
        Assert.Equal(expected * MiB, SegmentSize.Of(configured * MiB, volume * MiB));

    private static SmallDisk Mount(TemporaryDirectory directory, string name)
    {
        var disk = SmallDisk.TryMount(directory.At(name), 64 * MiB, out var reason);
        Assert.SkipWhen(disk is null, reason);
        return disk;
    }

    /// <summary>Ever smaller values also use up what a large one leaves of the log.</summary>
    private static async Task FillAsync(ClusterNode node)
    {
        foreach (var bytes in (int[])[200_000, 5_000, 100])
        {
            var puts = 0;
            while (puts < 400 && await TryPutAsync(node, $"fill/{bytes}-{puts}", bytes))
            {
                puts++;
            }

            Assert.True(bytes < 200_000 || puts is > 40 and < 400, $"The volume took {puts} large values.");
        }
    }

    private static string Noise(int length) =>
        Convert.ToBase64String(RandomNumberGenerator.GetBytes(length / 4 * 3));

    private static async Task<bool> TryPutAsync(ClusterNode node, string key, int bytes) =>
        (await node.SendAsync(HttpMethod.Put, $"/v1/kv/{key}", Noise(bytes))).Status == 204;

    private static async Task<string> RevisionAsync(ClusterNode node) =>
        $"{JsonNode.Parse((await node.SendAsync(HttpMethod.Get, "/v1/revision")).Body)?["revision"]}";

    private static async Task RunAsync(Cluster cluster, params string[] arguments)
    {
        var urls = string.Join(',', cluster.Nodes.Select(node => node.ClientUrl));
        using var run = await KvorumProcess.RunAsync([.. arguments, "--endpoints", urls, "--timeout", "30s"]);
        Assert.True(run.ExitCode == 0, run.Errors);
    }
}
