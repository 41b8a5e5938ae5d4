using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;

namespace Kvorum.SystemTests.Archive;

/// <summary>Reads, in this process, an archive that real nodes write.</summary>
internal static class Archives
{
    /// <summary>Waits until the newest timeline can restore a revision.</summary>
    public static Task ReachesAsync(this ArchiveSource archive, long revision) => Wait.UntilAsync(
        $"revision {revision} in the archive", 2 * Wait.Usual,
        () => Timeline.All(archive.Store, default) is [.., var newest]
            && newest.Survey(default) is { IsComplete: true } survey && survey.Periods[^1].End.Revision >= revision);

    public static T At<T>(this ArchiveSource archive, PointInTime moment, Func<LogReplay, T> read)
    {
        using var engine = MemoryEngine.Create();
        var replay = new ArchiveReplay(archive, engine, default);
        replay.Restore(archive.Locate(moment, ArchiveSource.Find, default), moment);
        return read(replay.State);
    }

    /// <summary>What 'backup verify' checks.</summary>
    public static void Verify(this ArchiveSource archive)
    {
        using var engine = MemoryEngine.Create();
        var (surveys, replay) = (archive.Survey(default), new ArchiveReplay(archive, engine, default));
        Assert.Empty(surveys.SelectMany(ArchiveSource.ProblemsOf));
        Assert.Empty(surveys.SelectMany(replay.Verify));
    }
}
