using Kvorum.Server.Backup.Archive;

namespace Kvorum.Server.Backup.Replay;

/// <summary>Prefetches the next archive files while one is replayed, to hide the latency of each request.</summary>
internal static class ReadAhead
{
    /// <summary>
    /// The maximum number of prefetched files. At 50 ms per request, this allows 640 files per second.
    /// </summary>
    internal const int FilesMax = 32;

    /// <summary>The maximum total size of the files that are prefetched but not yet replayed.</summary>
    internal const int BytesMax = 32 << 20;

    /// <summary>The largest file that is prefetched. Larger ones are streamed on demand.</summary>
    private const int FileBytesMax = BytesMax / 4;

    /// <summary>
    /// Yields each file with a function that opens it. A failed prefetch throws only when its file is opened.
    /// </summary>
    public static IEnumerable<(ArchiveFile File, Func<Stream> Open)> Of(
        IArchiveStore store, IEnumerable<ArchiveFile> files, CancellationToken cancel)
    {
        var queue = new Queue<(ArchiveFile File, Func<Stream>)>();
        var queuedBytes = 0L;
        foreach (var file in files)
        {
            while (queue.Count == FilesMax || queuedBytes + FetchedBytes(file) > BytesMax)
            {
                queuedBytes -= FetchedBytes(queue.Peek().File);
                yield return queue.Dequeue();
            }

            queuedBytes += FetchedBytes(file);
            var fetched = FetchedBytes(file) > 0
                ? Task.Factory.StartNew(
                    () => Fetch(file), cancel, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                : null;
            queue.Enqueue((file, () => fetched?.GetAwaiter().GetResult() ?? store.Open(file.Name, cancel)));
        }

        foreach (var rest in queue)
        {
            yield return rest;
        }

        Stream Fetch(ArchiveFile file)
        {
            using var source = store.Open(file.Name, cancel);
            var bytes = new byte[file.Bytes + 1];
            return new MemoryStream(bytes, 0, source.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false));
        }
    }

    private static long FetchedBytes(ArchiveFile file) =>
        file is { Bytes: <= FileBytesMax, IsHeartbeat: false } ? file.Bytes : 0;
}
