using System.Text;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Documents;
using Kvorum.SystemTests.Archive;
using static Kvorum.SystemTests.PowerCuts.Rack;

namespace Kvorum.SystemTests.PowerCuts;

/// <summary>Cuts the power under backups, restores and repairs. What has reported success is never repeated.</summary>
internal static class CommandCuts
{
    /// <summary>Saves a node's data out of the cut's reach, and replaces the node with an empty one.</summary>
    public static async Task<string> SafeBackupAsync(Rack rack, bool isArchive = false)
    {
        var backup = rack.Safe("backup");
        await (isArchive ? FillArchiveAsync(rack, backup) : rack.FillAsync(1));
        await RunAsync(isArchive ? Program("backup", "full", backup) : Save(rack, backup));
        await rack.InstallAsync(1);
        return backup;
    }

    public static async Task SaveAsync(Rack rack, bool usesStdout)
    {
        await rack.FillAsync(1);
        var file = await rack.OnNewDiskAsync("backup.db");
        string[] save = usesStdout ? ["sh", "-c", "exec \"$@\" > \"$0\"", file, .. Save(rack, "-")] : Save(rack, file);
        if (!await rack.CutCommandAsync(save) && (usesStdout || !File.Exists(file)))
        {
            await rack.VerifyAsync();
            await RunAsync(save);
        }

        await VerifyBackupAsync(rack, file);
    }

    public static async Task SalvageAsync(Rack rack)
    {
        await rack.FillAsync(1);
        rack.N1.Kill();
        var file = await rack.OnNewDiskAsync("saved.db");
        var salvage = Program("snapshot", "salvage", file, $"--data-dir={rack.N1.DataDir}");
        if (!await rack.CutCommandAsync(salvage) && !File.Exists(file))
        {
            await RunAsync(salvage);
        }

        await VerifyBackupAsync(rack, file);
    }

    public static async Task ScheduleAsync(Rack rack)
    {
        await rack.FillAsync(1);
        var folder = await rack.OnNewDiskAsync("backups");
        await CutBackupJobAsync(
            rack, [$"--backup-dir={folder}", "--backup-interval=1s", "--backup-keep=1"],
            () => Task.FromResult(Reported() >= 2),
            () => Reported() == 0 ? Task.CompletedTask : RunAsync(Program("snapshot", "inspect", Newest())));
        await VerifyBackupAsync(rack, Newest());

        int Reported() => rack.N1.Log.AsSpan().Count("Saved and verified the backup");

        string Newest() => Directory.GetFiles(folder, "*.db").Order(StringComparer.Ordinal).Last();
    }

    /// <summary>The restore needs a full backup and the log after it.</summary>
    public static async Task ArchiveAsync(Rack rack)
    {
        await rack.FillAsync(1);
        var folder = await rack.OnNewDiskAsync("archive");
        var rounds = 0;
        var reported = 0L;
        await CutBackupJobAsync(rack, [$"--archive={folder}"], IsDoneAsync, () => reported == 0
            ? Task.CompletedTask
            : RunAsync(Program("snapshot", "restore", folder, $"--at={reported}", $"--data-dir={rack.Safe("early")}")));
        await VerifyBackupAsync(rack, folder);

        async Task<bool> IsDoneAsync()
        {
            await rack.N1.SendAsync(HttpMethod.Get, "/readyz/linearizable_read"); // Awaits a current status.
            var (_, body) = await rack.N1.SendAsync(HttpMethod.Get, "/");
            var status = NodeReport.Parse(null, Encoding.UTF8.GetBytes(body));
            if (status.Revision <= rack.Acknowledged || status.Archive?.Revision != status.Revision)
            {
                return false;
            }

            rounds++;
            reported = status.Revision;
            await rack.WriteAsync(rack.N1, rounds < 3 ? 2 : 0);
            return rounds >= 3;
        }
    }

    public static async Task RequestFullBackupAsync(Rack rack)
    {
        var folder = await rack.OnNewDiskAsync("archive");
        await FillArchiveAsync(rack, folder);
        var request = Program("backup", "full", folder);
        if (!await rack.CutCommandAsync(request))
        {
            await rack.VerifyAsync();
            await RunAsync(request);
        }

        await VerifyBackupAsync(rack, folder);
    }

