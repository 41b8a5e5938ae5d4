using Kvorum.Kv;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>The directory of a node's RocksDB engine.</summary>
internal static class RocksDirectory
{
    /// <summary>
    /// Opens the engine as <see cref="RocksEngine.Open"/> does, with the same exceptions. The returned engine can also
    /// send its files to another member, and replace them with the leader's.
    /// </summary>
    /// <remarks>
    /// It first deletes the files of an interrupted transfer, so the node's data directory must be locked, as it is in
    /// <see cref="StorageEngine.Open"/>.
    /// </remarks>
    public static IEngine Open(string path, RocksOptions options, EngineIdentity identity)
    {
        return new ReplaceableEngine(new FileDisk(), path, options, identity);
    }

    /// <summary>
    /// Lists the paths of the database files of an engine that is not open, without modifying anything. This also works
    /// if a crash occurred while the files were being replaced by another set.
    /// </summary>
    public static IReadOnlyList<string> FilesOf(string path) => [.. new FileSwitch(new ReadOnlyDisk(), path).Files()];

    /// <summary>Creates the directory, or finishes an interrupted replacement of its files.</summary>
    /// <exception cref="EngineCorruptException">An earlier run found damage.</exception>
    internal static void Prepare(string path)
    {
        // Make the directory accessible only to its owner, because RocksDB creates world-readable files, and the volume
        // may be world-readable too.
        const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        _ = OperatingSystem.IsWindows() ? Directory.CreateDirectory(path) : Directory.CreateDirectory(path, OwnerOnly);
        FileDisk.SyncName(path);
        new FileSwitch(new FileDisk(), path).Finish();
        CorruptionMarker.ThrowIfPresent(path);
    }
}
