namespace Kvorum.Kv;

/// <summary>
/// Revokes a lease and deletes its keys in key order, all at one revision (etcd v3 API, LeaseRevokeRequest). The
/// revision is unchanged if the lease has no keys. <see cref="CommandResult.Count"/> is the number of deleted keys.
/// </summary>
public sealed record LeaseRevoke(long Id) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.LeaseRevoke;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 8;

    internal override void WriteBody(ref ByteWriter output) => output.I64(Id);

    internal static LeaseRevoke Read(ref ByteReader input) => new(input.I64());

    internal override CommandResult Apply(KvTransaction kv) => kv.FindLease(Id) is { } lease
        ? new CommandResult(CommandStatus.Ok, Count: kv.End(lease), Revision: kv.Revision)
        : new CommandResult(CommandStatus.LeaseNotFound, kv.Revision);
}
