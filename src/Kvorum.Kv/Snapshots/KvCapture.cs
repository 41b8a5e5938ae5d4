using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// A point-in-time capture of the state machine. Any thread can write it as a Raft snapshot's body or read its rows.
/// </summary>
internal sealed class KvCapture : IDisposable
{
    private readonly IEngineView _view;
    private readonly SessionCapture _sessions;
    private readonly IReadOnlyList<LeaseView> _leases;
    private readonly IReadOnlyList<Alarm> _alarms;

    internal KvCapture(
        IEngineView view, SessionCapture sessions, IReadOnlyList<LeaseView> leases, IReadOnlyList<Alarm> alarms,
        ulong stateHash)
    {
        _view = view;
        _sessions = sessions;
        _leases = leases;
        _alarms = alarms;
        StateHash = stateHash;
        Applied = view.Applied;
        Revision = view.Revision;
        CompactedRevision = view.CompactedRevision;
    }

    public LogIndex Applied { get; }

    /// <summary><see cref="Applied"/> as a plain number, for callers that do not use the Raft types.</summary>
    public ulong AppliedIndex => Applied.Value;

    public long Revision { get; }

    /// <summary>The oldest revision readable; 0 when never compacted.</summary>
    public long CompactedRevision { get; }

    public ulong StateHash { get; }

    /// <summary>The users, roles and tokens. They remain valid after the capture is disposed.</summary>
    public AuthState Auth { get; internal set; } = AuthState.Empty;

    /// <summary>
    /// The quotas, in the order of <see cref="QuotaState.All"/>. They remain valid after the capture is disposed.
    /// </summary>
    public IReadOnlyList<Quota> Quotas { get; internal init; } = [];

    /// <summary>The migration into this store; null if there has never been one.</summary>
    public Migration? Migration { get; internal init; }

    /// <summary>The <see cref="Kv.ClusterVersion"/> that a reader of this state must support.</summary>
    public int ClusterVersion { get; internal init; } = Kv.ClusterVersion.Initial;

    /// <summary>
    /// All leases, sorted by id and without their keys. They remain valid after the capture is disposed.
    /// </summary>
    public IReadOnlyList<LeaseView> Leases => _leases;

    /// <summary>
    /// Removes the login tokens and the secret shared by the cluster's members. Call it before using this state to
    /// start a new cluster. The secret must go because the old cluster's members know it. The tokens must go because
    /// log entries that this replica never received may have revoked them.
    /// </summary>
    public void DropSecrets() => Auth = Auth.With(memberSecret: 0, tokens: TokenMap.Of([]));

    /// <summary>Visits all stored rows, including tombstones, sorted by key and then revision.</summary>
    public void ScanAll<TVisitor>(ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct => _view.ScanAll(ref visitor);

    /// <summary>
    /// Visits the rows, in no particular order, to export them to a format that stores every version of a list in full.
    /// In that format, a list's history grows quadratically with the number of appends, and the storage quota does not
    /// bound it. Old revisions are therefore left out if they would be too large.
    /// </summary>
    /// <param name="expansionBytesMax">
    /// Old revisions are left out if expanding the stored list deltas to full lists would add more than this many
    /// bytes.
    /// </param>
    /// <returns>
    /// The compacted revision of the export. It equals <see cref="Revision"/> if old revisions were left out.
    /// </returns>
    public long Export<TVisitor>(long expansionBytesMax, ref TVisitor visitor)
        where TVisitor : IRowVisitor, allows ref struct
    {
        ArgumentOutOfRangeException.ThrowIfNegative(expansionBytesMax);
        var expansion = new ExpansionCounter(CompactedRevision);
        if (_view is not MemoryView { MayHaveDeltas: false })
        {
            _view.ScanAll(ref expansion);
        }

        if (expansion.Bytes <= expansionBytesMax)
        {
            _view.ScanAll(ref visitor);
            return CompactedRevision;
        }

        // The history is too large, so export only the state at Revision - 1, followed by the changes made at Revision.
        // Revision becomes the export's compacted revision. A watch may start there, so the export needs that
        // revision's tombstones and the rows that they delete.
        _view.Scan(KeyRange.From(default), Revision - 1, ref visitor);
        _view.ScanHistory(KeyRange.From(default), Revision, ref visitor);
        return Revision;
    }

    /// <summary>
    /// Writes rows, compacted revision, sessions, leases, alarms, users and state hash; layout in
    /// docs/internals/formats.md.
    /// </summary>
    public void WriteTo(ByteSink sink) => WriteAt(sink, Revision);

    /// <summary>Like <see cref="WriteTo"/>, but can raise the revision, which omits all history.</summary>
    /// <param name="revision">The revision of the written state; at least <see cref="Revision"/>.</param>
    public void WriteAt(ByteSink sink, long revision)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(revision, Revision);
        var compacted = revision > Revision ? revision : CompactedRevision;
        using var output = new ChunkWriter(sink);
        output.U32(SnapshotFormat.Magic);
        var version = SnapshotFormat.VersionAt(ClusterVersion);
        output.U16(version);
        output.U64(Applied.Value);
        output.I64(revision);
        output.I64(compacted);
        output.U64(StateHash);
        if (version >= SnapshotFormat.VersionWithClusterVersion)
        {
            output.U16(ClusterVersion);
        }

        var hasOwners = version >= SnapshotFormat.VersionWithQuotas;
        if (hasOwners)
        {
            WriteQuotas(output);
        }

        WriteRows(output, compacted);
        var slots = _sessions.SortSlots();
        output.U32((uint)slots.Length);
        foreach (var slot in slots)
        {
            Write(_sessions.Session(slot), hasOwners, output);
        }

        output.U8(SnapshotFormat.EndTag);
        output.U32((uint)_leases.Count);
        foreach (var lease in _leases)
        {
            output.I64(lease.Id);
            output.I64(lease.TtlSeconds);
            output.U64(lease.RenewedAt);
            output.I64(lease.SecondsLeft);
            output.Bytes(hasOwners ? ShortText.Encode(lease.Owner) : []);
        }

        output.U8(SnapshotFormat.EndTag);
        output.U32((uint)_alarms.Count);
        foreach (var alarm in _alarms)
        {
            output.U64(alarm.Node);
            output.U8((byte)alarm.Kind);
        }

        output.U8(SnapshotFormat.EndTag);
        if (version >= SnapshotFormat.VersionWithAuth)
        {
            WriteAuth(output);
        }

        if (version >= SnapshotFormat.VersionWithMigration)
        {
            output.Bytes(Migration is null ? [0] : [1, .. Migration.Encode()]);
        }

        output.Flush();
    }

