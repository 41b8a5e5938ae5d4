using System.Text.Json.Nodes;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>A member on RocksDB that needs a snapshot gets the leader's files, if both are of this release.</summary>
[Trait("Campaign", "sample")]
public sealed class FileTransferTests
{
    private const string Installed = "Replaced the engine's files with the leader's";

    private static readonly string[] Flags =
    [
        "--engine", "rocksdb", "--snapshot-log-bytes", "256KiB", "--trailing-entries", "1",
        "--wal-segment-bytes", "128KiB",
    ];

    [Fact]
    public Task A_new_member_gets_files_and_keeps_their_rows_after_a_crash() => RunAsync(null, async (cluster, first) =>
    {
        var second = cluster.Join();
        await AgreeAsync(cluster, first, second);
        await InstalledAsync(second);
        await Wait.UntilAsync("the sender's log", Wait.Usual, () => first.Log.Contains(": ends."));
        Assert.DoesNotMatch("Snapshot transfer to .*: done", first.Log); // It also ends those that it gives up.

        second.Kill();
        second.Start();
        await AgreeAsync(cluster, first, second);
    });

    [Fact]
    public async Task A_released_member_joins_and_opens_the_directories_of_a_sender_and_a_receiver_of_files()
    {
        var released = await ReleasedBuild.ProgramAsync();
        await RunAsync(released, async (cluster, first) =>
        {
            var second = cluster.Join();
            await AgreeAsync(cluster, first, second);
            await InstalledAsync(second);

            // The leader still offers the files that it has just sent.
            var third = cluster.Add();
            StartReleased(third);
            await AgreeAsync(cluster, first, third);
            Assert.DoesNotContain("Cannot send", first.Log, StringComparison.Ordinal);

            first.Kill();
            second.Kill();
            StartReleased(first);
            StartReleased(second);
            await AgreeAsync(cluster, first, second);
            Assert.All(cluster.Nodes, node => Assert.DoesNotContain("damaged", node.Log, StringComparison.Ordinal));
        });

        void StartReleased(ClusterNode node)
        {
            node.CommandLine = [released, .. node.Arguments];
            node.Start();
        }
    }

    /// <summary>Runs a story on one node of this build, whose log no longer has its first entries.</summary>
    /// <param name="upgradedFrom">A released program that forms the cluster. The upgrade is not finalized.</param>
    private static async Task RunAsync(string? upgradedFrom, Func<Cluster, ClusterNode, Task> story)
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var cluster = new Cluster(1, dataDirOf: null, Flags);
        var (first, random) = (cluster.Nodes[0], new Random(1));
        try
        {
            if (upgradedFrom is not null)
            {
                first.CommandLine = [upgradedFrom, .. first.Arguments];
                first.Start();
                await cluster.LeaderAsync();
                await first.PutAsync("before", "the upgrade");
                Assert.Equal(0, await first.StopAsync());
                first.CommandLine = null;
            }

            first.Start();
            await cluster.LeaderAsync();
            for (var i = 0; i < 30; i++)
            {
                await first.PutAsync($"key{i % 20}", random.GetHexString(15_000));
            }

            await Wait.UntilAsync(
                "a truncated log", Wait.Usual, async () => (await first.StateAsync())?.LogStartIndex > 5);
            await story(cluster, first);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
    }

    private static async Task AgreeAsync(Cluster cluster, ClusterNode one, ClusterNode other)
    {
        await cluster.LeaderAsync();
        await cluster.VotesAsync(other);
        await cluster.ConvergeAsync();
        Assert.Equal(await HashAsync(one), await HashAsync(other));
    }

    private static Task InstalledAsync(ClusterNode node) =>
        Wait.UntilAsync(Installed, Wait.Usual, () => node.Log.Contains(Installed, StringComparison.Ordinal));

    private static async Task<uint> HashAsync(ClusterNode node)
    {
        var (status, body) = await node.SendAsync(HttpMethod.Post, "/v3/maintenance/hashkv", "{}");
        Assert.True(status == 200, body);
        return Assert.NotNull((uint?)JsonNode.Parse(body)?["hash"]);
    }
}
