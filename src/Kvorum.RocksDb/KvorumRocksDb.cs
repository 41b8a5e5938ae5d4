using Kvorum.Server;
using Kvorum.Server.Settings;

namespace Kvorum.RocksDb;

/// <summary>Selects the RocksDB engine for an embedded node.</summary>
public static class KvorumRocksDb
{
    /// <summary>
    /// Keeps the node's data in RocksDB, so that it can be larger than memory. The node has no quota unless
    /// <see cref="KvorumOptions.EngineBytesMax"/> is set. Its data directory then always needs this engine.
    /// </summary>
    /// <param name="rocks">The engine's memory and file limits; null for the defaults.</param>
    /// <returns>The same options.</returns>
    /// <exception cref="ArgumentOutOfRangeException">A limit is out of range; the message names it.</exception>
    public static KvorumOptions UseRocksDb(this KvorumOptions options, RocksOptions? rocks = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        rocks ??= new RocksOptions();
        rocks.Validate();
        return options.UseEngine(new StorageEngine("rocksdb", owner => RocksDirectory.Open(
            Path.Combine(owner.DataPath, "engine"),
            rocks with
            {
                ReclaimAboveBytes = Math.Min(rocks.ReclaimAboveBytes, options.EngineBytesMax ?? long.MaxValue),
            },
            new EngineIdentity(owner.ClusterId, owner.Node))));
    }
}
