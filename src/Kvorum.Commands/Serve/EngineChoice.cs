using Kvorum.RocksDb;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>The storage engines that a node can use.</summary>
internal enum EngineKind
{
    Memory,
    RocksDb,
}

/// <summary>Detects a data directory's storage engine, and selects the one to open.</summary>
internal static class EngineChoice
{
    public const string RocksDbName = "rocksdb";

    /// <summary>The name of RocksDB's subdirectory in a node's data directory.</summary>
    public const string DirectoryName = "engine";

    public static string PathIn(string dataPath) => Path.Combine(dataPath, DirectoryName);

    public static string NameOf(EngineKind engine) => engine is EngineKind.RocksDb ? RocksDbName : StorageEngine.Memory;

    /// <exception cref="UsageException">
    /// RocksDB is requested but not installed; the message names the package.
    /// </exception>
    public static void EnsureInstalled(EngineKind? engine)
    {
        if (engine is EngineKind.RocksDb && RocksLibrary.Missing is { } reason)
        {
            throw new UsageException($"--engine: 'rocksdb' is not available. {reason}");
        }
    }

    /// <summary>
    /// Selects the requested engine, or else the one that the directory uses. Null means the memory engine.
    /// </summary>
    /// <exception cref="UsageException">
    /// The memory engine is requested for a RocksDB directory, or RocksDB is not installed.
    /// </exception>
    public static StorageEngine? Of(EngineKind? asked, string dataPath, RocksOptions options)
    {
        var path = PathIn(dataPath);
        var isOnDisk = Directory.Exists(path);
        if (asked is EngineKind.Memory && isOnDisk)
        {
            throw new UsageException(
                $"--engine: expected 'rocksdb' (the engine of the node in '{dataPath}'), found 'memory'. Omit "
                + "--engine, or convert the data with 'kvorum engine convert'.");
        }

        if (asked is not EngineKind.RocksDb && !isOnDisk)
        {
            return null;
        }

        EnsureInstalled(EngineKind.RocksDb);
        return new StorageEngine(
            RocksDbName, owner => RocksDirectory.Open(path, options, new EngineIdentity(owner.ClusterId, owner.Node)));
    }
}
