using System.Globalization;
using System.Text;
using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// Records the revision at which a node's last restore started (docs/formats.md), so that a later restore of the same
/// or an older backup can start at a higher revision. The record is stored beside the data directory, because the next
/// restore replaces that directory.
/// </summary>
/// <remarks>
/// A restore first writes the record inside the data directory. The node moves it out only once the restored cluster
/// has a leader. This keeps the records of all nodes equal, even if a restore was repeated on one node or the restored
/// cluster never formed.
/// </remarks>
internal static class RestoreRecord
{
    public const string FileName = "restored-revision";

    /// <summary>
    /// The largest valid revision. It is low enough that adding a restore's revision bump cannot overflow.
    /// </summary>
    private const long RevisionMax = long.MaxValue / 2;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <returns>The revision recorded beside the data directory; 0 if there is no record.</returns>
    /// <exception cref="IOException">The record cannot be read.</exception>
    public static long ReadBeside(ServerOptions options) => Read(PathBeside(options));

    public static void SaveInside(string dataPath, long revision) => Save(Path.Combine(dataPath, FileName), revision);

    public static async Task MoveBesideAsync(ServerContext context, ILogger logger, CancellationToken stop)
    {
        var inside = Path.Combine(context.Options.DataPath, FileName);
        var beside = PathBeside(context.Options);
        if (!File.Exists(inside))
        {
            return;
        }

        while (context.Status.Leader is null && !stop.IsCancellationRequested)
        {
            await Task.Delay(PollInterval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        try
        {
            if (context.Status.Leader is not null)
            {
                Save(beside, Math.Max(Read(inside), Read(beside)));
                File.Delete(inside);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            logger.RestoreNotRecorded(beside, e.Message);
        }
    }

    /// <summary>
    /// Returns the record's path beside the data directory. The file is named after the node rather than the data
    /// directory, because a restore often uses a new data directory next to the old one.
    /// </summary>
    private static string PathBeside(ServerOptions options) => Path.Combine(
        Path.GetDirectoryName(Path.TrimEndingDirectorySeparator(options.DataPath)) ?? options.DataPath,
        $"{FileName}.{Uri.EscapeDataString(options.Name)}");

    private static long Read(string path)
    {
        if (DirectoryNote.Read(Path.GetDirectoryName(path) ?? path, Path.GetFileName(path)) is not { } bytes)
        {
            return 0;
        }

        return long.TryParse(bytes, NumberStyles.Integer, CultureInfo.InvariantCulture, out var revision)
            && revision is >= 0 and <= RevisionMax
                ? revision
                : throw new IOException($"{path}: expected a revision. Delete the file and pass --bump-revision.");
    }

    private static void Save(string path, long revision) => DirectoryNote.SaveInExisting(
        Path.GetDirectoryName(path) ?? path, Path.GetFileName(path),
        Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{revision}\n")));
}
