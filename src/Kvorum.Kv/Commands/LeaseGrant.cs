namespace Kvorum.Kv;

/// <summary>
/// Creates a lease (etcd v3 API, LeaseGrantRequest) without incrementing the revision. Keys attached to the lease are
/// deleted when it expires or is revoked. <see cref="CommandResult.Count"/> is the granted TTL.
/// </summary>
/// <param name="Id">The lease id, chosen by the proposer; never 0.</param>
/// <param name="TtlSeconds">1 to <see cref="TtlSecondsMax"/>.</param>
public sealed record LeaseGrant(long Id, long TtlSeconds) : Command
{
    /// <summary>The longest time to live, in seconds (etcd: MaxLeaseTTL).</summary>
    public const long TtlSecondsMax = 9_000_000_000;

    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    internal override CommandKind Kind => CommandKind.LeaseGrant;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 8 + 8;

    internal override void WriteBody(ref ByteWriter output)
    {
        output.I64(Id);
        output.I64(TtlSeconds);
    }

    internal static LeaseGrant Read(ref ByteReader input) => new(input.I64(), input.I64());

    internal override CommandResult Apply(KvTransaction kv)
    {
        if (kv.FindLease(Id) is not null)
        {
            return new CommandResult(CommandStatus.LeaseExists, kv.Revision);
        }

        if (kv.RefuseLeases(1) is { } refusal)
        {
            return refusal;
        }

        kv.Grant(Id, TtlSeconds);
        return new CommandResult(CommandStatus.Ok, kv.Revision, TtlSeconds);
    }
}
