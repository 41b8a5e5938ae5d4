using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests;

/// <summary>A follower's full disk is a row of the procedure table.</summary>
[Trait("Campaign", "sample")]
public sealed class FullDiskTests
{
    [Fact]
    public async Task A_leader_with_a_full_disk_says_so_hands_over_and_catches_up_when_there_is_room()
    {
        using var directory = new TemporaryDirectory();
        using var disk = SmallDisk.TryMount(directory.At("small"), bytes: 64 << 20, out var reason);
        Assert.SkipWhen(disk is null, reason);

        await Cluster.RunAsync(
            3,
            async cluster =>
            {
                var full = cluster.Nodes[0];
                await cluster.SettledAsync();
                if (await cluster.LeaderAsync() != full)
                {
                    using var move = await KvorumProcess.RunAsync(
                        ["leader", "move", full.Name, "--endpoints", full.ClientUrl]);
                    Assert.Equal(0, move.ExitCode);
                    Assert.Equal(full, await cluster.LeaderAsync());
                }

                // RocksDB stops if the disk fills up during a flush. So the load starts afterwards, and what fits into
                // the log's reserved space does not fill a write buffer.
                disk.Fill();
                var load = Load.Start(cluster, valueBytes: 4096, fullNode: full);
                await Wait.UntilAsync(
                    "the node to tell that its disk is full", Wait.Usual,
                    () => full.Log.Contains("disk is full", StringComparison.OrdinalIgnoreCase));
                await load.MoreAsync(200); // The others go on.
                Assert.True(full.IsRunning);
                Assert.NotEqual(full, await cluster.LeaderAsync());

                disk.Free();
                await load.StopAsync();
                await StoreCheck.HoldsAsync(cluster, load);
                Assert.True(full.IsRunning);
            },
            name => name == "n1" ? Path.Combine(disk.Path, name) : directory.At(name),
            "--wal-segment-bytes", "256KiB", "--engine-buffer-bytes", "2MiB");
    }
}
