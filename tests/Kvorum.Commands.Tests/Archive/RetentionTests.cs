using Kvorum.Server.Backup.Archive;
using Microsoft.Extensions.Logging.Abstractions;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Archive;

/// <summary>Steps the full backups by hand, on day 100 of a clock, with the default retention of seven days.</summary>
public sealed class RetentionTests : IAsyncDisposable
{
    private const long Day = 86_400_000;

    private readonly ArchivedNode _node = new();
    private readonly Clock _clock = new();
    private readonly Timeline _timeline;

    public RetentionTests() => _timeline = Timeline.Create(_node, 7, Day);

    private IEnumerable<long> FullDays => _timeline.Fulls(Cancel).Select(full => full.Time / Day);

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_full_archive_prunes_its_timeline_and_keeps_the_others()
    {
        var (_, backups) = await StartAsync(80, 90);
        var other = Timeline.Create(_node, 8, Day);
        other.Store.Put(new ArchiveFile(other.FullFolder, ArchiveFileKind.Full, 1, 1, 1, 1).Name, Stream.Null, Cancel);
        other.Store.Put(BackupRequest.FileName, Stream.Null, Cancel);
        _node.BeforePut = () => throw new IOException("No space left on device");

        Assert.Throws<IOException>(() => backups.Step(Cancel));

        Assert.Equal([90], FullDays);
        Assert.Single(other.Fulls(Cancel));
    }

    [Fact]
    public async Task Files_from_the_future_do_not_stop_pruning()
    {
        var (_, backups) = await StartAsync(80, 500, 90, 99);

        backups.Step(Cancel);

        Assert.Equal([90, 99], FullDays);
        Assert.Equal([90, 99], _timeline.LogFrom(0, Cancel).Select(file => file.Time / Day));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_clock_that_is_ahead_of_the_newest_file_expires_nothing_early(bool isWrongAtStart)
    {
        _clock.Jump = isWrongAtStart ? 30 * Day : 0;
        var (target, backups) = await StartAsync(95, 97, 99);
        target.RetentionClock.ContinueFrom(100 * Day);
        _clock.Jump = 30 * Day;

        backups.Step(Cancel);
        Assert.Equal([95, 97, 99], FullDays);

        _clock.Elapsed += 5 * Day;
        backups.Step(Cancel);
        Assert.Equal([97, 99], FullDays);
    }

    [Fact]
    public async Task A_jump_that_was_corrected_does_not_stop_pruning_and_its_record_expires()
    {
        var (_, backups) = await StartAsync(70, 80, 90, 99);
        _timeline.Mark(new ClockJump(1_001, 75 * Day, 30_000 * Day).Name, Cancel);

        backups.Step(Cancel);

        Assert.Equal([90, 99], FullDays);
        Assert.Empty(ClockJump.All(_timeline, Cancel));
    }

    [Fact]
    public async Task Slow_pruning_continues_at_the_next_step()
    {
        var (_, backups) = await StartAsync(70, 80, 90);
        _node.BeforeDelete = () => _clock.Elapsed += 6_000;

        backups.Step(Cancel);
        Assert.Equal([80, 90], FullDays);
        backups.Step(Cancel);
        Assert.Equal([90], FullDays);
    }

    [Fact]
    public async Task A_failure_to_prune_is_shown_until_pruning_succeeds()
    {
        var (target, backups) = await StartAsync(80, 90);
        _node.BeforeDelete = () => throw new IOException("Access denied");

        backups.Step(Cancel);
        backups.Step(Cancel);
        target.Progress.OnAttempt(isFullBackup: true, failure: null);
        Assert.Equal("Access denied", target.Progress.Status().Problem);

        _node.BeforeDelete = null;
        _clock.Elapsed += 600_000;
        backups.Step(Cancel);
        Assert.Null(target.Progress.Status().Problem);
        Assert.Equal([90], FullDays);
    }

    /// <summary>Writes a log file and a full backup for each day, beyond the node's log so that none is due.</summary>
    private async Task<(ArchiveTarget, FullBackups)> StartAsync(params long[] days)
    {
        var index = 1_000UL;
        foreach (var day in days)
        {
            var log = new ArchiveFile(_timeline.GroupFolder(0), ArchiveFileKind.Log, index, ++index, 1, day * Day);
            var full = log with { Folder = _timeline.FullFolder, Kind = ArchiveFileKind.Full, After = index };
            _timeline.Store.Put(log.Name, Stream.Null, Cancel);
            _timeline.Store.Put(full.Name, Stream.Null, Cancel);
        }

        await _node.StartAsync(_node.Options().With(new ArchivingOptions()), waits: false);
        await _node.Client.PutAsync("key", "value", cancellationToken: Cancel);
        var target = new ArchiveTarget(
            _node.Options(), ArchiveSettings.Of(_node.Options())!, _node, // These options name an archive.
            () => (Node.KvorumNode)_node.Server.Context.Gate.RunningNode, _clock, NullLogger.Instance);
        target.Progress.OnRole(isLeader: true);
        target.Progress.Reset(_timeline);
        return (target, new FullBackups(target));
    }

    private sealed class Clock : TimeProvider
    {
        public long Elapsed { get; set; }

        public long Jump { get; set; }

        public override long TimestampFrequency => 1_000;

        public override long GetTimestamp() => Elapsed;

        public override DateTimeOffset GetUtcNow() =>
            DateTimeOffset.FromUnixTimeMilliseconds((100 * Day) + Elapsed + Jump);
    }
}
