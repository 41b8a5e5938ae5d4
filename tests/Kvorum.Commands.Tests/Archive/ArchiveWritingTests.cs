using System.Security.Cryptography;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Archive;

public sealed class ArchiveWritingTests : IAsyncDisposable
{
    private readonly ArchivedNode _node = new();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_restart_continues_the_timeline_and_a_recreated_cluster_of_the_same_id_does_not()
    {
        await _node.StartAsync();
        await _node.PutAsync("key", "first");
        await _node.Client.PutAsync("key", "just before the stop", cancellationToken: Cancel);
        await _node.StopAsync();
        Assert.Equal("just before the stop", _node.Restore(new PointInTime()));

        await _node.StartAsync();
        await _node.PutAsync("key", "restarted");
        await _node.StopAsync();
        var old = Assert.Single(Assert.Single(_node.Survey()).Periods);
        Assert.Single(old.Fulls);

        Directory.Delete(_node.Options().DataPath, recursive: true);
        await _node.StartAsync(_node.Options() with { IsTemporary = true }); // As if the archive had been unreadable.
        using var client = new Kvorum.Client.KvorumClient(_node.Server.ClientUrls[0].ToString());
        await _node.ArchivedAsync(await client.PutAsync("key", "recreated", cancellationToken: Cancel));

        Assert.Equal(
            [old.Timeline.ClusterId, old.Timeline.ClusterId], _node.Survey().Select(s => s.Timeline.ClusterId));
        Assert.Equal("recreated", _node.Restore(new PointInTime(), timeline: _node.Survey()[1].Timeline.Name));
        Assert.Contains("empty disk", Assert.Throws<ArchiveException>(() => _node.Restore(new PointInTime())).Message);
        Assert.Contains("--timeline", Assert.Throws<ArchiveException>(() => _node.Restore(new PointInTime(2))).Message);
        Assert.Equal("first", _node.Restore(new PointInTime(2), timeline: old.Timeline.Name));
    }

    [Fact]
    public async Task A_mount_that_drops_and_returns_leaves_every_revision_restorable()
    {
        await _node.StartAsync();
        await _node.PutAsync("key", "2");
        _node.Mount("empty");
        await _node.PutAsync("key", "3");
        Assert.Equal("3", _node.Restore(new PointInTime()));

        _node.Mount("archive");
        await _node.PutAsync("key", "4");
        await _node.StopAsync();

        Assert.Equal(
            ["2", "3", "4"], Enumerable.Range(2, 3).Select(revision => _node.Restore(new PointInTime(revision))));
    }

    [Fact]
    public async Task A_full_archive_stops_no_write_and_history_lost_meanwhile_is_recorded_as_a_gap()
    {
        await _node.StartAsync(_node.Options().WithNode(node =>
            node with { SnapshotEntries = 20, TrailingEntries = 1 }));
        await _node.PutAsync("key", "before");
        _node.BeforePut = () => throw new IOException("No space left on device");
        for (var i = 0; i < 50; i++)
        {
            await _node.Client.PutAsync("key", $"lost {i}", cancellationToken: Cancel);
        }

        // Compacted entries stay on disk for a while.
        var node = (Node.KvorumNode)_node.Server.Context.Gate.RunningNode;
        await Wait.UntilAsync(
            "the cut of the log", Wait.Usual, () => node.TermAt(15) is null && _node.Status.LagSeconds > 0);
        Assert.Equal(("No space left on device", 2), (_node.Status.Problem, _node.Status.Revision));
        _node.BeforePut = null;
        await _node.ArchivedAsync(52);
        await _node.PutAsync("key", "after");

        Assert.Equal((1, null), (_node.Status.Gaps, _node.Status.Problem));
        Assert.Equal(2, Assert.Single(_node.Status.Missing ?? []).After.Revision);
        Assert.Equal(53, _node.Status.Newest?.Revision);
        Assert.Equal(("before", "after"), (_node.Restore(new PointInTime(2)), _node.Restore(new PointInTime())));
        Assert.Matches(
            "gap after revision 2 .* compacted .* nearest moments .* revision 2 at .* and revision 52 at",
            Assert.Throws<ArchiveException>(() => _node.Restore(new PointInTime(10))).Message);
        Assert.Empty(_node.Verify());
    }

    [Fact]
    public async Task Compaction_of_the_log_under_a_working_archive_leaves_no_gap()
    {
        await _node.StartAsync(_node.Options().WithNode(node =>
            node with { SnapshotEntries = 5, TrailingEntries = 1 }));
        var value = RandomNumberGenerator.GetBytes(1 << 20); // Several fill more than a spool's memory.

        // Small writes come first, because a snapshot waits until the log is larger than the last one.
        // Each cut is then delayed by 10 s of the node's ticks, which a busy machine stretches.
        await Wait.UntilAsync("a compaction", 4 * Wait.Usual, async () =>
            await _node.Client.PutAsync("small", "", cancellationToken: Cancel) > 0
            && _node.Server.Context.Status.LogStartIndex > 10);
        for (var i = 0; i < 8; i++)
        {
            await _node.Client.PutAsync("large", value, cancellationToken: Cancel);
        }

        await _node.PutAsync("key", "last");

        Assert.Equal((0, "last"), (_node.Status.Gaps, _node.Restore(new PointInTime())));
        Assert.Single(_node.Survey()[0].Periods);
    }

