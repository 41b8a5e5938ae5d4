using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Archive;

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
        var given = ArchivingOptions.Of(options);
        if (given.Location is null)
        {
            OptionCheck.Require(
                given is { KeyPath: null, Retention: null, FullInterval: null, Interval: null },
                "archive", "a directory or a bucket, because another archive setting is given", "none");
            return null;
        }

        var location = Resolve(given.Location);
        if (IsBucket(location))
        {
            OptionCheck.Require(
                given.OpenBucket is not null, "archive", "a directory (only 'kvorum serve' supports S3)", location);
            BucketUrl.Parse(location).RefuseMistakes();
        }
        else
        {
            var relative = Path.GetRelativePath(options.RootPath, location);
            OptionCheck.Require(
                Path.IsPathRooted(relative) || relative.Split(Path.DirectorySeparatorChar)[0] == "..", "archive",
                "a directory outside of --data-dir, which a recovery replaces", location);
        }

        var interval = given.Interval ?? DefaultInterval;
        OptionCheck.Require(
            interval.TotalMilliseconds >= 100 && interval <= IntervalMax, "archive-interval",
            "100 ms to 5 s, because followers expect a new file every 5 s", $"{interval.TotalSeconds} s");
        return new ArchiveSettings(
            location, given.KeyPath is { } path ? ArchiveKey.Read(path) : null,
            InRange("archive-retention", given.Retention ?? TimeSpan.FromDays(7)),
            InRange("archive-full-interval", given.FullInterval ?? TimeSpan.FromDays(1)))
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
