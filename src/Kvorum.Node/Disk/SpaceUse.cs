using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>What a log entry does to the disk space. On a filling disk, the last kind is refused first.</summary>
internal enum SpaceUse
{
    /// <summary>It frees space, or is needed for that: a delete, a compaction, a login, or Raft's own entry.</summary>
    Frees,

    /// <summary>It takes space only in the log, as a lease renewal does.</summary>
    Logs,

    /// <summary>It adds data.</summary>
    Grows,
}

/// <summary>Classifies commands by their <see cref="SpaceUse"/>. A batch counts as its greediest command.</summary>
internal static class SpaceUses
{
    public static SpaceUse Of(Command command) =>
        CommandCost.Of(command, view: null).GrowthBytes > 0 ? SpaceUse.Grows
        : command is DeleteRange or Txn or Compact or LeaseRevoke or TokenChange ? SpaceUse.Frees
        : SpaceUse.Logs;

    public static (SpaceUse Use, long Bytes) Of(ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        var (use, bytes) = (SpaceUse.Frees, 0L);
        foreach (var command in commands)
        {
            use = Greediest(use, command);
            bytes += command.Length;
        }

        return (use, bytes);
    }

    public static (SpaceUse Use, long Bytes) Of(ReadOnlySpan<LogEntry> entries)
    {
        var (use, bytes) = (SpaceUse.Frees, 0L);
        foreach (ref readonly var entry in entries)
        {
            use = entry.Kind is EntryKind.Command ? Greediest(use, entry.Payload) : use;
            bytes += EntryCodec.Size(entry);
        }

        return (use, bytes);
    }

    private static SpaceUse Greediest(SpaceUse use, ReadOnlyMemory<byte> encoded) =>
        use is not SpaceUse.Grows && CommandCodec.TryDecode(encoded, out var command) && command is not null
            ? (SpaceUse)Math.Max((int)use, (int)Of(command))
            : SpaceUse.Grows;
}
