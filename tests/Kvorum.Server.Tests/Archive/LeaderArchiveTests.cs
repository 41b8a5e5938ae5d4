using Kvorum.Server.Backup.Archive;
using static Kvorum.Server.Tests.Archive.ArchivingNode;

namespace Kvorum.Server.Tests.Archive;

public sealed class LeaderArchiveTests : IAsyncDisposable
{
    private readonly ArchiveRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task The_interval_spaces_the_files_and_never_delays_the_sign_of_life()
    {
        var server = (await _rig.StartAsync(_rig.Production)).Server;
        using var node = new ArchivingNode(server, _rig.Root, _rig.Clock, interval: TimeSpan.FromSeconds(3));
        await node.PutAsync();

        Assert.InRange(node.Shipper.Step(Cancel).TotalSeconds, 0.05, 3);
        _rig.Pass(TimeSpan.FromSeconds(3));
        Assert.InRange(node.Shipper.Step(Cancel).TotalSeconds, 0.05, 2);
        _rig.Pass(TimeSpan.FromSeconds(2));
        Assert.Equal(3, node.Shipper.Step(Cancel).TotalSeconds);
    }

    /// <summary>The manual's rule deletes at an age above the retention plus the full interval.</summary>
    [Fact]
    public async Task A_lifecycle_rule_leaves_an_idle_store_its_whole_retention()
    {
        var node = await _rig.StartAsync(_rig.Production);
        node.MayDelete = false;
        var began = _rig.Clock.GetUtcNow().ToUnixTimeMilliseconds();
        for (var hour = 0; hour < 12 * 24; hour += 6)
        {
            _rig.Pass(TimeSpan.FromHours(6), node);
            long Before(double days) => _rig.Clock.GetUtcNow().AddDays(-days).ToUnixTimeMilliseconds();
            var files = node.Timeline.Fulls(Cancel).Concat(node.Timeline.LogFrom(0, Cancel)).ToList();
            files.FindAll(file => file.Time < Before(8.1)).ForEach(file => File.Delete($"{_rig.Root}/{file.Name}"));

            var period = Assert.Single(node.Timeline.Survey(Cancel).Periods);
            Assert.True(period.Start.Time <= Math.Max(began, Before(7)), $"The retention is cut after {hour} hours.");
        }

        Assert.Equal(9, node.Timeline.Fulls(Cancel).Count);
    }

    [Fact]
    public async Task An_idle_store_takes_no_full_backup_early_or_because_the_clock_went_back()
    {
        var node = await _rig.StartAsync(_rig.Production);
        _rig.Pass(TimeSpan.FromHours(23), node);
        _rig.Clock.DateShift -= TimeSpan.FromDays(3);
        _rig.Look(8, node);

        Assert.Single(node.Timeline.Fulls(Cancel));
    }

    [Theory]
    [InlineData(30 * 24, false)]
    [InlineData(30 * 24, true)]
    [InlineData(20, true)] // Less than the interval of full backups.
    public async Task A_jump_of_the_clock_expires_nothing_early_in_later_terms(int hours, bool isDownMeanwhile)
    {
        var node = await _rig.StartAsync(_rig.Production);
        _rig.Pass(TimeSpan.FromDays(1), node);
        var fulls = node.Timeline.Fulls(Cancel);
        _rig.Pass(TimeSpan.FromDays(6.5), node);

        _rig.Clock.DateShift += TimeSpan.FromHours(hours);
        for (var restart = 0; restart < 3; restart++)
        {
            node = isDownMeanwhile || restart > 0 ? _rig.Attach(node.Server) : node;
            _rig.Pass(TimeSpan.FromSeconds(5), node);
            _rig.Pass(TimeSpan.FromMinutes(10), node);
        }

        Assert.Equal(fulls, node.Timeline.Fulls(Cancel).Take(2));
        _rig.Pass(TimeSpan.FromDays(0.5), node);
        Assert.Equal(fulls[1], node.Timeline.Fulls(Cancel)[0]);
    }

