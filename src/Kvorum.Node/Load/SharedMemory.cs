using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Divides <see cref="MemoryShares.SharedBytes"/>. Stored data comes first, then clients, and then the history that no
/// retention asks for. Replica's thread, unless stated otherwise.
/// </summary>
internal sealed class SharedMemory(NodeOptions options, KvMachine machine)
{
    /// <summary>Dropping less history than this saves too little disk or memory.</summary>
    public const long HistoryBytesMin = 4 << 20;

    /// <summary>What an engine of any size may hold in chunks that are open or spare.</summary>
    private const int WasteBytesMin = 4 << 20;

    /// <summary>What deleting a key of ordinary length adds to the state.</summary>
    private const int TombstoneBytes = 128;

    private readonly MemoryShares _shares = options.Memory;

    /// <summary>What clients hold or are about to take; 0 if they take nothing from here. Any thread.</summary>
    public long ClaimedBytes { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The size of the data that history is not trimmed below.</summary>
    public long KeptBytes => machine.BytesUsed - machine.Engine.HistoryBytes
        + Math.Min(HistoryBytesMin, _shares.BytesMax / 16);

    /// <summary>The most that a packed engine holds for so much data.</summary>
    public static long WithWaste(long dataBytes) => (dataBytes / 8 * 9) + WasteBytesMin;

    public static long WithoutWaste(long engineBytes) => (engineBytes - WasteBytesMin) / 9 * 8;

    /// <summary>What clients can hold now, and what they can hold once history has given way.</summary>
    public (long Free, long Spare) ForClients(RaftNode raft)
    {
        var (engine, bytes) = (machine.Engine, BytesOf(raft));
        if (engine.KeepsRecords || raft.IsReceivingSnapshot)
        {
            var left = bytes - (engine.KeepsRecords ? 0 : Math.Max(engine.BytesUsed, _shares.DefaultStateBytes));
            return (left, left);
        }

        // The trimmer works within a margin above the kept bytes, which is less than an eighth.
        var dataBytes = raft.Leader is not null && options.TrimsHistory(machine) && !machine.IsCorrupt
            ? (KeptBytes / 8 * 9) - machine.LeaseBytes
            : engine.DataBytes;
        var packedBytes = Math.Min(engine.BytesUsed, WithWaste(dataBytes));
        return (bytes - WithTombstones(engine.BytesUsed), bytes - WithTombstones(packedBytes));
    }

    /// <summary>What an engine in memory can hold beside the clients.</summary>
    public long ForEngine(RaftNode raft)
    {
        if (ClaimedBytes is not (> 0 and var claimed) || machine.Engine.KeepsRecords)
        {
            return long.MaxValue;
        }

        var bytes = BytesOf(raft) - claimed;
        return bytes >= _shares.DefaultStateBytes ? bytes : bytes - (machine.Engine.KeyCount * TombstoneBytes);
    }

    private long BytesOf(RaftNode raft) =>
        _shares.SharedBytes(peers: raft.Membership.Members.Count - 1) - machine.LeaseBytes - machine.SessionBytes;

    /// <summary>One delete can add a tombstone for every key, and a replica cannot refuse a committed entry.</summary>
    private long WithTombstones(long engineBytes) => Math.Max(
        engineBytes, Math.Min(engineBytes + (machine.Engine.KeyCount * TombstoneBytes), _shares.DefaultStateBytes));
}
