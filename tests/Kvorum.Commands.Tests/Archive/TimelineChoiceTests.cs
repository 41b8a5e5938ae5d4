using Kvorum.Commands.Archive;
using Kvorum.Commands.Undo;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using static Kvorum.Commands.Tests.Archive.ArchivedNode;

namespace Kvorum.Commands.Tests.Archive;

/// <summary>The choice depends on names alone, so these files are empty.</summary>
public sealed class TimelineChoiceTests : IDisposable
{
    private const long Bumped = 1_000_000_400;

    private readonly TemporaryDirectory _folder = new();
    private readonly ArchiveSource _archive;
    private readonly string _production;

    public TimelineChoiceTests()
    {
        _archive = ArchiveSource.Open(_folder.Path, keyPath: null, timeline: null);
        _production = Add(cluster: 1, from: 100, to: 200, index: 10, revision: 5, writes: 500);
    }

    public void Dispose()
    {
        _archive.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData(1, 300, 3, 1, 0, "empty disk")] // A supervisor restarted the node.
    [InlineData(1, 300, 43, 40, 9_000, "empty disk")] // Its clients wrote at once, and more than was lost.
    [InlineData(2, 300, 200, 150, 10, "empty disk")] // Another cluster took over the archive.
    [InlineData(2, 150, 3, Bumped, 10, "at the same time")] // A staging copy outlived its source.
    [InlineData(1, 150, 600, 590, 10, "at the same time")] // So did a copy of its disk.
    public void A_time_that_could_mean_another_cluster_is_refused_with_the_choices(
        ulong cluster, long from, ulong index, long revision, long writes, string reason)
    {
        var other = Add(cluster, from, to: 400, index, revision, writes);

        Assert.All([new PointInTime(), new PointInTime(Time: 350)], moment => Assert.Matches(
            $"{reason}.*--timeline:\n  {_production}  revisions 5-505, from .*\n  {other}  revisions {revision}-",
            Assert.Throws<ArchiveException>(() => Find(moment)).Message));
        Assert.Equal(_production, Find(new PointInTime(Time: 120)));
        Assert.Equal(_production, Find(new PointInTime(30)));
    }

    [Theory]
    [InlineData(2, 3, Bumped)] // A restore.
    [InlineData(2, 3, 400)] // One with --bump-revision 0.
    [InlineData(2, 512, 505)] // A forced cluster.
    [InlineData(1, 511, 505)] // A new key.
    public void A_successor_is_chosen_without_asking(ulong cluster, ulong index, long revision)
    {
        var next = Add(cluster, from: 300, to: 400, index, revision, writes: 10);

        Assert.Equal((next, next), (Find(new PointInTime()), Find(new PointInTime(Time: 350))));
    }

    [Fact]
    public void An_empty_restart_matters_no_more_once_the_data_is_restored()
    {
        Add(cluster: 1, from: 210, to: 220, index: 3, revision: 1, writes: 0);
        Add(cluster: 1, from: 230, to: 240, index: 3, revision: 1, writes: 0);
        Assert.Throws<ArchiveException>(() => Find(new PointInTime()));

        var restored = Add(cluster: 2, from: 300, to: 400, index: 3, Bumped, writes: 10);
        Assert.Equal((restored, Bumped + 10), (Find(new PointInTime()), _archive.HighestRevision(Cancel)));
    }

    [Fact]
    public void The_restore_of_one_of_two_clusters_does_not_stand_for_the_other()
    {
        Add(cluster: 2, from: 110, to: 201, index: 900, revision: 800, writes: 10);
        Add(cluster: 3, from: 300, to: 400, index: 3, Bumped, writes: 10);

        Assert.Contains("at the same time", Assert.Throws<ArchiveException>(() => Find(new PointInTime())).Message);
    }

    [Fact]
    public void An_undo_does_not_take_a_revision_from_before_an_empty_restart()
    {
        Add(cluster: 1, from: 300, to: 400, index: 103, revision: 100, writes: 10);
        using var scratch = ReplayEngine.Temporary(isOnDisk: false);

        var refusal = Assert.Throws<ArchiveException>(
            () => PastKeys.InArchive(_archive, scratch, $"{1:x16}", Kvorum.Client.KeyRange.All, new(50), Cancel));

        Assert.EndsWith($"name it with --timeline: {_production}.", refusal.Message);
    }

    private string Find(PointInTime moment) => _archive.Locate(moment, ArchiveSource.Find, Cancel).Timeline.Name;

    private string Add(ulong cluster, long from, long to, ulong index, long revision, long writes)
    {
        var timeline = Timeline.Create(_archive.Store, cluster, from);
        ArchiveFile[] files =
        [
            new(timeline.FullFolder, ArchiveFileKind.Full, index, index, revision, from),
            new(timeline.GroupFolder(index), ArchiveFileKind.Log, index, index + (ulong)writes, revision + writes, to),
        ];
        Array.ForEach(files, file => _archive.Store.Put(file.Name, Stream.Null, Cancel));
        return timeline.Name;
    }
}