    public static async Task RestoreAsync(Rack rack, string[] verb, bool isArchive = false)
    {
        const string Owner = "1654";
        var backup = await SafeBackupAsync(rack, isArchive);
        var node = rack.N1;
        await RunAsync(["sh", "-c", $"install -d -o {Owner} \"$0\" && sync --file-system \"$0\"", node.DataDir]);
        var restore = Program([.. verb, backup, .. node.Arguments.Skip(2)]);
        if (await rack.CutCommandAsync(restore))
        {
            Assert.Empty(await Tool.RunAsync("find", node.DataDir, "!", "-uid", Owner));
        }
        else if (!File.Exists($"{node.DataDir}/{MemberMetadata.FileName}"))
        {
            if (rack.Syncs > 2) // The first two make the marker durable. Until then, the restore has not begun.
            {
                node.Start();
                Assert.NotEqual(0, await node.Process.WaitForExitAsync(Wait.Usual));
                Assert.Contains("incomplete restore", node.Log);
            }

            await RunAsync(restore);
        }

        await rack.VerifyAsync();
    }

    public static async Task ConvertAsync(Rack rack)
    {
        await rack.FillAsync(1);
        await rack.N1.StopAsync();
        var other = rack.Engine == "memory" ? "rocksdb" : "memory";
        var convert = Program("engine", "convert", $"--data-dir={rack.N1.DataDir}", $"--to={other}");
        if (!await rack.CutCommandAsync(convert) && !IsConverted())
        {
            await rack.VerifyAsync();
            await rack.N1.StopAsync();
            await RunAsync(convert);
        }

        Assert.True(IsConverted());
        NodeCuts.Replace(rack.N1, $"--engine={rack.Engine}", $"--engine={other}");
        await rack.VerifyAsync();

        bool IsConverted() => Directory.Exists($"{rack.N1.DataDir}/engine") == (other == "rocksdb");
    }

    public static async Task UndoAsync(Rack rack)
    {
        await rack.FillAsync(1);
        using var client = new KvorumClient(rack.N1.ClientUrl);
        var before = await client.PutAsync("before", "the accident");
        await client.DeleteAsync(KeyRange.Prefix("key"));
        var plan = await rack.OnNewDiskAsync("plan");
        var undo = Program(
            "undo", "--prefix=key", $"--to={before}", $"--plan={plan}", "--yes", $"--endpoints={rack.N1.ClientUrl}");
        if (!await rack.CutCommandAsync(undo))
        {
            rack.N1.Start();
            await rack.Cluster.LeaderAsync();
            await RunAsync(undo);
        }

        Assert.Empty(Directory.GetFiles(Path.GetDirectoryName(plan) ?? plan, "plan*"));
        await rack.VerifyAsync();
    }

    /// <summary>A node creates its archive in the background, which can take longer than the writes.</summary>
    private static async Task FillArchiveAsync(Rack rack, string folder)
    {
        await rack.FillAsync(1, $"--archive={folder}");
        await Wait.UntilAsync("the archive's folder", Wait.Usual, () => Directory.Exists(folder));
        using var archive = ArchiveSource.Open(folder, keyPath: null, timeline: null);
        await archive.ReachesAsync(1);
    }

    private static string[] Save(Rack rack, string file) =>
        Program("snapshot", "save", file, $"--endpoints={rack.N1.ClientUrl}");

    /// <summary>Restarts the node with backups, and runs it until they are done, before or after the cut.</summary>
    /// <param name="checkReported">Checks what it had reported before an early cut.</param>
    private static async Task CutBackupJobAsync(
        Rack rack, string[] flags, Func<Task<bool>> isDone, Func<Task> checkReported)
    {
        var node = rack.N1;
        await node.StopAsync();
        node.CommandLine = Program([.. node.Arguments, .. flags]);
        if (!await rack.CutNodeAsync(node, ReportedAsync))
        {
            await checkReported();
            await rack.VerifyAsync();
            await ReportedAsync();
            await node.StopAsync();
        }

        Task ReportedAsync() => Wait.UntilAsync("a backup", 4 * Wait.Usual, () =>
        {
            Assert.True(node.IsRunning);
            return isDone();
        });
    }

    private static async Task VerifyBackupAsync(Rack rack, string backup)
    {
        await rack.InstallAsync(1);
        await RunAsync(Program(["snapshot", "restore", backup, .. rack.N1.Arguments.Skip(2)]));
        await rack.VerifyAsync();
    }
}
