namespace Kvorum.Kv;

/// <summary>Forgets versions superseded at or before a revision (etcd v3 API, CompactionRequest).</summary>
/// <remarks>
/// The compacted revision itself stays readable, and all that happened at it can still be told, a delete too. Uses no
/// revision.
/// </remarks>
public sealed record Compact(long Revision) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.Trim;

    /// <summary>A member proposed it to make room, unknown to clients. From cluster version 5 on.</summary>
    public bool IsTrim { get; init; }

    public override CommandKind Kind => CommandKind.Compact;

    internal override CommandFlags BodyFlags => IsTrim ? CommandFlags.Trim : CommandFlags.None;

    internal override int BodySize => 8;

    internal override void WriteBody(ref ByteWriter output) => output.I64(Revision);

    internal static Compact Read(ref ByteReader input, CommandFlags flags) =>
        new(input.I64()) { IsTrim = flags.HasFlag(CommandFlags.Trim) };

    internal override CommandResult Apply(KvTransaction kv)
    {
        if (Revision <= kv.Revision)
        {
            kv.Trims.Note(this);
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
