using System.Globalization;
using Kvorum.RocksDb;
using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests;

/// <summary>Nodes that keep their rows in files, as real processes.</summary>
[Trait("Campaign", "sample")]
public sealed class EngineTests
{
    /// <summary>How often a node is killed; KVORUM_KILLS asks for more than a test run has time for.</summary>
    private static readonly int Kills = int.Parse(
        Environment.GetEnvironmentVariable("KVORUM_KILLS") ?? "12", CultureInfo.InvariantCulture);

    /// <summary>So that files are written, merged, and the log is cut all the time.</summary>
    private static readonly string[] Busy =
    [
        "--engine-buffer-bytes", "64KiB", "--snapshot-log-bytes", "64KiB", "--trailing-entries", "50",
    ];

    /// <summary>
    /// Two nodes on RocksDB and one in memory, which applies its log at each start: what the others kept must equal it,
    /// key by key and in the running hash.
    /// </summary>
    [Fact]
    public async Task Nodes_killed_at_random_instants_under_load_equal_one_that_replays_its_log()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var directory = new TemporaryDirectory();
        string DataDirOf(string name)
        {
            var path = directory.At(name);
            if (name != "n3")
            {
                Directory.CreateDirectory(Path.Combine(path, "engine")); // A node goes on with the engine it finds.
            }

            return path;
        }

        var seed = Random.Shared.Next();
        TestContext.Current.TestOutputHelper?.WriteLine($"{Kills} kills, seed {seed}");
        await Cluster.RunAsync(3, cluster => KillAsync(cluster, new Random(seed)), DataDirOf, Busy);
    }

    [Fact]
    public Task A_node_without_its_engine_is_told_what_to_do_and_comes_back_with_an_empty_directory() =>
        HurtAsync(async node =>
        {
            Directory.Delete(Path.Combine(node.DataDir, "engine"), recursive: true);
            node.Start();
            Assert.Equal(1, await node.Process.WaitForExitAsync(Wait.Usual));
            Assert.Contains("move the whole data directory away", node.Log, StringComparison.Ordinal);
            Assert.DoesNotContain("internal error", node.Log, StringComparison.Ordinal);
        });

    [Fact]
    public Task A_node_that_reads_a_damaged_file_names_it_and_ends_and_comes_back_with_an_empty_directory() =>
        HurtAsync(async node =>
        {
            var damaged = Damage(Path.Combine(node.DataDir, "engine"));
            node.Start();
            await Wait.UntilAsync("its end", Wait.Usual, async () =>
            {
                var (status, rows) = await node.SendAsync(
                    HttpMethod.Get, "/v1/kv?consistency=local", timeout: TimeSpan.FromSeconds(2));
                Assert.False(status == 200, $"Damaged rows were served: {rows}");
                return !node.IsRunning;
            });
            await node.Process.WaitForExitAsync(Wait.Usual); // Its last lines may still be in the pipe.
            Assert.Contains(damaged, node.Log, StringComparison.Ordinal);
        });

    [Fact]
    public async Task A_directory_without_a_node_is_not_converted()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        using var directory = new TemporaryDirectory();
        using var convert = await KvorumProcess.RunAsync(
            ["engine", "convert", "--data-dir", directory.Path, "--to", "memory"]);
        Assert.Equal(2, convert.ExitCode);
        Assert.Contains("--data-dir: expected the directory of a node", convert.Errors, StringComparison.Ordinal);
    }

    /// <summary>A stopped node whose files are hurt, and that it comes back with an empty directory.</summary>
    private static async Task HurtAsync(Func<ClusterNode, Task> story)
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        await Cluster.RunAsync(
            3,
            async cluster =>
            {
                var load = Load.Start(cluster);
                await load.MoreAsync(1_500);
                await load.StopAsync();
                await cluster.ConvergeAsync();
                var node = await cluster.FollowerAsync();
                Assert.Equal(0, await node.StopAsync());

                await story(node);

                node.WipeDirectory();
                node.Start();
                await StoreCheck.HoldsAsync(cluster, load); // By a snapshot that its leader wrote for it.
            },
            ["--engine", "rocksdb", .. Busy]);
    }

    /// <summary>Flips a byte in every kilobyte of the largest file of rows.</summary>
    /// <returns>The file's name.</returns>
    private static string Damage(string engine)
    {
        var file = Directory.GetFiles(engine, "*.sst").MaxBy(path => new FileInfo(path).Length)!; // There are some.
        var bytes = File.ReadAllBytes(file);
        for (var at = 100; at < bytes.Length * 3 / 4; at += 1024)
        {
            bytes[at] ^= 1;
        }

        File.WriteAllBytes(file, bytes);
        return Path.GetFileName(file);
    }

    private static async Task KillAsync(Cluster cluster, Random random)
    {
        await cluster.LeaderAsync();
        var load = Load.Start(cluster);
        for (var kill = 1; kill <= Kills; kill++)
        {
            await Task.Delay(random.Next(600));
            var victims = random.Next(5) == 0 ? cluster.Nodes : [cluster.Nodes[random.Next(3)]];
            Parallel.ForEach(victims, node => node.Kill());
            await Task.Delay(random.Next(100));
            foreach (var node in victims)
            {
                node.Start();
            }

            if (kill % 10 == 0)
            {
                await load.MoreAsync(50, TimeSpan.FromMinutes(2));
            }
        }

        await load.MoreAsync(50, TimeSpan.FromMinutes(2));
        await load.StopAsync();
        await StoreCheck.HoldsAsync(cluster, load);
        TestContext.Current.TestOutputHelper?.WriteLine($"{load.AcknowledgedCount} writes acknowledged");
    }
}
