namespace Kvorum.Kv;

/// <summary>Discards versions superseded at or before a revision (etcd v3 API, CompactionRequest).</summary>
/// <remarks>
/// The compacted revision itself stays readable, and a watch can still receive its events, including deletes.
/// Compaction does not increment the revision.
/// </remarks>
public sealed record Compact(long Revision) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.Trim;

    /// <summary>
    /// Whether a member, rather than a client, proposed the compaction to free space. Needs cluster version 5.
    /// </summary>
    internal bool IsTrim { get; init; }

    internal override CommandKind Kind => CommandKind.Compact;

    internal override CommandFlags BodyFlags => IsTrim ? CommandFlags.Trim : CommandFlags.None;

    internal override int BodySize => 8;

    internal override void WriteBody(ref ByteWriter output) => output.I64(Revision);

    internal static Compact Read(ref ByteReader input, CommandFlags flags) =>
        new(input.I64()) { IsTrim = flags.HasFlag(CommandFlags.Trim) };

    internal override CommandResult Apply(KvTransaction kv)
    {
        if (Revision <= kv.Revision)
        {
            kv.Trims.Record(this);
        }

        if (Revision <= kv.CompactedRevision)
        {
            return new CommandResult(CommandStatus.Compacted, kv.Revision);
        }

        if (Revision > kv.Revision)
        {
            return new CommandResult(CommandStatus.FutureRevision, kv.Revision);
        }

        kv.Compact(Revision);
        return new CommandResult(CommandStatus.Ok, kv.Revision);
    }
}
