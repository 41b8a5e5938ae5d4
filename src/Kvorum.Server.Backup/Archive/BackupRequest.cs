using System.Globalization;
using System.Text;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// The file in an archive's root that asks a cluster for a full backup (docs/internals/formats.md, "Archive"). After
/// the backup, the leader deletes the file. If it lacks permission to delete, it instead writes a receipt file into its
/// cluster's folder (timeline).
/// </summary>
/// <param name="Text">
/// The name of the target cluster's folder, and a random id. Release 0.3 writes an empty file, which any cluster may
/// handle.
/// </param>
internal sealed record BackupRequest(string Text)
{
    public const string FileName = "full-backup.request";

    private const int BytesMax = 256;

    /// <summary>
    /// A cluster's folder in the archive (its timeline) is considered inactive if it has had no new file for this long.
    /// A running cluster adds a file every five seconds.
    /// </summary>
    private const long SilenceMillisecondsMax = 30_000;

    public string TimelineName => Text.Split(' ')[0].Trim();

    public string Receipt => string.Create(CultureInfo.InvariantCulture, $"done_{ArchiveFormat.HashOf(Text):x16}");

    /// <returns>Null if there is no request.</returns>
    public static BackupRequest? Read(IArchiveStore store, CancellationToken cancel)
    {
        try
        {
            using var file = store.Exists(FileName, cancel) ? store.Open(FileName, cancel) : null;
            var bytes = new byte[BytesMax];
            var count = file?.ReadAtLeast(bytes, BytesMax, throwOnEndOfStream: false);
            return count is null ? null : new BackupRequest(Encoding.UTF8.GetString(bytes, 0, count.Value));
        }
        catch (FileNotFoundException)
        {
            return null;
        }
    }

    /// <summary>
    /// Requests a full backup from the cluster that wrote to the archive most recently, and waits for that backup.
    /// </summary>
    /// <param name="timelines">The clusters' folders in the archive to choose from; at least one.</param>
    /// <param name="wait">Pauses between two polls, or throws to give up.</param>
    /// <exception cref="ArchiveException">
    /// Several clusters write the archive, or the chosen cluster took no backup.
    /// </exception>
    public static ArchiveFile Send(IReadOnlyList<Timeline> timelines, Action wait, CancellationToken cancel)
    {
        var asked = Choose(timelines, cancel);
        var store = asked.Store;
        var known = Timeline.All(asked.Store, cancel);
        var before = asked.Fulls(cancel);
        using var content = new MemoryStream(Encoding.UTF8.GetBytes($"{asked.Name} {Guid.NewGuid():N}\n"));
        store.Put(FileName, content, cancel);

        // Wait until the leader has deleted the request file or written a receipt file for it. Read the request file
        // again on each poll, because a later request may overwrite this one.
        while (Read(store, CancellationToken.None) is { } request
            && !store.Exists($"{asked.Name}/{request.Receipt}", CancellationToken.None))
        {
            wait();
        }

        // Also search the timelines (cluster folders) that were created while waiting. If another cluster has replaced
        // the chosen one, that new cluster handles the request.
        return Timeline.All(store, cancel).Except(known).Append(asked)
            .SelectMany(timeline => timeline.Fulls(cancel)).Except(before).MaxBy(file => file.Time)
            ?? throw new ArchiveException($"The request was removed without a full backup in {asked.Name}.");
    }

    private static Timeline Choose(IReadOnlyList<Timeline> timelines, CancellationToken cancel)
    {
        var ends = timelines.Select(timeline => (Timeline: timeline, Time: timeline.LastTime(cancel))).ToList();
        var newest = ends.MaxBy(end => end.Time);
        string[] live =
        [
            .. ends.Where(end => end == newest
                    || end.Time > Math.Max(newest.Timeline.Created, newest.Time - SilenceMillisecondsMax))
                .Select(end => end.Timeline.Name),
        ];
        return live.Length == 1
            ? newest.Timeline
            : throw new ArchiveException(
                $"Several clusters write this archive; choose one with --timeline: {string.Join(", ", live)}.");
    }
}
