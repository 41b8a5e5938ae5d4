using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Divides <see cref="MemoryShares.SharedBytes"/> among its users, in this order of priority: the stored data, client
/// connections and requests, and old revisions that no retention setting requires to be kept. Use it on the replica's
/// thread, unless a member says otherwise.
/// </summary>
internal sealed class MemoryArbiter(NodeOptions options, KvMachine machine)
{
    /// <summary>
    /// A fixed allowance for the memory chunks that an engine has allocated but not filled. It does not grow with the
    /// amount of data.
    /// </summary>
    private const int WasteBytesMin = 4 << 20;

    /// <summary>The bytes that deleting a key of typical length adds to the state.</summary>
    private const int TombstoneBytes = 128;

    /// <summary>
    /// How much memory client connections and requests use or are about to use, out of the memory that they share with
    /// the store. The server sets this value. Thread-safe.
    /// </summary>
    public long ClaimedBytes { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>
    /// The store size below which history is not compacted to free memory: the size without history, plus a small
    /// allowance for history.
    /// </summary>
    public long KeptBytes => machine.BytesUsed - machine.Engine.HistoryBytes
        + Math.Min(MemoryShares.HistoryBytesMin, options.Memory.BytesMax / 16);

    /// <summary>Returns the most memory that a defragmented engine needs for this much data.</summary>
    public static long WithWaste(long dataBytes) => (dataBytes / 8 * 9) + WasteBytesMin;

    public static long WithoutWaste(long engineBytes) => (engineBytes - WasteBytesMin) / 9 * 8;

    /// <summary>
    /// Returns the memory available to clients: <c>Free</c> is available now, and <c>Spare</c> would be available after
    /// compacting the store's history.
    /// </summary>
    public (long Free, long Spare) ForClients(RaftNode raft)
    {
        var engine = machine.Engine;
        var bytes = BytesOf(raft);
        if (engine.KeepsRecords || raft.IsReceivingSnapshot)
        {
            var left = bytes
                - (engine.KeepsRecords ? 0 : Math.Max(engine.BytesUsed, options.Memory.DefaultStateBytes));
            return (left, left);
        }

        // Estimate how much data would remain after history is compacted to free memory. Add an eighth to KeptBytes,
        // because that compaction starts only when the store is somewhat larger than KeptBytes.
        var dataBytes = raft.Leader is not null && options.TrimsHistory(machine) && !machine.IsCorrupt
            ? (KeptBytes / 8 * 9) - machine.LeaseBytes
            : engine.DataBytes;
        var packedBytes = Math.Min(engine.BytesUsed, WithWaste(dataBytes));
        return (bytes - WithTombstones(engine.BytesUsed), bytes - WithTombstones(packedBytes));
    }

    /// <summary>
    /// Returns the memory available to an in-memory engine after subtracting what client connections and requests need
    /// (<c>ClaimedBytes</c>).
    /// </summary>
    public long ForEngine(RaftNode raft)
    {
        if (ClaimedBytes is not (> 0 and var claimed) || machine.Engine.KeepsRecords)
        {
            return long.MaxValue;
        }

        var bytes = BytesOf(raft) - claimed;
        return bytes >= options.Memory.DefaultStateBytes ? bytes : bytes - (machine.Engine.KeyCount * TombstoneBytes);
    }

    private long BytesOf(RaftNode raft) => options.Memory.SharedBytes(peers: raft.Membership.Members.Count - 1)
        - machine.LeaseBytes - machine.SessionBytes;

    /// <summary>
    /// Adds headroom for tombstones to the engine's size. A single range delete can add a tombstone for every key, and
    /// a replica cannot refuse a committed entry.
    /// </summary>
    private long WithTombstones(long engineBytes) => Math.Max(
        engineBytes,
        Math.Min(engineBytes + (machine.Engine.KeyCount * TombstoneBytes), options.Memory.DefaultStateBytes));
}
