namespace Kvorum.Kv;

/// <summary>
/// Starts a data migration into a store that has not been used yet, or moves a running migration to its next phase.
/// </summary>
internal sealed record SetMigration(Migration Next) : MigrationCommand
{
    private const int LeaseBytes = 8 + 8;

    /// <summary>
    /// The leases of the source cluster, used when the next phase is <see cref="MigrationPhase.Finished"/>. Their TTLs
    /// start when this command is applied. As in etcd, a key whose lease is not listed never expires.
    /// </summary>
    public IReadOnlyList<(long Id, long TtlSeconds)> Leases { get; init; } = [];

    internal override CommandKind Kind => CommandKind.SetMigration;

    internal override int BodySize => Migration.Bytes + 4 + (Leases.Count * LeaseBytes);

    internal override bool IsWellFormed => Migration.Decode(Next.Encode()) is not null
        && Leases.All(lease => lease is { Id: not 0, TtlSeconds: > 0 and <= LeaseGrant.TtlSecondsMax });

    internal static SetMigration? Read(ref ByteReader input)
    {
        var next = Migration.Decode(input.Memory(Migration.Bytes));
        var leases = new (long, long)[input.Length(input.Remaining / LeaseBytes)];
        for (var i = 0; i < leases.Length; i++)
        {
            leases[i] = (input.I64(), input.I64());
        }

        return next is not null && new SetMigration(next) { Leases = leases } is { IsWellFormed: true } command
            ? command
            : null;
    }

    internal override void WriteBody(ref ByteWriter output)
    {
        output.Bytes(Next.Encode());
        output.Length(Leases.Count);
        foreach (var (id, ttlSeconds) in Leases)
        {
            output.I64(id);
            output.I64(ttlSeconds);
        }
    }

    private protected override bool TryApply(KvTransaction kv)
    {
        if (kv.Migration == Next)
        {
            return true;
        }

        var isAllowed = (kv.Migration, Next.Phase) switch
        {
            (null, var next) => next is MigrationPhase.Copying && kv.IsUnused,
            ({ } now, _) when now.Source != Next.Source || !now.IsActive => false,
            ({ Phase: MigrationPhase.Copying } now, MigrationPhase.Copying) =>
                kv.Revision == 1 && Next.Revision > now.Revision,
            ({ Phase: MigrationPhase.Copying } now, MigrationPhase.Following) =>
                Next.Revision >= Math.Max(kv.Revision, now.Revision),
            ({ Phase: not MigrationPhase.Copying }, MigrationPhase.Compared) => Next.Revision <= kv.Revision,
            ({ Phase: MigrationPhase.Compared }, MigrationPhase.Finished) => Next.Revision == kv.Revision
                && kv.HasCapacityForLeases(Leases.Count(lease => kv.FindLease(lease.Id) is null)),
            (_, var next) => next is MigrationPhase.Failed,
        };
        if (!isAllowed)
        {
            return false;
        }

        if (Next.Phase is MigrationPhase.Following && kv.Migration is { Revision: var compacted })
        {
            // Advance the store to the source's revision explicitly. The imported rows may not reach that revision,
            // because compaction on the source may have removed the rows of its latest revisions.
            kv.SkipTo(Next.Revision);
            kv.Compact(Math.Max(compacted, kv.CompactedRevision));
        }

        foreach (var (id, ttlSeconds) in Next.Phase is MigrationPhase.Finished ? Leases : [])
        {
            kv.Regrant(id, ttlSeconds);
        }

        kv.Set(Next);
        return true;
    }
}
