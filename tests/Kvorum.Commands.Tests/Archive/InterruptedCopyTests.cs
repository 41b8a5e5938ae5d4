using System.Globalization;
using System.Text.RegularExpressions;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Archive;

public sealed class InterruptedCopyTests : IAsyncDisposable
{
    private readonly ArchivedNode _node = new();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_copy_that_ends_at_any_file_is_whole_or_refused_with_a_moment_that_restores(bool cutsFile)
    {
        var files = await WriteAsync();
        var archive = _node.Root;
        var lastEntries = Array.IndexOf(files, Path.GetRelativePath(archive, _node.PathOf(5)));
        var named = new HashSet<long>();
        for (var count = 1; count <= lastEntries; count++)
        {
            _node.Mount($"copy-{count}");
            foreach (var (index, file) in files[..(cutsFile ? count + 1 : count)].Index())
            {
                var bytes = File.ReadAllBytes(Path.Combine(archive, file));
                _node.Source().Store.Put(
                    file.Replace('\\', '/'), new MemoryStream(index == count ? bytes[..^1] : bytes), Cancel);
            }

            var refusal = Assert.Throws<ArchiveException>(() => _node.Restore(new PointInTime())).Message;
            Assert.NotEmpty(_node.Verify());
            if (Regex.Match(refusal, @"--at (\d+) --timeline (\S+)") is { Success: true, Groups: var advice })
            {
                var revision = long.Parse(advice[1].Value, CultureInfo.InvariantCulture);
                var value = _node.Restore(new PointInTime(revision), timeline: advice[2].Value);
                Assert.Equal(revision > 1 ? $"{revision}" : null, value);
                named.Add(revision);
            }
        }

        Assert.Equal([1, 3, 4], named.Order());
    }

    [Fact]
    public async Task The_command_verify_names_the_moment_and_an_archive_without_a_marker_restores_as_far_as_it_goes()
    {
        var files = await WriteAsync();
        var first = _node.PathOf(5);
        foreach (var file in files.SkipWhile(file => !first.EndsWith(file, StringComparison.Ordinal)))
        {
            File.Delete(Path.Combine(_node.Root, file));
        }

        using var verify = await KvorumProcess.RunAsync(["backup", "verify", _node.Root]);
        Assert.Equal(1, verify.ExitCode);
        Assert.Matches("is incomplete.* up to revision 5 at .* --at 4 ", verify.Errors);
        Assert.Equal(5, _node.Source().HighestRevision(Cancel));

        File.Delete(Path.Combine(_node.Root, files[0]));
        Assert.Equal("4", _node.Restore(new PointInTime()));
        Assert.Empty(_node.Verify());
    }

    [Fact]
    public async Task An_older_timeline_does_not_stand_in_for_one_that_has_only_its_marker()
    {
        await WriteAsync();
        var later = _node.Survey()[0].Periods[0].EndTime + 1_000;
        Timeline.Create(_node, 7, later).Mark(new EndMarker(20, 1_000_000_020, later).Name, Cancel);

        Assert.Contains("--timeline", Assert.Throws<ArchiveException>(() => _node.Restore(new PointInTime())).Message);
        Assert.Equal("5", _node.Restore(new PointInTime(5)));
    }

    /// <summary>A release that knows no markers leaves the last one behind when it continues the timeline.</summary>
    [Fact]
    public async Task A_marker_behind_the_log_changes_nothing()
    {
        var files = await WriteAsync();
        File.Delete(Path.Combine(_node.Root, files[0]));
        _node.Survey()[0].Timeline.Mark(new EndMarker(2, 1, 1_000).Name, Cancel);

        Assert.Equal("5", _node.Restore(new PointInTime()));
        Assert.Empty(_node.Verify());
    }

    /// <summary>Archives revisions 2 to 5, with full backups of revisions 1 and 3.</summary>
    /// <returns>The files, in the order of their names.</returns>
    private async Task<string[]> WriteAsync()
    {
        await _node.StartAsync();
        await _node.PutAsync("key", "2");
        await _node.PutAsync("key", "3");
        await _node.StopAsync();
        _node.Source().Store.Put(BackupRequest.FileName, Stream.Null, Cancel);
        await _node.StartAsync();
        await Wait.UntilAsync("a full backup", Wait.Usual, () => !_node.Source().Store.Exists(
            BackupRequest.FileName, Cancel));
        await _node.PutAsync("key", "4");
        await _node.PutAsync("key", "5");
        await _node.StopAsync();
        var timeline = _node.Survey()[0].Timeline;
        foreach (var former in EndMarker.All(timeline, Cancel).SkipLast(1))
        {
            timeline.Store.Delete($"{timeline.Name}/{former.Name}", Cancel);
        }

        return
        [
            .. Directory.GetFiles(_node.Root, "*", SearchOption.AllDirectories)
                .Select(path => Path.GetRelativePath(_node.Root, path)).Order(StringComparer.Ordinal)
                .Where(name => !name.Contains("jump_", StringComparison.Ordinal)),
        ];
    }
}