    public void Dispose() => _view.Dispose();

    /// <summary>
    /// Writes the quotas. They precede the rows, so that a reader can compute their usage while it loads.
    /// </summary>
    private void WriteQuotas(ChunkWriter output)
    {
        foreach (var bytes in Quotas.Select(static quota => quota.Encode()))
        {
            output.U16(bytes.Length);
            output.Bytes(bytes);
        }

        output.U16(0);
    }

    private void WriteRows(ChunkWriter output, long compacted)
    {
        var rows = new RowWriter(output, compacted);
        if (compacted > Revision)
        {
            _view.Scan(KeyRange.From(default), Revision, ref rows);
        }
        else
        {
            _view.ScanAll(ref rows);
        }

        output.U8(SnapshotFormat.EndTag);
        output.U64(rows.Count);
    }

    private void WriteAuth(ChunkWriter output)
    {
        foreach (var (id, content) in AuthRecord.All(Auth))
        {
            output.U16(id.Length);
            output.U32((uint)content.Length);
            output.Bytes(id);
            output.Bytes(content);
        }

        output.U16(0);
    }

    private void Write(in SessionTable.Session session, bool hasOwner, ChunkWriter output)
    {
        output.U64((ulong)session.Client);
        output.U64((ulong)(session.Client >> 64));
        output.U64(session.Highest);
        output.U64(session.LastUsed);
        var count = 0u;
        for (var slot = session.FirstResponse; slot != SessionTable.None; slot = _sessions.Response(slot).Next)
        {
            count++;
        }

        output.U32(count);
        output.Bytes(hasOwner ? ShortText.Encode(session.Owner.Name) : []);
        for (var slot = session.FirstResponse; slot != SessionTable.None; slot = _sessions.Response(slot).Next)
        {
            Write(_sessions.Response(slot), output);
        }
    }

    private static void Write(in SessionTable.RecordedResponse response, ChunkWriter output)
    {
        output.U64(response.Sequence);
        output.U64(response.Fingerprint);
        output.I64(response.Revision);
        output.I64(response.Count);
        output.U8((byte)response.Status);
        var flags = (response.Detail is null ? 0 : SnapshotFormat.DetailFlag)
            | (response.IsDetailDropped ? SnapshotFormat.DetailDroppedFlag : 0);
        output.U8((byte)flags);
        if (response.Detail is not null)
        {
            output.U32((uint)response.Detail.Length);
            output.Bytes(response.Detail);
        }
    }

    private struct ExpansionCounter(long compacted) : IRowVisitor
    {
        public long Bytes { get; private set; }

        public bool Visit(in Row row)
        {
            Bytes += row.IsDeltaAfter(compacted) ? row.Delta.Offset : 0;
            return true;
        }
    }

    private struct RowWriter(ChunkWriter output, long compacted) : IRowVisitor
    {
        public ulong Count { get; private set; }

        public bool Visit(in Row row)
        {
            var header = row.Header;
            var isDelta = row.IsDeltaAfter(compacted);
            var stored = isDelta ? row.Delta.Encoded : row.Value;
            output.U8(SnapshotFormat.RowTag);
            var flags = (header.IsTombstone ? SnapshotFormat.TombstoneFlag : 0)
                | (header.Lease != 0 ? SnapshotFormat.LeaseFlag : 0)
                | (isDelta ? SnapshotFormat.DeltaFlag : 0);
            output.U8((byte)flags);
            output.U16(row.Key.Length);
            output.U32((uint)stored.Length);
            output.I64(header.Mod.Main);
            output.U32((uint)header.Mod.Sub);
            output.I64(header.CreateRevision);
            output.I64(header.Version);
            if (header.Lease != 0)
            {
                output.I64(header.Lease);
            }

            output.Bytes(row.Key);
            output.Bytes(stored);
            Count++;
            return true;
        }
    }
}