    [Fact]
    public async Task A_jump_of_the_clock_does_not_expire_a_replaced_timeline()
    {
        var node = await _rig.StartAsync(_rig.Production);
        _rig.Clock.DateShift += TimeSpan.FromDays(30);
        foreach (var key in (byte[])[1, 1, 2, 2])
        {
            node = _rig.Attach(node.Server, key: ArchiveRig.Key(key));
            _rig.Look(1, node);
            _rig.Pass(TimeSpan.FromMinutes(10), node);
        }

        Assert.Equal(3, _rig.Timelines.Length);
        _rig.Expire(node);
        Assert.Single(_rig.Timelines);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 2)]
    public async Task End_markers_follow_the_log_and_do_not_pile_up(bool mayDelete, int markers)
    {
        var node = await _rig.StartAsync(_rig.Production);
        node.MayDelete = mayDelete;
        node.BeforePut = () =>
        {
            var named = EndMarker.All(node.Timeline, Cancel)[^1].Last;
            Assert.InRange(named, 0ul, node.Timeline.Tip(Cancel)?.File.Last ?? 0);
        };
        for (var i = 0; i < 6; i++)
        {
            await node.WriteAsync(bytes: 1);
            _rig.Pass(TimeSpan.FromSeconds(5), node);
        }

        var all = EndMarker.All(node.Timeline, Cancel);
        Assert.Equal((markers, mayDelete ? 8 : 3), (all.Count, all[^1].Revision));
        await node.WriteAsync(bytes: 1);
        node.Stop();
        Assert.Equal(9, EndMarker.All(node.Timeline, Cancel)[^1].Revision);

        node.MayDelete = true;
        _rig.Pass(TimeSpan.FromMinutes(10), node);
        Assert.Single(EndMarker.All(node.Timeline, Cancel));
    }

    [Fact]
    public async Task Pruning_removes_an_abandoned_upload_but_not_one_that_may_still_run()
    {
        var node = await _rig.StartAsync(_rig.Production);
        _rig.Expire(node);
        var folder = $"{_rig.Root}/{node.Timeline.FullFolder}";
        foreach (var (name, hours) in ((string, int)[])[("old.unfinished", 25), ("new.unfinished", 23), ("other", 99)])
        {
            await File.WriteAllTextAsync($"{folder}/{name}", "part", Cancel);
            File.SetLastWriteTimeUtc($"{folder}/{name}", _rig.Clock.GetUtcNow().AddHours(-hours).UtcDateTime);
        }

        _rig.Pass(TimeSpan.FromMinutes(10), node);

        Assert.Equal(
            ["new.unfinished", "other"],
            node.ListFiles(node.Timeline.FullFolder, Cancel).Select(file => file.Name).Where(name => name[0] != '0'));
    }

    [Theory]
    [InlineData("700", "700", "600")]
    [InlineData("775", "700", "600")]
    [InlineData("1777", "700", "600")]
    [InlineData("770", "770", "660")]
    [InlineData("2775", "2770", "660")]
    [InlineData("2777", "2770", "660")]
    [System.Runtime.Versioning.UnsupportedOSPlatform("windows")]
    public void New_files_are_private_unless_a_group_shares_the_directory(string root, string folder, string file)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux passes on the set-group-ID bit.");
        File.SetUnixFileMode(Directory.CreateDirectory(_rig.Root).FullName, (UnixFileMode)Convert.ToInt32(root, 8));
        using var store = new DirectoryStore($"{_rig.Root}/cluster");

        store.Put("timeline/log/file", Stream.Null, Cancel);

        Assert.Equal((folder, file), (ModeOf("timeline/log"), ModeOf("timeline/log/file")));

        string ModeOf(string name) => Convert.ToString((int)File.GetUnixFileMode($"{_rig.Root}/cluster/{name}"), 8);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_missing_mount_is_reported_until_it_is_back(bool restarts)
    {
        var node = await _rig.StartAsync(_rig.Production);
        var timeline = node.Timeline.Name;
        Assert.Empty(node.Warnings);
        node = restarts ? _rig.Attach(node.Server) : node;

        node.Root = _rig.Folder.At("mount point");
        _rig.Look(3, node);
        Assert.Equal(["archive-lost"], node.Codes);
        Assert.Contains($"{timeline} has disappeared", Assert.Single(node.Warnings));

        node.Root = _rig.Root;
        _rig.Look(1, node);
        Assert.Empty(node.Codes);
        Assert.Equal(timeline, node.Timeline.Name);
    }

    [Fact]
    public async Task Without_the_permission_to_delete_nothing_fails_and_each_request_gets_one_backup()
    {
        var node = await _rig.StartAsync(_rig.Production);
        node.MayDelete = false;
        for (var fulls = 2; fulls <= 3; fulls++)
        {
            var full = _rig.Request(node, node);
            _rig.Look(2, node);
            Assert.Equal((fulls, full), (node.Timeline.Fulls(Cancel).Count, node.Timeline.Fulls(Cancel)[^1]));
        }

        node = _rig.Attach(node.Server);
        node.MayDelete = false;
        _rig.Look(2, node);
        Assert.Equal(3, node.Timeline.Fulls(Cancel).Count);
        _rig.Expire(node);

        Assert.Equal(4, node.Timeline.Fulls(Cancel).Count); // The interval has passed.
        Assert.Empty(node.Codes.Concat(node.Warnings));
        Assert.Single(node.Log.Messages, line => line.Contains("may not delete", StringComparison.Ordinal));

        node.MayDelete = true;
        _rig.Expire(node);
        Assert.Equal(2, node.Timeline.Fulls(Cancel).Count); // The last one before the retention, and a new one.
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_empty_request_of_release_0_3_gets_one_backup(bool mayDelete)
    {
        var node = await _rig.StartAsync(_rig.Production);
        node.MayDelete = mayDelete;

        node.Put(BackupRequest.FileName, Stream.Null, Cancel);
        _rig.Look(3, node);

        Assert.Equal((2, !mayDelete), (node.Timeline.Fulls(Cancel).Count, node.Exists(BackupRequest.FileName, Cancel)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_migration_postpones_full_backups_without_a_finding(bool hasFullBackup)
    {
        var node = await _rig.StartAsync(_rig.Production, writes: false);
        _rig.Look(hasFullBackup ? 1 : 0, node);
        await BeginMigrationAsync(node.Server);

        _rig.Look(1, node);
        _rig.Expire(node);
        _rig.Look(1, node);

        var status = node.Status;
        Assert.Equal((true, 0, hasFullBackup), (status.IsPostponed, status.LagSeconds, status.Revision > 0));
        Assert.Empty(node.Codes.Concat(node.Warnings));
    }

    [Fact]
    public async Task A_deleted_log_file_is_noticed_within_a_minute()
    {
        var node = await _rig.StartAsync(_rig.Production);
        await node.PutAsync();
        await node.PutAsync();

        node.Delete(node.Timeline.LogFrom(0, Cancel).First(file => file.Revision == 3).Name, Cancel);
        _rig.Look(3, node);

        Assert.Contains("files are missing", Assert.Single(node.Warnings));
        Assert.True(node.Timeline.Survey(Cancel).IsComplete);
    }

    [Fact]
    public async Task An_orderly_stop_marks_its_time()
    {
        var node = await _rig.StartAsync(_rig.Production);
        var timeline = node.Timeline;
        _rig.Pass(TimeSpan.FromSeconds(3), node);
        var stop = _rig.Clock.GetUtcNow().ToUnixTimeMilliseconds();

        node.Stop();

        Assert.InRange(timeline.Survey(Cancel).Periods[^1].EndTime, stop, long.MaxValue);
    }

    [Fact]
    public async Task An_orderly_stop_archives_a_backlog_of_three_files()
    {
        var node = await _rig.StartAsync(_rig.Production);
        var timeline = node.Timeline;
        for (var i = 0; i < 40; i++)
        {
            await node.WriteAsync(bytes: 1_000_000);
        }

        _rig.Pass(TimeSpan.FromSeconds(3));
        var stop = _rig.Clock.GetUtcNow().ToUnixTimeMilliseconds();

        node.Stop();

        var period = Assert.Single(timeline.Survey(Cancel).Periods);
        Assert.Equal(42, period.End.Revision);
        Assert.InRange(period.EndTime, stop, long.MaxValue);
    }

    [Fact]
    public async Task An_orderly_stop_covers_its_time_although_writes_continue()
    {
        var node = await _rig.StartAsync(_rig.Production);
        var timeline = node.Timeline;
        await node.WriteAsync(bytes: 1);
        node.BeforePut = () => node.WriteAsync(bytes: 1).GetAwaiter().GetResult();
        var stop = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

        node.Stop();

        var period = Assert.Single(timeline.Survey(Cancel).Periods);
        Assert.InRange(period.End.Revision, 4, long.MaxValue);
        Assert.InRange(period.EndTime, stop, long.MaxValue);
    }
}
