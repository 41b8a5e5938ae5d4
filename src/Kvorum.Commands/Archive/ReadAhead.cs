using Kvorum.Server;
using Kvorum.Server.Archive;

namespace Kvorum.Commands.Archive;

/// <summary>Fetches the next files while one is replayed, because each costs a round trip.</summary>
internal static class ReadAhead
{
    /// <summary>At 50 ms a request, this many read 640 files a second.</summary>
    internal const int FilesMax = 32;

    /// <summary>Of all files that are fetched and not yet replayed.</summary>
    internal const int BytesMax = 32 << 20;

    /// <summary>A larger file is streamed when its turn comes.</summary>
    private const int FileBytesMax = BytesMax / 4;

    /// <summary>A file's failure shows only when it is opened.</summary>
    public static IEnumerable<(ArchiveFile File, Func<Stream> Open)> Of(
        IArchiveStore store, IEnumerable<ArchiveFile> files, CancellationToken cancel)
    {
        var (queue, queuedBytes) = (new Queue<(ArchiveFile File, Func<Stream>)>(), 0L);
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
