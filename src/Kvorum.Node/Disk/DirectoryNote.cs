using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>Reads and durably writes small metadata files that a node's host keeps in the data directory.</summary>
internal static class DirectoryNote
{
    /// <summary>The maximum size of a metadata file, in bytes.</summary>
    public const int BytesMax = 1024 * 1024;

    /// <summary>Returns the file's content, or null if it does not exist.</summary>
    /// <exception cref="IOException">It cannot be read, or is larger than <see cref="BytesMax"/>.</exception>
    public static byte[]? Read(string dataPath, string name)
    {
        var disk = new FileDisk();
        var path = Path.Combine(dataPath, name);
        if (!disk.Exists(path))
        {
            return null;
        }

        using var file = disk.Open(path, create: false);
        if (file.Length > BytesMax)
        {
            throw new IOException($"{path}: expected at most {BytesMax} bytes, found {file.Length}.");
        }

        var bytes = new byte[file.Length];
        return file.Read(bytes, 0) == bytes.Length
            ? bytes
            : throw new IOException($"{path}: the file changed while being read.");
    }

    /// <exception cref="IOException">This build does not support the given cluster version.</exception>
    public static void CheckVersion(string dataPath, int version) =>
        DataDirectory.CheckVersion(dataPath, version, Kv.ClusterVersion.Latest);

    /// <summary>Replaces the file atomically and durably, and creates the directory if necessary.</summary>
    /// <exception cref="IOException">It could not be made durable.</exception>
    public static void Save(string dataPath, string name, ReadOnlySpan<byte> bytes)
    {
        new FileDisk().CreateDirectory(dataPath);
        SaveInExisting(dataPath, name, bytes);
    }

    /// <summary>
    /// Replaces the file atomically and durably in an existing directory. Unlike <see cref="Save"/>, it does not change
    /// the directory's permissions, since the directory may be a shared one such as /var/lib.
    /// </summary>
    /// <exception cref="IOException">It could not be made durable.</exception>
    public static void SaveInExisting(string dataPath, string name, ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes.Length, BytesMax);
        var disk = new FileDisk();
        var path = Path.Combine(dataPath, name);
        using (var file = disk.Open($"{path}.tmp", create: true))
        {
            file.SetLength(0);
            file.Write(bytes, 0);
            file.Sync();
        }

        disk.Rename($"{path}.tmp", path);
        disk.SyncDirectory(dataPath);
    }
}
