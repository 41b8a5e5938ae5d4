namespace Kvorum.Kv;

/// <summary>The remaining TTL of a lease.</summary>
/// <param name="RenewedAt">The log index of the grant or renewal from which the time was measured.</param>
internal readonly record struct LeaseLeft(long Id, ulong RenewedAt, long Seconds);

/// <summary>
/// Records the remaining TTLs of leases, as measured by the proposing leader (etcd: LeaseCheckpointRequest). Without
/// it, every restart would reset a lease to its full TTL. Like <see cref="LeaseExpire"/>, it does not affect a lease
/// that was renewed since the measurement, and does nothing if its log entry's term is not <paramref name="Term"/>.
/// </summary>
/// <param name="Leases">At most <see cref="LeasesMax"/>.</param>
/// <param name="Term">The term in which it was proposed.</param>
internal sealed record LeaseCheckpoint(IReadOnlyList<LeaseLeft> Leases, ulong Term) : Command
{
    /// <summary>The most leases in one command.</summary>
    public const int LeasesMax = 1_000;

    internal const CommandFlags FlagsAllowed = CommandFlags.None;

    private const int LeaseBytes = 8 + 8 + 8;

    internal override CommandKind Kind => CommandKind.LeaseCheckpoint;

    internal override CommandFlags BodyFlags => CommandFlags.None;

    internal override int BodySize => 8 + 2 + (Leases.Count * LeaseBytes);

    internal override void WriteBody(ref ByteWriter output)
    {
        output.U64(Term);
        output.U16(Leases.Count);
        foreach (var lease in Leases)
        {
            output.I64(lease.Id);
            output.U64(lease.RenewedAt);
            output.I64(lease.Seconds);
        }
    }

    internal static LeaseCheckpoint Read(ref ByteReader input)
    {
        var term = input.U64();
        var leases = new LeaseLeft[input.Count(LeasesMax, LeaseBytes)];
        for (var i = 0; i < leases.Length; i++)
        {
            leases[i] = new LeaseLeft(input.I64(), input.U64(), input.I64());
        }

        return new LeaseCheckpoint(leases, term);
    }

    internal override CommandResult Apply(KvTransaction kv)
    {
        var count = 0;
        foreach (var left in Leases)
        {
            if (kv.Term == Term && kv.FindLease(left.Id) is { } lease && lease.RenewedAt == left.RenewedAt
                && left.Seconds > 0 && left.Seconds < lease.SecondsLeft)
            {
                kv.CheckpointLease(lease, left.Seconds);
                count++;
            }
        }

        return new CommandResult(CommandStatus.Ok, kv.Revision, count);
    }
}
