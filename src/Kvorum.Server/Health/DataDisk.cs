using Kvorum.Storage;

namespace Kvorum.Server.Health;

/// <summary>The file system that holds the node's data.</summary>
internal static class DataDisk
{
    /// <summary>Returns the free bytes available to this process; null if unknown.</summary>
    public static long? FreeBytes(string path)
    {
        try
        {
            return DiskSpace.Of(path).FreeBytes;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null;
        }
    }
}
