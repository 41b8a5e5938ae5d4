using System.Text.RegularExpressions;
using Xunit.Sdk;

namespace Kvorum.SystemTests.PowerCuts;

/// <summary>
/// Cuts the power after each row's work, and then at some of its syncs. The seed chooses those, and the sample's file
/// system and engine. KVORUM_POWER_CUTS is a pattern that selects rows instead.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class PowerCutTests(ITestOutputHelper output)
{
    private static readonly OrderedDictionary<string, Func<Rack, Task>> Stories = new()
    {
        ["first start of one"] = rack => NodeCuts.StartAsync(rack, nodes: 1, writes: 1),
        ["first start of three"] = rack => NodeCuts.StartAsync(rack, nodes: 3, writes: 1),
        ["writes to one"] = rack => NodeCuts.StartAsync(rack, nodes: 1, writes: 100),
        ["writes to three"] = rack => NodeCuts.StartAsync(rack, nodes: 3, writes: 100),
        ["separate log"] = async rack =>
            await NodeCuts.StartAsync(rack, nodes: 1, writes: 70, $"--wal-dir={await rack.OnNewDiskAsync("log")}"),
        ["restart and stop"] = NodeCuts.RestartAndStopAsync,
        ["join"] = NodeCuts.JoinAsync,
        ["rejoin"] = NodeCuts.RejoinAsync,
        ["transfer"] = NodeCuts.TransferAsync,
        ["force"] = NodeCuts.ForceAsync,
        ["rename"] = NodeCuts.RenameAsync,
        ["etcd's restore"] = NodeCuts.ConvertEtcdRestoreAsync,
        ["up"] = NodeCuts.UpAsync,
        ["save"] = rack => CommandCuts.SaveAsync(rack, usesStdout: false),
        ["save to stdout"] = rack => CommandCuts.SaveAsync(rack, usesStdout: true),
        ["salvage"] = CommandCuts.SalvageAsync,
        ["scheduled backup"] = CommandCuts.ScheduleAsync,
        ["archive"] = CommandCuts.ArchiveAsync,
        ["backup full"] = CommandCuts.RequestFullBackupAsync,
        ["restore of a file"] = rack => CommandCuts.RestoreAsync(rack, ["snapshot", "restore"]),
        ["restore of an archive"] = rack => CommandCuts.RestoreAsync(rack, ["snapshot", "restore"], isArchive: true),
        ["import"] = rack => CommandCuts.RestoreAsync(rack, ["import"]),
        ["engine convert"] = CommandCuts.ConvertAsync,
        ["undo"] = CommandCuts.UndoAsync,
    };

    private static readonly (string FileSystem, string Engine)[] Setups =
        [("ext4", "memory"), ("xfs", "rocksdb"), ("ext4", "rocksdb"), ("xfs", "memory")];

    public static TheoryData<string, string, string> Rows =>
    [
        .. from story in Stories.Keys.Index()
           from setup in Setups
           where Environment.GetEnvironmentVariable("KVORUM_POWER_CUTS") is { } pattern
               ? Regex.IsMatch($"{story.Item}: {setup.FileSystem} {setup.Engine}", pattern)
               : Campaign.IsLong || setup == Setups[(Campaign.Seed + story.Index) % Setups.Length]
           select (story.Item, setup.FileSystem, setup.Engine),
    ];

    [Theory]
    [MemberData(nameof(Rows))]
    public async Task Nothing_that_was_acknowledged_is_lost(string story, string fileSystem, string engine)
    {
        int[] syncs = [.. Enumerable.Range(1, await CutAsync(int.MaxValue))];
        new Random(Campaign.Seed + Stories.IndexOf(story)).Shuffle(syncs);
        foreach (var sync in syncs.Take(Campaign.Size(2, 12)))
        {
            await CutAsync(sync);
        }

        async Task<int> CutAsync(int sync)
        {
            await using var rack = new Rack(fileSystem, engine, sync);
            try
            {
                await Stories[story](rack);
                return rack.Syncs;
            }
            catch (Exception e) when (e is not SkipException)
            {
                throw new ClusterStoryException(e, rack.Logs);
            }
            finally
            {
                output.WriteLine($"Cut {(sync == int.MaxValue ? "at the end, after" : "at")} sync {rack.Syncs}.");
            }
        }
    }

    [Theory]
    [InlineData("ext4")]
    [InlineData("xfs")]
    public async Task A_node_whose_syncs_are_suppressed_fails(string fileSystem)
    {
        await using var rack = new Rack(fileSystem, "memory", int.MaxValue) { Injection = "retval=0" };
        await rack.InstallAsync(1);
        await rack.VerifyAsync();
        await rack.N1.StopAsync();
        await rack.CutNodeAsync(rack.N1, () => rack.WriteAsync(rack.N1, 10));

        var failure = await Assert.ThrowsAsync<TrueException>(() => rack.VerifyAsync());

        output.WriteLine(failure.Message);
        Assert.Matches("lost .* acknowledged writes", failure.Message);
    }

    /// <summary>Both file systems are this test's, so even a broken check could harm no other.</summary>
    [Fact]
    public async Task A_cut_refuses_any_other_file_system()
    {
        await using LoopDisk disk = new("ext4"), other = new("ext4");
        await disk.FormatAsync();
        await other.FormatAsync();
        await Rack.RunAsync(["umount", "--lazy", disk.Root]);
        await Rack.RunAsync(["mount", "--bind", other.Root, disk.Root]);

        Assert.Throws<InvalidOperationException>(disk.Cut);

        await File.WriteAllTextAsync($"{other.Root}/file", "It still takes writes.");
    }
}
