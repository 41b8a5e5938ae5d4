namespace Kvorum.Kv;

/// <summary>
/// Resets a lease to its full TTL (etcd v3 API, LeaseKeepAliveRequest) without incrementing the revision.
/// <see cref="CommandResult.Count"/> is the TTL in seconds.
/// </summary>
/// <remarks>
/// Unlike in etcd, a renewal goes through the log. Every node, including a new leader, therefore knows a lease's
/// remaining time, and an expiry that was decided before the renewal can be rejected.
/// </remarks>
public sealed record LeaseRenew(long Id) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.LeaseRenew;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 8;

    internal override void WriteBody(ref ByteWriter output) => output.I64(Id);

    internal static LeaseRenew Read(ref ByteReader input) => new(input.I64());

    internal override CommandResult Apply(KvTransaction kv)
    {
        if (kv.FindLease(Id) is not { } lease)
        {
            return new CommandResult(CommandStatus.LeaseNotFound, kv.Revision);
        }

        kv.Renew(lease);
        return new CommandResult(CommandStatus.Ok, kv.Revision, lease.TtlSeconds);
    }
}
