namespace Kvorum.Server;

/// <summary>
/// The storage for an archive's files. Names use '/' as the separator. Methods block and are thread-safe.
/// </summary>
/// <remarks>Every failure is an <see cref="IOException"/> whose message names the cause and holds no secret.</remarks>
internal interface IArchiveStore : IDisposable
{
    /// <summary>The names of the folders in a folder, in ordinal order; none if it does not exist.</summary>
    IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel);

    /// <summary>The files in a folder, in ordinal order; none if it does not exist.</summary>
    IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel);

    bool Exists(string name, CancellationToken cancel);

    /// <exception cref="FileNotFoundException">There is no such file.</exception>
    Stream Open(string name, CancellationToken cancel);

    /// <summary>Stores a file atomically and durably.</summary>
    /// <param name="content">A seekable stream, which is left open.</param>
    void Put(string name, Stream content, CancellationToken cancel);

    /// <summary>Deletes a file. A missing file is not an error.</summary>
    /// <exception cref="DeleteRefusedException">The permission is missing.</exception>
    void Delete(string name, CancellationToken cancel);

    /// <summary>Removes the leftovers of interrupted writes that are older than the given time.</summary>
    /// <exception cref="DeleteRefusedException">The permission is missing.</exception>
    void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel);
}

/// <summary>
/// Thrown if permission to delete an archive file is denied. Operators may deliberately withhold that permission, so
/// that the cluster cannot destroy its own archive.
/// </summary>
internal sealed class DeleteRefusedException(string message) : IOException(message);

/// <summary>The validated settings of the archive.</summary>
/// <param name="Location">A full path, or an s3:// URL.</param>
internal sealed record ArchiveSettings(string Location, ArchiveKey? Key, TimeSpan Retention, TimeSpan FullInterval)
{
    /// <summary>
    /// How long compacted Raft log entries stay on disk, so that the current or the next leader can still archive them.
    /// </summary>
    public static readonly TimeSpan LogCutDelay = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The maximum time between two files that a running cluster writes to its archive. Followers and other clusters
    /// rely on this limit to detect whether the archive is still being written.
    /// </summary>
    public static readonly TimeSpan IntervalMax = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan DefaultInterval = TimeSpan.FromMilliseconds(400);

    /// <summary>
    /// How long to wait between writing two log files to the archive, while the cluster is receiving writes.
    /// </summary>
    public TimeSpan Interval { get; init; } = DefaultInterval;

    /// <returns>Null for a node without an archive.</returns>
    /// <exception cref="ArgumentException">A setting is wrong.</exception>
    public static ArchiveSettings? Of(ServerOptions options)
    {
        if (options.Archive is null)
        {
            OptionCheck.Require(
                options is { ArchiveKeyPath: null, ArchiveRetention: null, ArchiveFullInterval: null }
                    and { ArchiveInterval: null },
                "archive", "a directory or a bucket, because another archive setting is given", "none");
            return null;
        }

        var location = Resolve(options.Archive);
        if (IsBucket(location))
        {
            OptionCheck.Require(
                options.OpenBucket is not null, "archive", "a directory (only 'kvorum serve' supports S3)", location);
            BucketUrl.Parse(location).RefuseMistakes();
        }
        else
        {
            var relative = Path.GetRelativePath(options.RootPath, location);
            OptionCheck.Require(
                Path.IsPathRooted(relative) || relative.Split(Path.DirectorySeparatorChar)[0] == "..", "archive",
                "a directory outside of --data-dir, which a recovery replaces", location);
        }

        var interval = options.ArchiveInterval ?? DefaultInterval;
        OptionCheck.Require(
            interval.TotalMilliseconds >= 100 && interval <= IntervalMax, "archive-interval",
            "100 ms to 5 s, because followers expect a new file every 5 s", $"{interval.TotalSeconds} s");
        return new ArchiveSettings(
            location, options.ArchiveKeyPath is { } path ? ArchiveKey.Read(path) : null,
            InRange("archive-retention", options.ArchiveRetention ?? TimeSpan.FromDays(7)),
            InRange("archive-full-interval", options.ArchiveFullInterval ?? TimeSpan.FromDays(1)))
        { Interval = interval };
    }

    public static bool IsBucket(string location) =>
        UserInputText.Clean(location).StartsWith("s3://", StringComparison.OrdinalIgnoreCase);

    /// <summary>Normalizes a location to a full path or a canonical bucket URL.</summary>
    /// <exception cref="ArgumentException">The text is neither a path nor a bucket's URL.</exception>
    public static string Resolve(string text, string root = "")
    {
        if (IsBucket(text))
        {
            return BucketUrl.Parse(text).ToString();
        }

        OptionCheck.Require(
            !text.Contains("://", StringComparison.Ordinal), "archive",
            "a directory or s3://BUCKET/PREFIX?endpoint=URL", "a URL of another kind");
        return BackupSettings.ResolveDirectory("archive", text, root);
    }

    private static TimeSpan InRange(string option, TimeSpan value)
    {
        OptionCheck.Require(
            value is { TotalSeconds: >= 1, TotalDays: <= 3_660 }, option, "1 second to 10 years",
            $"{value.TotalSeconds} s");
        return value;
    }
}
