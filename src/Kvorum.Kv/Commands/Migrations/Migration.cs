namespace Kvorum.Kv;

/// <summary>The phases of a <see cref="Migration"/>, which only advance. The numeric values are persisted.</summary>
internal enum MigrationPhase : byte
{
    /// <summary>
    /// Rows are being copied from a snapshot of the source cluster. In this phase, the revision recorded in the
    /// <c>Migration</c> is the source's compacted revision.
    /// </summary>
    Copying = 1,

    /// <summary>
    /// Rows are being received from a watch on the source cluster. Each row must be the next version of its key. In
    /// this phase, the revision recorded in the <c>Migration</c> is the revision of the snapshot that was copied.
    /// </summary>
    Following = 2,

    /// <summary>
    /// A comparison has shown that both stores held the same keys at the revision recorded in the <c>Migration</c>.
    /// Rows are still being received from the watch on the source.
    /// </summary>
    Compared = 3,

    /// <summary>The store was opened for writes at the migration's revision. This phase is final.</summary>
    Finished = 4,

    /// <summary>
    /// The store diverged from the source at or before the migration's revision, and will never accept writes. This
    /// phase is final.
    /// </summary>
    Failed = 5,
}

/// <summary>
/// The state of an import of another store into this one. This store refuses other writes until the import is finished.
/// </summary>
/// <param name="Source">The cluster id of the other store.</param>
/// <param name="Revision">A revision whose meaning depends on the phase; see <see cref="MigrationPhase"/>.</param>
internal sealed record Migration(ulong Source, MigrationPhase Phase, long Revision)
{
    internal const int Bytes = 1 + 8 + 8;

    /// <summary>The <see cref="Source"/> of a restore, whose rows come from a backup and not from a cluster.</summary>
    internal const ulong BackupSource = ulong.MaxValue;

    public bool RefusesWrites => Phase is not MigrationPhase.Finished;

    /// <summary>
    /// Whether this is the restore of a backup. Its rows are complete from the start, and the cluster's first leader
    /// finishes it at a higher revision.
    /// </summary>
    public bool IsRestore => Source == BackupSource;

    internal bool IsActive => Phase < MigrationPhase.Finished;

    /// <summary>Decodes a migration. Returns null unless the bytes are exactly one valid record.</summary>
    internal static Migration? Decode(ReadOnlyMemory<byte> bytes)
    {
        var input = new ByteReader(bytes);
        var phase = (MigrationPhase)input.U8();
        var source = input.U64();
        var revision = input.I64();
        return input.IsComplete && Enum.IsDefined(phase) && revision is >= 0 and <= ImportRows.RevisionMax
            ? new Migration(source, phase, revision)
            : null;
    }

    internal byte[] Encode()
    {
        var bytes = new byte[Bytes];
        var output = new ByteWriter(bytes);
        output.U8((byte)Phase);
        output.U64(Source);
        output.I64(Revision);
        return bytes;
    }
}

/// <summary>
/// A step of a <see cref="Migration"/>. It is safe to repeat, and needs <see cref="ClusterVersion.Migration"/>. A step
/// that is not allowed in the current state fails with <see cref="CommandStatus.MigrationRefused"/>.
/// </summary>
internal closed record MigrationCommand : Command
{
    /// <summary>Whether the command is valid, so that decoding accepts its encoded form.</summary>
    internal abstract bool IsWellFormed { get; }

    internal sealed override CommandFlags BodyFlags => CommandFlags.None;

    internal sealed override CommandResult Apply(KvTransaction kv) => new(
        kv.ClusterVersion >= ClusterVersion.Migration && TryApply(kv)
            ? CommandStatus.Ok
            : CommandStatus.MigrationRefused,
        kv.Revision);

    /// <returns>False if the command was refused, in which case nothing was changed.</returns>
    private protected abstract bool TryApply(KvTransaction kv);
}
