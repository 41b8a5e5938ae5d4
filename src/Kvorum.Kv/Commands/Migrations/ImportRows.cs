using System.Buffers;

namespace Kvorum.Kv;

/// <summary>
/// Imports whole revisions from the cluster that is being migrated (the source), keeping their revision numbers.
/// Revisions that the store already has are skipped.
/// </summary>
/// <remarks>
/// If an imported key has a lease, the lease is created with the maximum TTL, and is revoked once no key is attached to
/// it. After the initial copy, each row must be the next version of its key; otherwise the migration moves to
/// <see cref="MigrationPhase.Failed"/>.
/// </remarks>
/// <param name="After">
/// The source revision that comes just before the imported rows. The store must already have reached it.
/// </param>
/// <param name="Rows">The rows in revision order, encoded by <see cref="Write"/>.</param>
internal sealed record ImportRows(long After, ReadOnlyMemory<byte> Rows) : MigrationCommand
{
    internal const long RevisionMax = long.MaxValue / 2;

    /// <summary>
    /// The revision to compact to after the import. It is ignored if it is in the future or already compacted.
    /// </summary>
    public long CompactRevision { get; init; }

    internal override CommandKind Kind => CommandKind.ImportRows;

    internal override int BodySize => 8 + 8 + 4 + Rows.Length;

    internal override bool IsWellFormed
    {
        get
        {
            var input = new ByteReader(Rows);
            for (var lowest = Math.Clamp(After, 1, RevisionMax) + 1; input is { Remaining: > 0, IsFailed: false };)
            {
                var row = ReadRow(ref input);
                var revision = row.Header.Mod.Main;
                var header = row.Header;
                if (row.Key.IsEmpty || revision < lowest || revision > RevisionMax || (!header.IsTombstone
                    && (header.Version is < 1 or > RevisionMax || header.CreateRevision < 2
                        || header.CreateRevision > revision)))
                {
                    return false;
                }

                lowest = revision;
            }

            return input.IsComplete;
        }
    }

    /// <summary>
    /// Encodes one row for <see cref="Rows"/>. Its sub-revision is not stored, but follows from the order of the rows.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">The key is too long.</exception>
    public static void Write(IBufferWriter<byte> rows, in Row row)
    {
        var output = new ByteWriter(rows.GetSpan((4 * 8) + 2 + 4 + row.Key.Length + row.Value.Length));
        output.I64(row.Header.Mod.Main);
        output.I64(row.Header.IsTombstone ? 0 : row.Header.Version);
        output.U16(row.Key.Length);
        output.Bytes(row.Key);
        if (!row.Header.IsTombstone)
        {
            output.I64(row.Header.CreateRevision);
            output.I64(row.Header.Lease);
            output.Length(row.Value.Length);
            output.Bytes(row.Value);
        }

        rows.Advance(output.Position);
    }

    internal static ImportRows? Read(ref ByteReader input)
    {
        var after = input.I64();
        var compact = input.I64();
        var rows = input.Memory(input.Length(int.MaxValue));
        return new ImportRows(after, rows) { CompactRevision = compact } is { IsWellFormed: true } read ? read : null;
    }

    /// <summary>The memory needed to attach the imported keys to their leases.</summary>
    internal long LeaseBytes()
    {
        var bytes = 0L;
        for (var input = new ByteReader(Rows); input is { Remaining: > 0, IsFailed: false };)
        {
            var row = ReadRow(ref input);
            bytes += row.Header.Lease == 0 ? 0 : LeaseTable.BytesOf(row.Key);
        }

        return bytes;
    }

    internal override void WriteBody(ref ByteWriter output)
    {
        output.I64(After);
        output.I64(CompactRevision);
        output.Length(Rows.Length);
        output.Bytes(Rows.Span);
    }

    private protected override bool TryApply(KvTransaction kv)
    {
        if (kv.Migration is not { IsActive: true } migration || After > kv.Revision)
        {
            return false;
        }

        var known = kv.Revision;
        var revision = 0L;
        var isChecked = migration.Phase is not MigrationPhase.Copying;
        for (var input = new ByteReader(Rows); input.Remaining > 0;)
        {
            var row = ReadRow(ref input);
            revision = row.Header.Mod.Main;
            if (revision > known && ((isChecked && !ContinuesHistory(kv, row)) || !kv.TryImport(row)))
            {
                kv.Set(migration with { Phase = MigrationPhase.Failed, Revision = revision });
                return true;
            }
        }

        if (revision > kv.Revision)
        {
            // The last imported revision contained only deletions of keys that do not exist, so no write has advanced
            // the store to it. Advance the revision explicitly.
            kv.SkipTo(revision);
        }

        if (CompactRevision > kv.CompactedRevision && CompactRevision <= kv.Revision)
        {
            kv.Compact(CompactRevision);
        }

        return true;
    }

    /// <summary>
    /// Whether the row can be imported without a gap: its revision is at most one above the store's revision, and it is
    /// the next version of its key.
    /// </summary>
    private static bool ContinuesHistory(KvTransaction kv, in Row row)
    {
        var next = row.Header;
        var exists = kv.TryGet(row.Key, out var previous);
        var expected = exists ? (previous.Header.CreateRevision, previous.Header.Version + 1) : (next.Mod.Main, 1);
        return next.Mod.Main <= kv.Revision + 1
            && (next.IsTombstone ? exists : (next.CreateRevision, next.Version) == expected);
    }

    private static Row ReadRow(scoped ref ByteReader input)
    {
        var revision = new Revision(input.I64(), 0);
        var version = input.I64();
        var key = input.Span(input.U16());
        if (version == 0)
        {
            return new Row(key, default, new RowHeader(revision, 0, 0, 0, IsTombstone: true));
        }

        var header = new RowHeader(revision, input.I64(), version, input.I64(), IsTombstone: false);
        return new Row(key, input.Span(input.Length(CommandLimits.Ceiling.ValueBytes)), header);
    }
}
