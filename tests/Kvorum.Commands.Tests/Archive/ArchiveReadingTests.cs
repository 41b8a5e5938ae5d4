using System.Formats.Tar;
using System.IO.Compression;
using Kvorum.Commands.Archive;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Documents;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Archive;

public sealed class ArchiveReadingTests : IAsyncDisposable
{
    private readonly ArchivedNode _node = new();

    private static long Now => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_time_gives_the_writes_that_were_acknowledged_by_then_and_no_later_one()
    {
        await _node.StartAsync();
        var times = new List<long>();
        for (var i = 0; i < 20; i++)
        {
            await _node.Client.PutAsync("key", $"{i}", cancellationToken: Cancel);
            times.Add(Now);
            await Wait.UntilAsync("the next millisecond", Wait.Usual, () => Now > times[^1]);
        }

        await _node.PutAsync("key", "last");

        Assert.Equal(
            Enumerable.Range(0, 20).Select(i => $"{i}"), times.Select(t => _node.Restore(new PointInTime(Time: t))));
        Assert.Matches(
            "after the end.* nearest moment .* revision 22 at", Refusal(new PointInTime(Time: Now + 60_000)));
        Assert.Matches("before the oldest.* nearest moment .* revision 1 at", Refusal(new PointInTime(Time: 5)));
        Assert.Contains("write @1900000000 for a Unix time", Refusal(new PointInTime(1_900_000_000)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_restored_node_has_the_quotas_of_that_moment(bool isInFullBackup)
    {
        var quota = new Kv.PrefixQuota("k"u8.ToArray()) { BytesMax = 1_000 };
        await _node.StartAsync(
            _node.Options(archive => archive with { FullInterval = TimeSpan.FromSeconds(isInFullBackup ? 1 : 600) }));
        await Wait.UntilAsync(
            "the cluster version", Wait.Usual,
            () => _node.Server.Context.Status.ClusterVersion >= Kv.ClusterVersion.Quotas);
        await SetAsync(quota);
        var set = Now;
        await Wait.UntilAsync(
            "a full backup", Wait.Usual, () => !isInFullBackup || _node.Survey()[0].Periods[0].Fulls[^1].Time > set);
        var revision = await _node.PutAsync("key", "limited");
        await _node.PutAsync("key", "later");
        await SetAsync(quota with { BytesMax = null });
        await _node.PutAsync("key", "free");
        await _node.StopAsync();

        var options = _node.Options() with { DataPath = _node.Folder.At("restored") };
        using (var export = ArchiveExport.Create(_node.Source(), new PointInTime(revision), options, Cancel))
        {
            var early = await Assert.ThrowsAsync<IOException>(() => _node.StartAsync(options));
            Assert.Contains("incomplete restore", early.Message);
            EtcdImport.Run(options, export.FilePath, new(), export.Target);
        }

        await _node.StartAsync(options);
        Assert.Equal(quota.Encode(), Assert.Single(_node.Server.Context.Gate.Quotas.All).Encode());
        Assert.Empty(Directory.GetDirectories(_node.Folder.Path, ".kvorum-restore-*", SearchOption.AllDirectories));

        Task SetAsync(Kv.Quota one) =>
            _node.Server.Context.Gate.RunningNode.ProposeAsync(new Kv.SetQuota(one), Wait.Usual, Cancel);
    }

    [Theory]
    [InlineData(7ul, 1_000, 9_000, true)] // The mark spans several seconds, but its end is known.
    [InlineData(7ul, 0, 9_000, false)] // The node replayed the entries.
    [InlineData(0ul, 5_000, 9_000, false)] // The node joined with an empty log.
    [InlineData(7ul, 5_000, 4_000, false)] // The node started later.
    public void Only_a_revision_that_was_applied_on_time_is_dated(ulong index, long from, long time, bool isDated) =>
        Assert.Equal(isDated, RevisionRoute.IsDated(new(index, 1, 5, 0, from, 5_000, 0), time));

    [Theory]
    [InlineData(4_500, 5_400, 2ul, 8L)] // The leader merged the times of writes on both sides.
    [InlineData(5_001, 5_001, 2ul, null)]
    [InlineData(5_900, 5_900, null, 8L)] // A follower applies a write after its acknowledgement.
    [InlineData(5_900, 5_900, 3ul, 8L)] // So did the leader of a later term.
    [InlineData(6_001, 6_001, null, null)]
    public void A_later_revision_is_named_if_it_may_be_from_before_the_time(
        long from, long until, ulong? ledTerm, long? latest) => Assert.Equal(
        latest,
        RevisionRoute.LatestAt(
            5_000, new(7, 2, 5, 0, 4_000, 4_000, 0), [new(10, 2, 8, 0, from, until, 0)], ledTerm));

    [Fact]
    public async Task A_running_node_translates_between_revisions_and_times()
    {
        var started = Now;
        await _node.StartAsync();
        var before = Now;
        await _node.PutAsync("key", "2");
        var between = Now;
        await Wait.UntilAsync("the next millisecond", Wait.Usual, () => Now > between);
        await _node.PutAsync("key", "3");
        using var http = new HttpClient { BaseAddress = _node.Server.ClientUrls[0] };

        var written = await AskAsync("at=2");
        Assert.InRange(written.Time.ToUnixTimeMilliseconds(), before, between);
        Assert.Equal((2, true), (written.Revision, written.Exact));
        Assert.Equal(new(2, DateTimeOffset.FromUnixTimeMilliseconds(between), true), await AskAsync($"time={between}"));
        Assert.Equal((3, 3), ((await AskAsync("")).Revision, (await AskAsync($"time={Now}")).Revision));
        Assert.False((await AskAsync($"time={started - 1}")).Exact);
        foreach (var query in (string[])["at=4", "at=2&time=5", "time=today", "time=999999999999999999"])
        {
            using var refused = await http.GetAsync(new Uri($"/v1/revision?{query}", UriKind.Relative), Cancel);
            Assert.Equal(400, (int)refused.StatusCode);
        }

        async Task<RevisionTime> AskAsync(string query) =>
            Commands.Client.NodeResponse.Read<RevisionTime>(
                await http.GetByteArrayAsync(new Uri($"/v1/revision?{query}", UriKind.Relative), Cancel));
    }

    [Theory]
    [InlineData("missing", "A file is missing after revision 2")]
    [InlineData("cut", "-r3.log is cut short")]
    [InlineData("flipped", "-r3.log is damaged in the block at byte 56")]
    [InlineData("extended", "-r3.log is damaged: it has bytes after its end")]
    [InlineData("misplaced", "-r3.log is foreign: it was written under another name")]
    [InlineData("text", "-r3.log is foreign: it is not a file of a Kvorum archive")]
    public async Task A_bad_file_is_named_with_the_nearest_moment_and_that_moment_restores(string fault, string message)
    {
        await _node.StartAsync();
        foreach (var value in (string[])["2", "3", "4"])
        {
            await _node.PutAsync("key", value);
        }

        await _node.StopAsync();
        var (path, bytes) = (_node.PathOf(3), File.ReadAllBytes(_node.PathOf(3)));
        File.WriteAllBytes(path, fault switch
        {
            "cut" => bytes[..^5],
            "flipped" => [.. bytes[..70], (byte)~bytes[70], .. bytes[71..]],
            "extended" => [.. bytes, 0],
            "misplaced" => File.ReadAllBytes(_node.PathOf(2)),
            _ => "Some notes that somebody saved here."u8.ToArray(),
        });
        if (fault == "missing")
        {
            File.Delete(path);
        }

        foreach (var moment in (PointInTime[])[new(), new(3), new(4)])
        {
            Assert.Contains(message, Refusal(moment));
            Assert.Contains("The nearest moment that can be restored is revision 2 at", Refusal(moment));
        }

        var nearest = PointInTime.Parse(
            "--at", Refusal(new PointInTime()).Split(' ')[^1].TrimEnd('.'), TimeProvider.System);
        Assert.Equal(("2", "2"), (_node.Restore(nearest), _node.Restore(new PointInTime(2))));
        Assert.Contains(message, Assert.Single(_node.Verify()));
    }

    [Fact]
    public async Task A_damaged_full_backup_is_reported_and_an_older_one_serves_instead()
    {
        await _node.StartAsync(_node.Options(archive => archive with { FullInterval = TimeSpan.FromSeconds(1) }));
        await _node.PutAsync("key", "kept");
        await Wait.UntilAsync("a second full backup", Wait.Usual, () => _node.Survey()[0].Periods[0].Fulls.Count > 1);
        await _node.StopAsync();
        var name = _node.Survey()[0].Periods[0].Fulls[^1].Name;
        File.WriteAllBytes(Path.Combine(_node.Root, name), File.ReadAllBytes(Path.Combine(_node.Root, name))[..60]);

        Assert.Equal("kept", _node.Restore(new PointInTime()));
        Assert.StartsWith($"{name} is cut short", Assert.Single(_node.Verify()));
    }

    [Fact]
    public async Task An_encrypted_archive_shows_no_data_and_a_wrong_key_is_named_without_other_advice()
    {
        var (key, other) = (_node.Folder.At("key"), _node.Folder.At("other"));
        File.WriteAllText(key, new string('a', 64));
        File.WriteAllText(other, new string('b', 64));
        await _node.StartAsync(_node.Options(archive => archive with { KeyPath = key }));
        await _node.PutAsync("key", "top-secret");
        await _node.StopAsync();

        Assert.Equal("top-secret", _node.Restore(new PointInTime(), key));
        Assert.Equal(-1, File.ReadAllBytes(_node.PathOf(2)).AsSpan().IndexOf("top-secret"u8));
        Assert.EndsWith("is encrypted: pass its key with --archive-key-file.", Refusal(new PointInTime()));
        Assert.EndsWith("another key than that of --archive-key-file.", Refusal(new PointInTime(), other));

        await _node.StartAsync(_node.Options(archive => archive with { KeyPath = other }));
        Assert.Equal(2, _node.Survey().Count);
        Assert.Equal("top-secret", _node.Restore(new PointInTime(), other));
    }

    [Fact]
    public async Task A_time_that_is_stamped_ahead_never_gives_an_older_state()
    {
        await _node.StartAsync(_node.Options(archive => archive with { FullInterval = TimeSpan.FromSeconds(1) }));
        await _node.PutAsync("key", "2");
        await Wait.UntilAsync("a full backup", Wait.Usual, () => _node.Survey()[0].Periods[0].Fulls[^1].Revision == 2);
        await _node.StopAsync();
        await _node.StartAsync();
        await _node.PutAsync("key", "3");
        await _node.PutAsync("key", "4");
        await _node.StopAsync();
        var (period, store) = (_node.Survey()[0].Periods[0], _node.Source().Store);
        var third = period.Timeline.LogFrom(0, Cancel).First(file => file.Revision == 3);
        var end = new PointInTime(Time: period.EndTime);

        store.Put((period.Start with { Time = Now + 86_400_000 }).Name, Stream.Null, Cancel);
        Assert.Equal("4", _node.Restore(end));

        store.Put((third with { After = third.Last, Time = period.EndTime + 1_000 }).Name, Stream.Null, Cancel);
        Assert.Equal("3", _node.Restore(end)); // Two leaders' clocks may differ this much.

        File.Delete(Directory.GetFiles(_node.Root, "*-r3.log", SearchOption.AllDirectories).Single(IsEmpty));
        store.Put((third with { After = third.Last, Time = Now + 3_600_000 }).Name, Stream.Null, Cancel);
        Assert.Matches("clock went back .* between revisions 3 and 4", Refusal(end));
        Assert.Equal(("3", "4"), (_node.Restore(new PointInTime(Time: third.Time)), _node.Restore(new PointInTime(4))));

        static bool IsEmpty(string path) => new FileInfo(path).Length == 0;
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Verify_reads_the_files_without_entries(bool isGap)
    {
        await _node.StartAsync();
        await _node.PutAsync("key", "2");
        await _node.StopAsync();
        var tip = _node.Survey()[0].Timeline.LogFrom(0, Cancel).Last();
        var bad = tip with { After = tip.Last, Time = tip.Time + 1, Kind = isGap ? ArchiveFileKind.Gap : tip.Kind };
        _node.Source().Store.Put(bad.Name, Stream.Null, Cancel);

        Assert.StartsWith($"{bad.Name} is cut short", Assert.Single(_node.Verify()));
    }

    [Fact]
    public void A_full_backup_ahead_of_the_log_or_inside_a_gap_is_not_a_missing_file()
    {
        var timeline = Timeline.Create(_node, 7, 1_000);
        Put(ArchiveFileKind.Full, 1, 1);
        var log = Put(ArchiveFileKind.Log, 1, 5);
        Put(ArchiveFileKind.Full, 8, 8);
        Assert.Empty(_node.Survey().SelectMany(ArchiveSource.ProblemsOf));
        Assert.Contains("the archived log ends before the next full backup", Refusal(new PointInTime(6)));

        Put(ArchiveFileKind.Gap, 5, 12);
        Put(ArchiveFileKind.Full, 12, 12);
        Assert.Empty(_node.Survey().SelectMany(ArchiveSource.ProblemsOf));
        Assert.Contains("the log was compacted", Refusal(new PointInTime(6)));

        timeline.Store.Delete(log, Cancel);
        Assert.StartsWith("A file is missing", Assert.Single(_node.Survey().SelectMany(ArchiveSource.ProblemsOf)));

        string Put(ArchiveFileKind kind, ulong after, ulong last)
        {
            var folder = kind is ArchiveFileKind.Full ? timeline.FullFolder : timeline.GroupFolder(1);
            var name = new ArchiveFile(folder, kind, after, last, (long)last, 1_000 * (long)last).Name;
            timeline.Store.Put(name, Stream.Null, Cancel);
            return name;
        }
    }

    /// <summary>Written by release 0.3, with the key beside it: two puts, a lease and a user.</summary>
    [Fact]
    public void The_first_format_stays_readable()
    {
        using var folder = new TemporaryDirectory();
        using var file = File.OpenRead(Repository.At("tests/Kvorum.Commands.Tests/Archive/Version1.tar.gz"));
        using var packed = new GZipStream(file, CompressionMode.Decompress);
        TarFile.ExtractToDirectory(packed, folder.Path, overwriteFiles: false);
        using var source = ArchiveSource.Open(folder.Path, folder.At("key.txt"), timeline: null);

        Assert.Equal(("one", "two"), (Restore(source, new PointInTime(2)), Restore(source, new PointInTime())));
    }

    private string Refusal(PointInTime moment, string? key = null) =>
        Assert.Throws<ArchiveException>(() => _node.Restore(moment, key)).Message;
}