    [Fact]
    public async Task A_hung_archive_shows_as_lag_and_holds_up_neither_writes_nor_the_stop()
    {
        await _node.StartAsync();
        var released = new TaskCompletionSource();
        _node.BeforePut = () => released.Task.Wait();
        try
        {
            await Wait.UntilAsync("lag", Wait.Usual, async () =>
                await _node.Client.PutAsync("key", "x", cancellationToken: Cancel) > 0 && _node.Status.LagSeconds >= 2);
            await _node.StopAsync().WaitAsync(Wait.Usual, Cancel);
        }
        finally
        {
            released.SetResult();
        }
    }

    [Fact]
    public async Task A_deleted_full_backup_is_replaced_and_idle_time_is_restorable()
    {
        await _node.StartAsync();
        await _node.PutAsync("key", "kept");
        var first = _node.Survey()[0].Periods[0];
        File.Delete(Path.Combine(_node.Root, first.Start.Name));
        Assert.Contains("no full backup", Assert.Single(_node.Verify()));

        await Wait.UntilAsync("a full backup and a heartbeat", Wait.Usual, () =>
            _node.Survey()[0].Periods is [{ End.IsHeartbeat: true } period] && period.End.Time > period.Start.Time);

        Assert.Equal("kept", _node.Restore(new PointInTime(Time: _node.Survey()[0].Periods[0].End.Time - 1)));
    }

    [Fact]
    public async Task Retention_keeps_the_full_backup_that_the_oldest_retained_moment_needs()
    {
        await _node.StartAsync(_node.Options(archive => archive with { FullInterval = TimeSpan.FromSeconds(1) }));
        await Wait.UntilAsync("four full backups", Wait.Usual, async () =>
            await _node.PutAsync("key", $"{Guid.NewGuid()}") > 0 && _node.Survey()[0].Periods[0].Fulls.Count >= 4);
        await _node.StopAsync();
        var (before, store) = (_node.Survey()[0].Periods[0], _node.Source().Store);
        var cutoff = new PointInTime(Time: before.Fulls[2].Time - 1);
        var expected = _node.Restore(cutoff);
        var expired = Timeline.Create(store, 7, 1_000);
        store.Put(new ArchiveFile(expired.FullFolder, ArchiveFileKind.Full, 1, 1, 1, 2_000).Name, Stream.Null, Cancel);
        before.Timeline.Mark($"replaces_{expired.Name}_own", Cancel);
        store.Put("notes/mine.txt", Stream.Null, Cancel);

        var retention = new Retention(
            (cutoff.Time ?? 0) + 60_000, TimeSpan.FromMinutes(1), () => true, NullLogger.Instance, Cancel);
        Assert.True(retention.Prune(before.Timeline));
        Assert.True(retention.PruneOthers(before.Timeline, kept => Assert.Fail($"{kept.Name} is kept.")));

        var after = Assert.Single(Assert.Single(_node.Survey()).Periods);
        Assert.Equal(before.Fulls.Skip(1), after.Fulls);
        Assert.Equal(expected, _node.Restore(cutoff));
        Assert.DoesNotContain(before.Timeline.LogFrom(0, Cancel), file => file.Last < after.Start.Last);
        Assert.Equal([before.Timeline.Name, "notes"], store.ListFolders("", Cancel));
        Assert.Empty(_node.Verify());
    }

    [Fact]
    public async Task An_archive_that_is_a_file_is_named_by_the_status_and_the_doctor()
    {
        await File.WriteAllTextAsync(_node.Root, "", Cancel);
        await _node.StartAsync(waits: false);
        await Wait.UntilAsync("the problem", Wait.Usual, () => _node.Status.Problem is not null);

        var report = new NodeReport { Name = "n1", Archive = _node.Status };
        var finding = Assert.Single(ArchiveFindings.Of(Checkup.Of(report)), one => one.Code == "archive-failed");
        Assert.Contains($"{_node.Root} is a file, not a directory", finding.What);
        Assert.StartsWith("Move that file away", finding.ToDo);
        using var http = new HttpClient();
        var metrics = await http.GetStringAsync(new Uri(_node.Server.ClientUrls[0], "/metrics"), Cancel);
        Assert.Matches(@"(?s)\nkvorum_archive_lag_seconds \d.*\nkvorum_archive_failures_total [1-9]", metrics);

        report.Archive = _node.Status with { Problem = null, LagSeconds = 61 };
        Assert.Contains(ArchiveFindings.Of(Checkup.Of(report)), one => one.Code == "archive-lag");
    }
}
