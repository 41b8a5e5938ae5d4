using Kvorum.RocksDb;
using Kvorum.Server;

namespace Kvorum.Commands.Serve;

/// <summary>Where a node keeps its rows.</summary>
internal enum EngineKind
{
    Memory,
    RocksDb,
}

/// <summary>Which engine a data directory has, and the one to open there.</summary>
internal static class EngineChoice
{
    public const string RocksDbName = "rocksdb";

    /// <summary>The engine on disk, inside of a node's data directory.</summary>
    public const string DirectoryName = "engine";

    public static string PathIn(string dataPath) => Path.Combine(dataPath, DirectoryName);

    public static string NameOf(EngineKind engine) => engine is EngineKind.RocksDb ? RocksDbName : StorageEngine.Memory;

    /// <exception cref="UsageException">RocksDB is asked for and not there; the message names the package.</exception>
    public static void DemandInstalled(EngineKind? engine)
    {
        if (engine is EngineKind.RocksDb && RocksLibrary.Missing is { } reason)
        {
            throw new UsageException($"--engine: 'rocksdb' is not available. {reason}");
        }
    }

    /// <summary>As the directory has it, when nothing else is asked for.</summary>
    /// <exception cref="UsageException">
    /// The directory keeps its rows otherwise, or RocksDB is not installed: the message says what to do.
    /// </exception>
    public static StorageEngine? Of(EngineKind? asked, string dataPath, RocksOptions options)
    {
        var path = PathIn(dataPath);
        var isOnDisk = Directory.Exists(path);
        if (asked is EngineKind.Memory && isOnDisk)
        {
            throw new UsageException(
                $"--engine: expected 'rocksdb' (the engine of the node in '{dataPath}'), found 'memory'. Omit "
                + "--engine, or move the directory away and use --join, so that the node recovers from its peers.");
        }

        if (asked is not EngineKind.RocksDb && !isOnDisk)
        {
            return null;
        }

        DemandInstalled(EngineKind.RocksDb);
        return new StorageEngine(
            RocksDbName, owner => RocksDirectory.Open(path, options, new EngineIdentity(owner.ClusterId, owner.Node)));
    }
}
