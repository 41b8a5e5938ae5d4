using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>
/// Fits the log's segments to a small volume. The log frees only whole segments, and never its newest, so a volume that
/// cannot hold several of them would stay full.
/// </summary>
internal static class SegmentSize
{
    private const int SegmentsPerVolumeMin = 8;
    private const long BytesMin = 1 << 20;

    /// <summary>Returns the options with a segment size that the log's volume can hold often enough.</summary>
    public static ServerOptions Fit(ServerOptions options)
    {
        try
        {
            var path = Path.GetFullPath(Path.Combine(options.WalPath ?? options.DataPath, "wal"));
            while (!Directory.Exists(path) && Path.GetDirectoryName(path) is { } parent)
            {
                path = parent;
            }

            return options.WithNode(
                node => node with { WalSegmentBytes = Of(node.WalSegmentBytes, DiskSpace.Of(path).TotalBytes) });
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return options;
        }
    }

    /// <param name="volumeBytes">0 if the file system reports no size.</param>
    public static long Of(long configuredBytes, long volumeBytes) => volumeBytes <= 0
        ? configuredBytes
        : Math.Min(configuredBytes, Math.Max(BytesMin, 1L << (int)long.Log2(volumeBytes / SegmentsPerVolumeMin)));
}
