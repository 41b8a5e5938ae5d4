using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;

namespace Kvorum.Commands.Tests.Archive;

/// <summary>Finding a moment needs only names. These are 200 folders of log, and ten full backups.</summary>
public sealed class ListingTests : IArchiveStore
{
    private const int Files = 600;

    private readonly List<ArchiveFile> _files = [];
    private readonly ArchiveSource _archive;
    private int _listings;

    public ListingTests()
    {
        _archive = new ArchiveSource("names", this, key: null);
        var timeline = Timeline.Create(this, clusterId: 1, now: 0);
        for (var i = 0U; i < Files; i++)
        {
            _files.Add(new(timeline.GroupFolder(i / 3 * 30), ArchiveFileKind.Log, 10 * i, (10 * i) + 10, i + 2, i + 1));
            if (i % 60 == 0)
            {
                _files.Add(new(timeline.FullFolder, ArchiveFileKind.Full, 10 * i, 10 * i, i + 1, i));
            }
        }
    }

    [Theory]
    [InlineData(null, null)]
    [InlineData(100L, null)]
    [InlineData(null, 300L)]
    public void A_moment_is_found_without_listing_the_whole_retention(long? revision, long? time)
    {
        _archive.Locate(new PointInTime(revision, time), ArchiveSource.Find, ArchivedNode.Cancel);

        Assert.InRange(_listings, 1, 35);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void With_files_missing_every_moment_gets_the_outcome_of_a_whole_survey(int seed)
    {
        var random = new Random(seed);
        _files.RemoveAll(file => random.Next(file.Kind is ArchiveFileKind.Full ? 5 : 80) == 0);
        var surveys = _archive.Survey(ArchivedNode.Cancel);
        var moments = Enumerable.Range(0, 25).Select(_ => random.Next(Files + 10))
            .SelectMany(at => new PointInTime[] { new(Revision: at), new(Time: at) }).Append(new PointInTime());

        Assert.All(moments, moment => Assert.Equal(
            Record.Exception(() => ArchiveSource.Find(surveys, moment))?.Message,
            Record.Exception(() => _archive.Locate(moment, ArchiveSource.Find, ArchivedNode.Cancel))?.Message));
    }

    public void Dispose() => _files.Clear();

    IReadOnlyList<string> IArchiveStore.ListFolders(string folder, CancellationToken cancel)
    {
        _listings++;
        var depth = folder.Length == 0 ? 0 : 2;
        var folders = _files.Where(file => file.Kind is ArchiveFileKind.Log).Select(file => file.Folder);
        return [.. folders.Distinct().Select(name => name.Split('/')[depth]).Distinct()];
    }

    IReadOnlyList<(string Name, long Bytes)> IArchiveStore.ListFiles(string folder, CancellationToken cancel)
    {
        _listings++;
        return [.. _files.Where(file => file.Folder == folder).Select(file => (Path.GetFileName(file.Name), 1L))];
    }

    bool IArchiveStore.Exists(string name, CancellationToken cancel) => throw new NotSupportedException();

    Stream IArchiveStore.Open(string name, CancellationToken cancel) => throw new NotSupportedException();

    void IArchiveStore.Put(string name, Stream content, CancellationToken cancel) => throw new NotSupportedException();

    void IArchiveStore.Delete(string name, CancellationToken cancel) => throw new NotSupportedException();

    void IArchiveStore.RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel) =>
        throw new NotSupportedException();
}
