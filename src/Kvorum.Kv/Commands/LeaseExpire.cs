namespace Kvorum.Kv;

/// <summary>
/// Revokes a lease that has expired by the proposing leader's clock. It does nothing if the lease has been renewed in
/// the meantime. It also does nothing if its log entry's term is not <paramref name="Term"/>, because a new leader
/// measures expiry by its own clock (etcd #15247).
/// </summary>
/// <param name="RenewedAt">
/// The log index of the grant or renewal from which the leader measured the lease's TTL.
/// </param>
/// <param name="Term">The term in which the leader proposed this command.</param>
internal sealed record LeaseExpire(long Id, ulong RenewedAt, ulong Term) : Command
{
    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.LeaseExpire;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 8 + 8 + 8;

    internal override void WriteBody(ref ByteWriter output)
    {
        output.I64(Id);
        output.U64(RenewedAt);
        output.U64(Term);
    }

    internal static LeaseExpire Read(ref ByteReader input) => new(input.I64(), input.U64(), input.U64());

    internal override CommandResult Apply(KvTransaction kv)
    {
        if (kv.FindLease(Id) is not { } lease
            || lease.RenewedAt != RenewedAt || kv.Term != Term)
        {
            return new CommandResult(CommandStatus.LeaseNotFound, kv.Revision);
        }

        return new CommandResult(CommandStatus.Ok, Count: kv.End(lease), Revision: kv.Revision);
    }
}
