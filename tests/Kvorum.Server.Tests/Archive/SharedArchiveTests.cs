using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Restore;
using static Kvorum.Server.Tests.Archive.ArchivingNode;

namespace Kvorum.Server.Tests.Archive;

/// <summary>Several clusters, or several timelines of one, in one archive.</summary>
public sealed class SharedArchiveTests : IAsyncDisposable
{
    private readonly ArchiveRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Theory]
    [InlineData("new cluster")]
    [InlineData("restored copy")]
    [InlineData("copied disk")]
    public async Task Another_cluster_is_reported_and_never_deletes_the_source(string kind)
    {
        await (await _rig.StartAsync(_rig.Production)).Server.StopAsync();
        if (kind == "copied disk")
        {
            ArchiveRig.Copy(_rig.Production.Options(1).DataPath, _rig.Staging.Options(1).DataPath);
        }

        var production = await _rig.StartAsync(_rig.Production);
        for (var put = 0; put < 10; put++)
        {
            await production.PutAsync(); // It stays ahead of its copy, which also logs its move to another address.
        }

        if (kind == "restored copy")
        {
            EtcdImport.Run(ArchiveRig.OptionsOf(_rig.Staging), await _rig.BackUpAsync(production));
        }

        var staging = await _rig.StartAsync(_rig.Staging);
        _rig.Look(1, production, staging);
        Assert.Equal(["archive-other-writer", "archive-other-writer"], production.Codes.Concat(staging.Codes));
        Assert.Contains(staging.Timeline.Name, production.Findings.Single().What);

        var folder = Path.Combine(_rig.Root, production.Timeline.Name);
        var files = Directory.GetFiles(folder, "*", SearchOption.AllDirectories);
        _rig.Expire(staging);
        _rig.Expire(staging);

        Assert.All(files, file => Assert.True(File.Exists(file), file));
        Assert.Single(staging.Log.Messages, line => line.Contains("Keeping the expired", StringComparison.Ordinal));
        Assert.Empty(staging.Codes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_disk_at_a_new_address_continues_the_timeline_unless_its_source_writes(bool isSourceRunning)
    {
        var source = await _rig.StartAsync(_rig.Production);
        var timeline = source.Timeline;
        await source.Server.StopAsync();
        ArchiveRig.Copy(_rig.Production.Options(1).DataPath, _rig.Staging.Options(1).DataPath);
        source = await _rig.StartAsync(_rig.Production, writes: false);
        var moved = await _rig.StartAsync(_rig.Staging, writes: false);

        var opening = Task.Run(moved.Step, Cancel);
        for (var wait = 0; wait < (isSourceRunning ? 2 : 1); wait++)
        {
            var elapse = await _rig.Clock.NextTimerAsync(TimeSpan.FromSeconds(7));
            await (isSourceRunning ? source.PutAsync() : Task.CompletedTask);
            elapse();
        }

        await opening;

        Assert.Equal(isSourceRunning, moved.Timeline.Name != timeline.Name);
    }

    [Theory]
    [InlineData("restored", true)]
    [InlineData("empty", false)]
    [InlineData("written by 0.3", false)]
    [InlineData("source lives on", false)]
    public async Task A_cluster_at_the_same_address_deletes_only_a_source_that_it_replaced(string kind, bool deletes)
    {
        var source = await _rig.StartAsync(_rig.Production);
        var (former, backup) = (source.Timeline, await _rig.BackUpAsync(source));
        await source.Server.StopAsync();
        Directory.Delete(_rig.Production.Options(1).DataPath, recursive: true);
        if (kind != "empty")
        {
            EtcdImport.Run(ArchiveRig.OptionsOf(_rig.Production), backup);
        }

        foreach (var marker in kind == "written by 0.3" ? former.Markers(Cancel) : [])
        {
            source.Delete($"{former.Name}/{marker}", Cancel);
        }

        var next = await _rig.StartAsync(_rig.Production);
        _rig.Look(2, next);
        Assert.Empty(next.Codes);
        Assert.Equal(2, _rig.Timelines.Length);
        if (kind == "source lives on" && former.Tip(Cancel) is var (tip, _))
        {
            source.Put((tip with { Time = tip.Time + 60_000 }).Name, Stream.Null, Cancel);
        }

        _rig.Expire(next);

        Assert.Equal(deletes, !_rig.Timelines.Contains(former.Name));
        Assert.Equal(deletes, next.Log.Messages.Any(line =>
            line.Contains("Deleted 1 full", StringComparison.Ordinal)
            && line.Contains(former.Name, StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_copy_with_equal_addresses_keeps_the_older_timelines_of_a_source_that_lives_on()
    {
        var source = await _rig.StartAsync(_rig.Production);
        var (older, backup) = (source.Timeline, await _rig.BackUpAsync(source));
        source = _rig.Attach(source.Server, key: ArchiveRig.Key(1));
        _rig.Look(1, source);
        await source.Server.StopAsync();
        Directory.Delete(_rig.Production.Options(1).DataPath, recursive: true);
        EtcdImport.Run(ArchiveRig.OptionsOf(_rig.Production), backup);
        var copy = await _rig.StartAsync(_rig.Production);
        var tip = source.Timeline.Tip(Cancel)!.Value.File;
        source.Put((tip with { Time = tip.Time + 60_000 }).Name, Stream.Null, Cancel);

        _rig.Expire(copy);

        Assert.Contains(older.Name, _rig.Timelines);
    }

    [Fact]
    public async Task A_copy_that_is_restored_while_its_source_is_down_does_not_replace_it()
    {
        var source = await _rig.StartAsync(_rig.Production);
        EtcdImport.Run(ArchiveRig.OptionsOf(_rig.Staging), await _rig.BackUpAsync(source));
        await source.Server.StopAsync();

        var staging = await _rig.StartAsync(_rig.Staging);
        _rig.Expire(staging);

        Assert.Single(source.Timeline.Fulls(Cancel));
        Assert.Empty(staging.Codes);
    }

    [Fact]
    public async Task New_keys_start_timelines_without_a_finding_and_the_former_ones_expire()
    {
        var node = await _rig.StartAsync(_rig.Production);
        foreach (var key in new[] { ArchiveRig.Key(1), ArchiveRig.Key(2) })
        {
            node = _rig.Attach(node.Server, key: key);
            _rig.Look(3, node);
            Assert.Empty(node.Codes);
            Assert.Contains("another key", Assert.Single(node.Warnings));
        }

        Assert.Equal(3, _rig.Timelines.Length);
        _rig.Expire(node);
        Assert.Equal([node.Timeline.Name], _rig.Timelines);
    }

    [Fact]
    public async Task A_request_goes_to_one_cluster()
    {
        var (production, staging) = (await _rig.StartAsync(_rig.Production), await _rig.StartAsync(_rig.Staging));
        _rig.Look(1, production, staging);
        Assert.Contains("--timeline", Assert.Throws<ArchiveException>(() => BackupRequest.Send(
            [production.Timeline, staging.Timeline], () => Assert.Fail("It waits."), Cancel)).Message);

        var full = _rig.Request(production, staging, production);

        Assert.Equal(production.Timeline.Fulls(Cancel)[1].Name, full.Name);
        Assert.Single(staging.Timeline.Fulls(Cancel));
    }
}
