namespace Kvorum.Kv;

/// <summary>
/// Drops the client sessions last used before a log index. The leader proposes it, based on its own clock.
/// </summary>
internal sealed record ExpireSessions(ulong LastUsedBefore) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.Fair;

    /// <summary>
    /// Whether to keep the sessions of users who use less session memory than the average user. Needs cluster version
    /// 6.
    /// </summary>
    public bool IsFair { get; init; }

    internal override CommandKind Kind => CommandKind.ExpireSessions;

    internal override CommandFlags BodyFlags => IsFair ? CommandFlags.Fair : CommandFlags.None;

    internal override int BodySize => 8;

    internal override void WriteBody(ref ByteWriter output) => output.U64(LastUsedBefore);

    internal static ExpireSessions Read(ref ByteReader input, CommandFlags flags) =>
        new(input.U64()) { IsFair = flags.HasFlag(CommandFlags.Fair) };

    internal override CommandResult Apply(KvTransaction kv) =>
        new(CommandStatus.Ok, kv.Revision, kv.ExpireSessions(LastUsedBefore, IsFair));
}
