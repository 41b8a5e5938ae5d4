using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Doctor;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Archive;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Peers;
using Kvorum.Storage;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Backup;

/// <summary>A real node and real files; the schedule runs on a fake clock.</summary>
public sealed class BackupScheduleTests : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(30);

    private readonly string _path = Directory.CreateTempSubdirectory("kvorum-backups-").FullName;
    private readonly TestCluster _cluster = new(1);
    private readonly TestClock _clock =
        new() { IsRunning = true, HoldsTimers = true, Now = new DateTimeOffset(2030, 1, 2, 3, 0, 0, TimeSpan.Zero) };
    private readonly HookedDisk _disk = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private IReadOnlyList<string> Files => _disk.List(_path);

    private KvorumServer Server => _cluster.Servers[0];

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        Directory.Delete(_path, recursive: true);
    }

    [Fact]
    public async Task Backups_follow_the_interval_and_the_newest_are_kept()
    {
        await StartAsync();
        using var stop = new CancellationTokenSource();
        var running = Schedule(kept: 2).RunAsync(stop.Token);
        for (var wakeUp = 0; wakeUp < 4; wakeUp++)
        {
            var elapse = await _clock.NextTimerAsync(Interval / 2);
            await PutAsync();
            elapse();
        }

        await _clock.NextTimerAsync(Interval / 2);
        await stop.CancelAsync();
        await running;

        Assert.Equal([Name("20300102T033000Z-r4"), Name("20300102T040000Z-r6")], Files);
        Assert.Equal([4, 6], Files.Select(file => EtcdSnapshot.Inspect(Path.Combine(_path, file)).Revision));
    }

    [Fact]
    public async Task A_backup_that_is_moved_away_is_reported_and_causes_no_further_backup()
    {
        await StartAsync();
        using var stop = new CancellationTokenSource();
        var schedule = Schedule();
        var running = schedule.RunAsync(stop.Token);
        var look = await _clock.NextTimerAsync(BackupSchedule.LookInterval);
        await _clock.NextTimerAsync(Interval / 2);
        look();
        Assert.False(schedule.Status().IsMissing);

        var file = Path.Combine(_path, Assert.Single(Files));
        File.Move(file, $"{file}.moved");
        look();
        await schedule.StepAsync(Cancel);
        Assert.True(schedule.Status() is { IsMissing: true, Problem: null });
        Assert.Empty(Directory.GetFiles(_path, "*.db"));
        Assert.Empty(Findings(schedule.Status()));

        File.Move($"{file}.moved", file);
        look();
        Assert.False(schedule.Status().IsMissing);
        await stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_restart_keeps_the_schedule_and_the_age()
    {
        var first = (await DueAgainAsync()).Status().File;
        _clock.Now -= TimeSpan.FromMinutes(10);
        var restarted = Schedule();

        Assert.Equal(TimeSpan.FromMinutes(10), await restarted.StepAsync(Cancel));
        Assert.Equal((first, 1200), (Assert.Single(Files), restarted.Status().AgeSeconds));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_clock_that_is_set_back_does_not_suspend_backups(bool restarts)
    {
        var schedule = await DueAgainAsync();
        _clock.Now = _clock.GetUtcNow().AddYears(-1);

        Assert.Equal(Interval, await (restarts ? Schedule() : schedule).StepAsync(Cancel));
        Assert.Equal([Name("20290102T033000Z-r2")], Files);
    }

    [Fact]
    public async Task Only_own_superseded_files_are_deleted_and_only_after_the_new_one_is_durable()
    {
        var schedule = await DueAgainAsync();
        var old = Name("20200101T000000Z-r1");
        string[] spared =
        [
            "manual.db", $"{old}.gz", $"n2{old[2..]}", "n1-0000000000000001-20200101T000000Z-r1.db",
            Name("20200101T000000Z-r1-keep"), Name(""), Name("20200101T000000Z-r900"),
        ];
        Array.ForEach([.. spared, ".kvorum-save-killed.tmp"], file => File.WriteAllText($"{_path}/{file}", "x"));
        var steps = new List<string>();
        _disk.Before = (step, _) => steps.Add(step);

        await schedule.StepAsync(Cancel);

        Assert.Equal(["open", "sync", "rename", "sync directory", "delete"], steps);
        Assert.Equal(spared.Append(Name("20300102T033000Z-r2")).Order(StringComparer.Ordinal), Files);
    }

    [Fact]
    public async Task A_save_that_still_runs_keeps_its_temporary_file()
    {
        var schedule = await DueAgainAsync();
        using var running = new AtomicFile($"{_path}/manual.db", new FileDisk());
        running.Content.Write("whole"u8);

        await schedule.StepAsync(Cancel);
        running.Publish();

        Assert.Equal(["manual.db", Name("20300102T033000Z-r2")], Files);
    }

    [Fact]
    public async Task The_records_of_release_0_4_are_honoured_and_renamed_before_a_backup_is_due()
    {
        await DueAgainAsync();
        var (own, twin) = (Assert.Single(Files), Name("20200101T000000Z-r1"));
        const string Former = "n2-00000000000000aa-20200101T000000Z-r1.db";
        var owners = Assert.Single(Directory.GetDirectories(_path));
        File.Move(Assert.Single(Directory.GetFiles(owners)), $"{owners}/{own}");
        var formerOwners = Directory.CreateDirectory($"{_path}/.n2-00000000000000aa-owners").FullName;
        Array.ForEach(
            [$"{_path}/{twin}", $"{owners}/{twin}", $"{_path}/{Former}", $"{formerOwners}/{Former}"],
            file => File.WriteAllText(file, "0000000000000001\n"));
        _clock.Now -= Interval / 2;
        var restarted = Schedule();

        await restarted.StepAsync(Cancel);
        Assert.Equal([twin, own, Former], LookAlikes());

        _clock.Now += Interval / 2;
        await restarted.StepAsync(Cancel);
        Assert.Equal([twin, Name("20300102T033000Z-r2"), Former], LookAlikes());
        Assert.Equal(2, Directory.GetFiles(owners).Length);
    }

    [Fact]
    public async Task Only_whole_backups_have_a_backups_name_at_any_step()
    {
        var schedule = await DueAgainAsync();
        var (steps, bytes) = (0, schedule.Status().SizeBytes);
        _disk.Before = (_, _) =>
        {
            Assert.All(LookAlikes(), name => Assert.Equal(bytes, new FileInfo($"{_path}/{name}").Length));
            Assert.Distinct(LookAlikes());
            steps++;
        };

        await schedule.StepAsync(Cancel);

        Assert.Equal((5, null), (steps, schedule.Status().Problem));
    }

    [Fact]
    public async Task Two_clusters_with_one_id_keep_their_own_backups_in_one_directory()
    {
        await StartAsync();
        await Schedule().StepAsync(Cancel);
        var first = Assert.Single(Files);
        await Server.StopAsync();
        var options = _cluster.Options(1);
        var twin = await _cluster.StartAsync(options with { DataPath = $"{options.DataPath}-twin" });
        await twin.Node.ProposeAsync(new Put("key"u8.ToArray(), new byte[1]), TestNode.Patience, Cancel);
        var schedule = Schedule(server: twin);

        await schedule.StepAsync(Cancel);
        Assert.Equal([Name("20300102T025959Z-r2"), first], Files);

        _clock.Now += Interval;
        await schedule.StepAsync(Cancel);
        Assert.Equal([first, Name("20300102T033000Z-r2")], Files);
        Assert.Equal(
            ["20300102T030000Z-r2.txt", "20300102T033000Z-r2.txt"],
            _disk.List(Assert.Single(Directory.GetDirectories(_path))));
    }

    [Fact]
    public async Task A_migration_postpones_the_backup_without_a_failure()
    {
        await _cluster.StartAsync(_cluster.Options(1));
        await ArchivingNode.BeginMigrationAsync(Server);
        var schedule = Schedule();

        await schedule.StepAsync(Cancel);

        Assert.Equal(new BackupStatus(_path, 1800, null, null, null, 0) { IsPostponed = true }, schedule.Status());
        Assert.Empty(Findings(schedule.Status() with { AgeSeconds = 100_000 }));
    }

    [Theory]
    [InlineData("open", 1)]
    [InlineData("sync", 1)]
    [InlineData("rename", 1)]
    [InlineData("sync directory", 2)]
    public async Task A_failing_disk_keeps_the_old_backup_and_is_retried_with_backoff(string failing, int files)
    {
        var schedule = await DueAgainAsync();
        var old = Files[0];
        _disk.Before = (step, _) => _ = step == failing ? throw new SyncFailedException("No space left") : step;

        Assert.Equal(10, (await schedule.StepAsync(Cancel)).TotalSeconds);
        Assert.Equal(20, (await schedule.StepAsync(Cancel)).TotalSeconds);
        Assert.Equal(StatusOf(old, 1800, "No space left"), schedule.Status());
        Assert.Equal((old, files), (Files[0], Files.Count));

        await PutAsync();
        _disk.Before = null;
        await schedule.StepAsync(Cancel);
        Assert.Equal(StatusOf(Assert.Single(Files), 0, null), schedule.Status());

        BackupStatus StatusOf(string file, long age, string? problem) =>
            new(_path, 1800, file, age, problem, 2) { SizeBytes = new FileInfo(Path.Combine(_path, file)).Length };
    }

    [Fact]
    public async Task A_file_that_reads_back_damaged_is_discarded()
    {
        var schedule = await DueAgainAsync();
        _disk.Before = (step, path) =>
        {
            using var file = step == "sync" ? new FileDisk().Open(path, create: false) : null;
            file?.Write("damage"u8, file.Length - 100);
        };
        await AssertFailsAsync(schedule, "is damaged");
    }

    [Fact]
    public async Task A_corrupt_cluster_does_not_displace_good_backups()
    {
        var schedule = await DueAgainAsync();
        await Server.Node.ProposeAsync(
            new SetAlarm(new Alarm(Server.Node.Status.Node, AlarmKind.Corrupt), true), TestNode.Patience, Cancel);
        await _cluster.GetUntilAsync(1, "/", body => body.Contains("CORRUPT", StringComparison.Ordinal));
        await AssertFailsAsync(schedule, "alarm");
    }

    [Fact]
    public async Task A_backup_leaves_the_node_its_space_on_a_shared_disk()
    {
        await _cluster.StartAsync(_cluster.Options(1).WithNode(node => node with { SnapshotLogBytes = 1L << 60 }));
        await PutAsync();
        await AssertFailsAsync(Schedule(), "share the data disk");
    }

    [Fact]
    public async Task A_node_without_a_quorum_takes_no_backup()
    {
        await using var three = new TestCluster(3);
        var alone = await three.StartAsync(three.Options(1) with { RequestTimeout = TimeSpan.FromMilliseconds(10) });
        await AssertFailsAsync(Schedule(server: alone), "quorum");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_hung_disk_blocks_neither_writes_nor_shutdown_and_holds_one_thread(bool stops)
    {
        await StartAsync();
        using var stop = new CancellationTokenSource();
        var hung = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
        var release = new TaskCompletionSource();
        _disk.Before = (step, _) => (step == "sync" && hung.TrySetResult(Thread.CurrentThread) ? release : null)
            ?.Task.Wait(Cancel);
        var schedule = Schedule();
        var running = stops ? schedule.RunAsync(stop.Token) : schedule.StepAsync(Cancel);
        var thread = await hung.Task.WaitAsync(TestNode.Patience, Cancel);
        await PutAsync();
        Assert.NotEqual(0, Server.Context.Budget.BytesOf(MemoryUse.Streams));

        await _clock.NextTimerAsync(BackupWorker.StallMax); // That of the directory listing.
        (stops ? stop.Cancel : await _clock.NextTimerAsync(BackupWorker.StallMax))();
        await running.WaitAsync(TestNode.Patience, Cancel);
        Assert.Equal(0, Server.Context.Budget.BytesOf(MemoryUse.Streams));
        await AssertFailsAsync(schedule, "has not responded");

        release.SetResult();
        Assert.True(thread.Join(TestNode.Patience));
        Assert.Empty(Files);
        Assert.Equal(Interval, await schedule.StepAsync(Cancel));
    }

    [Theory]
    [InlineData("new/backups", "\"file\":\"n1-", @"\d+", new string[0])]
    [InlineData("file/backups", "\"problem\":\"", @"\+Inf", new[] { "backup-failed" })]
    public async Task Status_metrics_and_doctor_report_the_backup(string path, string done, string age, string[] codes)
    {
        await File.WriteAllTextAsync($"{_path}/file", "", Cancel);
        await _cluster.StartAsync(_cluster.Options(1).With(new BackupOptions { Path = $"{_path}/{path}" }));
        await PutAsync();

        var status = await _cluster.GetUntilAsync(1, "/", body => body.Contains(done, StringComparison.Ordinal));
        Assert.Matches($"\nkvorum_backup_age_seconds {age}\n", (await _cluster.GetAsync(1, "/metrics")).Body);
        Assert.Equal(codes, Findings(NodeReport.Parse(null, Encoding.UTF8.GetBytes(status)).Backup));
    }

    [Theory]
    [InlineData(7260, new string[0])]
    [InlineData(7261, new[] { "backup-overdue" })]
    public void Doctor_reports_a_backup_older_than_two_intervals(long age, string[] codes) =>
        Assert.Equal(codes, Findings(new BackupStatus("/b", 3600, "a.db", age, null, 0)));

    [Theory]
    [InlineData("backups", "/app/backups")]
    [InlineData(" \"/mnt/backups\"\r", "/mnt/backups")]
    [InlineData("data-backups", "/app/data-backups")]
    public void An_embedded_nodes_path_is_cleaned_and_relative_to_the_content_root(string typed, string path) =>
        Assert.Equal(new BackupSettings(path, TimeSpan.FromSeconds(5), 3), Embedded(typed, 5, 3));

    [Theory]
    [InlineData(null, 5, 3, "BackupPath")]
    [InlineData("", 5, 3, "BackupPath")]
    [InlineData("${VOLUME}/b", 5, 3, "BackupPath")]
    [InlineData("data", 5, 3, "BackupPath")]
    [InlineData("data/b", 5, 3, "BackupPath")]
    [InlineData("b", 0, 3, "BackupInterval")]
    [InlineData("b", 5, 0, "BackupsKept")]
    public void A_wrong_setting_is_named(string? path, int seconds, int kept, string name) => Assert.StartsWith(
        $"KvorumOptions.{name}: expected",
        OptionNames.InProperties(Assert.Throws<ArgumentException>(() => Embedded(path, seconds, kept)).Message),
        StringComparison.Ordinal);

    private static BackupSettings? Embedded(string? path, int seconds, int kept) => BackupSettings.Of(
        EmbeddedOptions.Of(
            new() { DataPath = "data", BackupPath = path, BackupInterval = new(0, 0, seconds), BackupsKept = kept },
            "", "/app"));

    private static IEnumerable<string> Findings(BackupStatus? backup) =>
        Diagnosis.Of(new Checkup([new(null, new NodeReport { Endpoint = null, Backup = backup })], null, 2))
            .Select(finding => finding.Code).Where(code => code.StartsWith("backup", StringComparison.Ordinal));

    private string Name(string rest) => $"n1-{Server.Node.Status.ClusterId:x16}-{rest}.db";

    /// <summary>What a script finds that searches the whole directory for *.db* or NAME-*.</summary>
    private IEnumerable<string> LookAlikes() => new DirectoryInfo(_path).GetFiles("*", SearchOption.AllDirectories)
        .Select(file => file.Name).Where(name => name.Contains(".db", StringComparison.Ordinal) || name[0] == 'n')
        .Order(StringComparer.Ordinal);

    private BackupSchedule Schedule(int kept = 1, KvorumServer? server = null) =>
        new((server ?? Server).Context, new BackupSettings(_path, Interval, kept), _disk, _clock, NullLogger.Instance);

    private async Task PutAsync() =>
        await Server.Node.ProposeAsync(new Put("key"u8.ToArray(), new byte[100_000]), TestNode.Patience, Cancel);

    private async Task StartAsync()
    {
        await _cluster.StartAsync(_cluster.Options(1).WithNode(node =>
            node with { WalSegmentBytes = 1 << 20 }) with
        { BudgetBytes = 16 << 20 });
        await PutAsync();
    }

    /// <summary>A schedule with one good backup, an interval later.</summary>
    private async Task<BackupSchedule> DueAgainAsync()
    {
        await StartAsync();
        var schedule = Schedule();
        Assert.Equal(Interval, await schedule.StepAsync(Cancel));
        _clock.Now += Interval;
        return schedule;
    }

    private async Task AssertFailsAsync(BackupSchedule schedule, string problem)
    {
        var (files, age) = (Files, schedule.Status().AgeSeconds);
        await schedule.StepAsync(Cancel);
        Assert.Contains(problem, schedule.Status().Problem, StringComparison.Ordinal);
        Assert.Equal(files, Files);
        Assert.Equal(age, schedule.Status().AgeSeconds);
    }
}
