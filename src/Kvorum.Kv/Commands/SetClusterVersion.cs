namespace Kvorum.Kv;

/// <summary>
/// Raises the <see cref="ClusterVersion"/> without incrementing the revision. A lower or equal version changes nothing.
/// Only the leader proposes it, as the last step of finalizing an upgrade.
/// </summary>
internal sealed record SetClusterVersion(int Version) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.SetClusterVersion;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 2;

    internal bool IsSupported => Version >= ClusterVersion.Initial && Version <= ClusterVersion.Latest;

    internal override void WriteBody(ref ByteWriter output) => output.U16(Version);

    internal static SetClusterVersion Read(ref ByteReader input)
    {
        var command = new SetClusterVersion(input.U16());
        if (!command.IsSupported)
        {
            input.Fail();
        }

        return command;
    }

    internal override CommandResult Apply(KvTransaction kv)
    {
        if (Version > kv.ClusterVersion)
        {
            kv.ClusterVersion = Version;
            kv.AddToHash((ulong)Version, (ulong)Kind);
        }

        return new CommandResult(CommandStatus.Ok, kv.Revision);
    }
}
