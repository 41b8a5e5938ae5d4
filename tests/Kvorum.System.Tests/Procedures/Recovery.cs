using Kvorum.Client;

namespace Kvorum.SystemTests.Procedures;

/// <summary>The procedures that follow an accident, mostly those of docs/guide/backup.md.</summary>
internal static class Recovery
{
    private const int Quota = 24 << 20;

    public static async Task WipeAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var wiped = await deployment.LeaderAsync();
        var others = members.Where(member => member != wiped).ToArray();
        wiped.Destroy();
        await deployment.Workload.ProgressAsync();
        wiped.Start();

        // It reports its new directory. The leader takes its vote, and returns it once the node has the data.
        await Wait.UntilAsync("its report", Wait.Usual, () => wiped.Log.Split('\n').Any(
            line => line.Contains("incarnation") && line.Contains("voter")));
        await Wait.UntilAsync("its demotion", Wait.Usual, () => members.Any(one => one.Log.Contains(", learners ")));
        await deployment.SettledAsync();

        // With another node down, a write needs its acknowledgement, and the next election needs its log.
        others[0].Process.Kill();
        await deployment.KvorumAsync("put", "after", "two of three");
        others[1].Process.Kill();
        others[0].Start();
        Assert.Equal("two of three", (await deployment.KvorumAsync("get", "after")).Output);
        others[1].Start();
    }

    /// <summary>A restored cluster's id does not follow from the settings, so the node must ask for it.</summary>
    public static Task WipeRestoredAsync(Deployment deployment)
    {
        foreach (var member in deployment.Running)
        {
            member.Flags = ["--initial-cluster-state=existing", .. member.Flags];
            member.Omitted = [];
        }

        return WipeAsync(deployment);
    }

    public static async Task RepairLogAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var member = await deployment.LeaderAsync();
        await deployment.RestartAsync(member, _ =>
        {
            var segment = Directory.GetFiles(Path.Combine(member.DataDir, "wal")).Order(StringComparer.Ordinal).First();
            using var file = File.OpenHandle(segment, access: FileAccess.Write);
            RandomAccess.Write(file, Enumerable.Repeat((byte)0xA5, 512).ToArray(), fileOffset: 512);
        });
        await Wait.UntilAsync("the damage in the log", Wait.Usual, () => member.Log.Contains("The log is damaged"));
    }

    /// <summary>Only one directory is left, and the end of its log is damaged.</summary>
    public static async Task SalvageAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var (position, file) = (deployment.Workload.Position, deployment.At("salvaged.db"));
        await deployment.Workload.ProgressAsync();
        await deployment.ServingAsync();
        await deployment.StopAllAsync();
        var segment = Directory.GetFiles(Path.Combine(members[0].DataDir, "wal"), "*.wal").Max(StringComparer.Ordinal)!;
        var bytes = await File.ReadAllBytesAsync(segment); // A log has a segment.
        bytes.AsSpan(Math.Max(0, bytes.AsSpan().LastIndexOfAnyExcept((byte)0) - 100), 100).Clear();
        await File.WriteAllBytesAsync(segment, bytes);

        var run = await Deployment.RunAsync(
            KvorumProcess.Binary, ["snapshot", "salvage", file, $"--data-dir={members[0].DataDir}"]);

        Assert.Matches("(?s)is damaged.*Lost: .*The cluster had 3 members", run.Output);
        await RestoreAllAsync(deployment, members, file, position);
    }

    public static async Task FillFollowerAsync(Deployment deployment)
    {
        var member = deployment.NewMember();
        using var disk = SmallDisk.TryMount(member.DataDir, bytes: 256 << 20, out var reason);
        Assert.SkipWhen(disk is null, reason);
        Member[] members = [deployment.NewMember(), deployment.NewMember(), member];
        Deployment.Introduce(members);
        Array.ForEach(members, one => one.Start());
        await deployment.BeginAsync();
        if (await deployment.LeaderAsync() == member)
        {
            await deployment.KvorumAsync("leader", "move", members[0].Name);
        }

        // This client tries the small node first.
        using var client = deployment.Credentials.Connect(Credentials.Root, [member.ClientUrl, members[0].ClientUrl]);
        await using var watch = client.Watch(KeyRange.Prefix("moved/"), new() { FromRevision = 1 })
            .GetAsyncEnumerator();
        await deployment.EtcdctlAsync("put", "moved/before", "1");
        Assert.True(await watch.MoveNextAsync());

        // A node that sees its space shrink starts a flush, and RocksDB exits if the filler takes that flush's room.
        member.Process.Signal(KvorumProcess.SigStop);
        disk.Fill();
        member.Process.Signal(KvorumProcess.SigCont);
        using var healthy = deployment.Credentials.Connect(Credentials.Root, [members[0].ClientUrl]);
        await Wait.UntilAsync("the warning", Wait.Usual, async () =>
        {
            await healthy.PutAsync("ballast", System.Security.Cryptography.RandomNumberGenerator.GetBytes(512 << 10));
            return member.Log.Contains("impaired: its disk is full", StringComparison.Ordinal);
        });

        await client.PutAsync("moved/after", "2");
        Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(Wait.Usual));
        for (var i = 0; i < 2 * members.Length; i++)
        {
            await deployment.EtcdctlAsync("put", "anywhere", $"{i}"); // It picks its first endpoint by chance.
        }

        await deployment.Workload.ProgressAsync();
        await Wait.UntilAsync("the diagnosis in the log", Wait.Usual, () => member.Log.Contains(
            $"Problem disk-full: The disk of {member.Name} is full", StringComparison.Ordinal));
        disk.Free();
        await deployment.SettledAsync();
        await Wait.UntilAsync(
            "the recovery", Wait.Usual, () => member.Log.Contains("has recovered", StringComparison.Ordinal));
        await deployment.KvorumAsync("check", "consistency");

        // The small disk goes away with this method.
        await member.StopAsync();
        disk.Dispose();
        member.Start();
    }

    public static async Task RestoreAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var (position, file) = (deployment.Workload.Position, deployment.At("backup.db"));
        await deployment.KvorumAsync("snapshot", "save", file);
        await Deployment.RunAsync(KvorumProcess.Binary, ["snapshot", "inspect", file]);
        await deployment.Workload.ProgressAsync();
        await RestoreAllAsync(deployment, members, file, position);
    }

    public static async Task RestoreScheduledAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var (position, folder) = (deployment.Workload.Position, Directory.CreateDirectory(deployment.At("backups")));
        await deployment.RestartAsync(members[0], member => member.Flags = [.. member.Flags, $"--backup-dir={folder}"]);
        await Wait.UntilAsync("a scheduled backup", Wait.Usual, () => folder.GetFiles("n1-*.db").Length > 0);
        await RestoreAllAsync(deployment, members, folder.GetFiles("n1-*.db")[0].FullName, position);
    }

    public static async Task RestoreArchivedAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var (position, revision) = (deployment.Workload.Position, await ArchiveCheck.MarkAsync(deployment));
        await deployment.Workload.ProgressAsync();
        await RestoreAllAsync(deployment, members, deployment.At("archive"), position, $"--at={revision}");
    }

    public static async Task RestoreFromSurvivorAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var (position, file) = (await LoseMajorityAsync(deployment), deployment.At("survivor.db"));
        var survivor = deployment.Running.Single();
        await deployment.KvorumAsync("snapshot", "save", file, "--local");
        await InspectAsync();

        await survivor.StopAsync();
        survivor.Start();
        await Wait.UntilAsync("the restart", Wait.Usual, () => survivor.Log.Contains("serves clients"));
        await InspectAsync();
        await RestoreAllAsync(deployment, members, file, position);

        Task InspectAsync() => Task.WhenAll(
            PrintsAsync(survivor.Name, exitCode: 1, "status"),
            PrintsAsync("1 of 3 voters available", exitCode: 1, "doctor"),
            PrintsAsync("No quorum: this list", exitCode: 0, "member", "list", "--timeout=3s"));

        async Task PrintsAsync(string text, int exitCode, params string[] command)
        {
            var run = await deployment.KvorumAsync(exitCode, command);
            Assert.Contains(text, run.Output + run.Errors);
        }
    }

    public static async Task ForceAsync(Deployment deployment)
    {
        await deployment.StartAsync();
        var position = await LoseMajorityAsync(deployment);
        var survivor = deployment.Running.Single();
        await survivor.StopAsync();
        deployment.Workload.AllowLossSince(position);
        survivor.Start("--force-new-cluster");
        await deployment.SettledAsync();
        Membership.Join(deployment, deployment.NewMember());
    }

    public static async Task ResetRootAsync(Deployment deployment)
    {
        var members = await deployment.StartAsync();
        var file = deployment.At("password");
        await File.WriteAllTextAsync(file, deployment.Credentials.RootPassword = "another-password");
        await Deployment.RunAsync(
            KvorumProcess.Binary,
            [
                "auth", "reset-root", $"--data-dir={members[1].DataDir}", $"--endpoints={members[1].ClientUrl}",
                $"--new-password-file={file}",
                .. deployment.Credentials.CommandFlags().Where(flag => flag.Split('=')[0] != "--user"),
            ]);
    }

    /// <summary>Deleting is all that it takes.</summary>
    public static async Task FreeSpaceAsync(Deployment deployment)
    {
        await FillAndDeleteAsync(deployment);
        await Wait.UntilAsync("the alarm to end", 2 * Wait.Usual, async () =>
            (await deployment.JsonAsync("alarm", "list")).AsArray().Count == 0);
    }

    public static async Task CompactAndDisarmAsync(Deployment deployment)
    {
        var revision = await FillAndDeleteAsync(deployment, "--auto-compaction-retention=0");
        var status = (await deployment.JsonAsync("status")).AsArray();
        Assert.Contains(status, node => (string?)node!["health"] == "alarm NOSPACE");
        await deployment.KvorumAsync("compact", $"{revision}");
        await Wait.UntilAsync("the size to fall", 2 * Wait.Usual, async () =>
            (await deployment.JsonAsync("status")).AsArray().All(node => (long)node!["db_bytes"]! < Quota / 2));
        await deployment.KvorumAsync("alarm", "disarm");
        await deployment.EtcdctlAsync("alarm", "disarm");
    }

    /// <summary>There is nothing to do.</summary>
    public static async Task OutgrowHistoryAsync(Deployment deployment)
    {
        await deployment.StartAsync(member => member.Flags = [$"--quota-backend-bytes={Quota}"]);
        deployment.Workload.AllowReload();
        using var root = deployment.Credentials.Connect(Credentials.Root, deployment.Endpoints.Split(','));
        var value = new byte[256 << 10];
        for (var i = 0; i < 2 * Quota / value.Length; i++)
        {
            new Random(i).NextBytes(value);
            await root.PutAsync("ballast", value);
        }

        await root.DeleteAsync("ballast");
        Assert.Contains((await deployment.JsonAsync("status")).AsArray(), node => (long)node!["oldest_revision"]! > 1);
    }

    /// <returns>The revision of the delete.</returns>
    private static async Task<long> FillAndDeleteAsync(Deployment deployment, params string[] flags)
    {
        await deployment.StartAsync(member => member.Flags = [$"--quota-backend-bytes={Quota}", .. flags]);
        deployment.Workload.AllowReload();
        using var root = deployment.Credentials.Connect(Credentials.Root, deployment.Endpoints.Split(','));
        var (value, count) = (new byte[1 << 20], 0);
        await Wait.UntilAsync("the NOSPACE alarm", 2 * Wait.Usual, async () =>
        {
            new Random(count).NextBytes(value);
            var error = await Record.ExceptionAsync(() => root.PutAsync($"ballast/{count++}", value));
            return error?.Message.Contains("space exceeded", StringComparison.Ordinal) == true;
        });

        return (await root.CommitAsync(new Transaction().Then(Step.Delete(KeyRange.Prefix("ballast/"))))).Revision;
    }

    /// <summary>Destroys all nodes but a follower. Returns the position that the follower is known to have.</summary>
    private static async Task<int> LoseMajorityAsync(Deployment deployment)
    {
        var (survivor, position) = (await deployment.FollowerAsync(), deployment.Workload.Position);
        await deployment.ServingAsync();
        deployment.Running.Where(member => member != survivor).ToList().ForEach(member => member.Destroy());
        return position;
    }

    private static async Task RestoreAllAsync(
        Deployment deployment, Member[] members, string file, int position, params string[] flags)
    {
        await deployment.StopAllAsync();
        deployment.Workload.AllowLossSince(position);
        Deployment.Introduce(members);
        foreach (var member in members)
        {
            member.Omitted = ["--initial-cluster-state", "--join"];
            if (Directory.Exists(member.DataDir))
            {
                Directory.Delete(member.DataDir, recursive: true);
            }

            await Deployment.RunAsync(
                KvorumProcess.Binary, ["snapshot", "restore", file, .. flags, .. member.Settings]);
        }

        Array.ForEach(members, member => member.Start());
    }
}
