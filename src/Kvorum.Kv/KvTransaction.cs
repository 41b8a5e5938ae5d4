using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// The context in which a command executes: the newest state, the revision that its writes share, and the state hash.
/// One instance is reused for all commands.
/// </summary>
internal sealed partial class KvTransaction(
    IEngine engine, SessionTable sessions, LeaseTable leases, AlarmTable alarms, MetadataPersister? records)
    : KvState
{
    /// <summary>The number of keys that a range delete collects and deletes per batch.</summary>
    internal const int DeletedKeysBatchMax = 1_024;

    private readonly ListBuffer _list = new();

    /// <summary>
    /// The ids of single-key leases (created by a put with a TTL) whose key has been detached from them. They are
    /// revoked only when the command ends, because a later operation of the same transaction may still use such a
    /// lease.
    /// </summary>
    private readonly Queue<long> _detachedLeases = new();

    /// <summary>The store's revision before the running command.</summary>
    private long _before = engine.Revision;

    /// <summary>The number of writes by the running command, which is also the next write's sub-revision.</summary>
    private int _writes;

    private LogIndex _appliedBefore = engine.Applied;

    private long _compactedRevision = engine.CompactedRevision;

    private EntryId _entry;

    private StateHash _hash;

    private IEngineView? _history;

    /// <summary>The newest revision. It includes the running command once that command has written.</summary>
    public override long Revision => _writes == 0 ? _before : _before + 1;

    public override long CompactedRevision => _compactedRevision;

    public TrimHistory Trims { get; } = new();

    public ulong Hash => _hash.Value;

    public long KeysPut { get; private set; }

    public long KeysDeleted { get; private set; }

    public AlarmTable Alarms => alarms;

    public required AuthTable Auth { get; init; }

    /// <summary>The sender of the running command; null if the node itself sent it or authentication is off.</summary>
    public AuthUser? User { get; set; }

    /// <summary>The current cluster version. Thread-safe.</summary>
    public int ClusterVersion
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = Kv.ClusterVersion.Initial;

    /// <summary>
    /// The state of the import of another store's data into this store; null if there has never been an import.
    /// Thread-safe.
    /// </summary>
    public Migration? Migration
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether the store has never had a key, user or role, and has no lease.</summary>
    public bool IsUnused => Revision == 1 && leases.Count == 0 && Auth.State.Revision == AuthState.Empty.Revision;

    /// <summary>The term of the entry that is being applied.</summary>
    public ulong Term => _entry.Term.Value;

    /// <summary>An optional callback for each written row.</summary>
    public RowWritten? Written { get; set; }

    /// <summary>An optional callback for each change of a lease, which the node uses to track expiry.</summary>
    public Action<LeaseChange>? LeaseChanged { get; set; }

    /// <summary>
    /// The number of keys in each range that the running transaction counts. Every creation or deletion of a key must
    /// update these counts. Null if the transaction does not need them.
    /// </summary>
    public RangeCounts? Counts { get; set; }

    /// <summary>The reusable buffer in which an append encodes its change to a list.</summary>
    public ListBuffer DeltaBuffer { get; } = new();

    /// <summary>Finishes the previous command and starts the next one.</summary>
    public void Begin(LogIndex appliedBefore, EntryId entry)
    {
        _entry = entry;
        _before = Revision;
        _writes = 0;
        _appliedBefore = appliedBefore;
    }

    /// <summary>
    /// Resets the context to the state that the engine holds, after a snapshot or a restart loaded it.
    /// </summary>
    public void Reset(LogIndex applied, long revision, long compactedRevision, ulong hash)
    {
        _before = revision;
        _writes = 0;
        _appliedBefore = applied;
        _compactedRevision = compactedRevision;
        _hash = new StateHash(hash);
    }

    public void AddToHash(ulong left, ulong right) => _hash.Add(left, right);

    public override bool TryGet(ReadOnlySpan<byte> key, out Row row) => engine.TryGetNewest(key, out row);

    /// <summary>
    /// Copies a key's row for the response; null if the key is missing or the row exceeds the response's size limit.
    /// </summary>
    public KeyValue? Get(ReadOnlySpan<byte> key) =>
        engine.TryGetNewest(key, out var row) ? Budget.TryCopy(row, isOfRange: false) : null;

    public override void Scan<TVisitor>(in KeyRange range, ref TVisitor visitor) =>
        engine.ScanNewest(range, ref visitor);

    public override long? FindCount(in KeyRange range) => engine.FindNewestCount(range);

    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease)
    {
        var isUpdate = engine.TryGetNewest(key, out var row);
        Count(key, isUpdate ? row.ValueLength : null, value.Length);
        Put(key, value, lease, isUpdate, row.Header);
    }

    /// <param name="previous">
    /// The key's latest version; for a new key, an empty list with version 0. The key stays attached to this row's
    /// lease.
    /// </param>
    public void Append(ReadOnlySpan<byte> key, in Row previous, ListDelta delta)
    {
        var before = previous.Header;
        var isUpdate = before.Version > 0;
        Count(key, isUpdate ? previous.ValueLength : null, delta.ListLength);
        if (ClusterVersion < Kv.ClusterVersion.IncrementalAppend)
        {
            Put(key, AssembleList(previous, delta), before.Lease, isUpdate, before);
            return;
        }

        var header = NextHeader(key, before.Lease, isUpdate, before);
        if (engine is IDeltaEngine deltas && delta.ContinuesChain(previous, deltas.ListBytesPerDelta))
        {
            deltas.PutDelta(key, delta, header);
        }
        else
        {
            engine.Put(key, AssembleList(previous, delta), header);
        }

        if (Written is { } written && engine.TryGetNewest(key, out var row))
        {
            written(row);
        }

        _writes++;
        _hash.Add(key);
        _hash.Add(delta.Encoded); // Hash the delta, so that the hash does not depend on how the engine stores the list.
        _hash.Add(header.CreateRevision, header.Version);
        AddToHash(header.Lease, CommandKind.Append);
    }

    /// <returns>False when there was no such key.</returns>
    public bool Delete(ReadOnlySpan<byte> key)
    {
        if (!engine.TryGetNewest(key, out _))
        {
            return false;
        }

        DeleteExisting(key);
        return true;
    }

    /// <param name="previous">The deleted rows that fit in the response; null unless they were requested.</param>
    /// <returns>How many keys were deleted.</returns>
    public long DeleteRange(in KeyRange range, bool returnPrevious, out KeyValue[]? previous)
    {
        var rows = returnPrevious ? new List<KeyValue>() : null;
        var visitor = new DeletedRows(rows, this);
        var deleted = 0L;
        var next = range;
        do
        {
            // The engine must not be modified during a scan, so collect a batch of keys first and then delete them.
            visitor.Keys.Clear();
            engine.ScanNewest(next, ref visitor);
            foreach (var key in visitor.Keys)
            {
                DeleteExisting(key);
            }

            deleted += visitor.Keys.Count;
            next = visitor.Keys.Count > 0 ? RangeAfter(visitor.Keys[^1], range) : range;
        }
        while (visitor.Keys.Count == DeletedKeysBatchMax);

        previous = rows?.ToArray();
        return deleted;
    }

    public void Set(Alarm alarm, bool isRaised)
    {
        if (isRaised)
        {
            alarms.Raise(alarm);
        }
        else
        {
            alarms.Disarm(alarm);
        }

        _hash.Add(alarm.Node, ((ulong)CommandKind.SetAlarm << 8) | ((ulong)alarm.Kind << 1) | (isRaised ? 1u : 0u));
    }

    public void Set(Migration migration)
    {
        Migration = migration;
        _hash.Add(migration.Encode());
        records?.Stage(migration);
    }

    /// <summary>
    /// Advances the store to this revision without writing. The next write gets the following revision.
    /// </summary>
    public void SkipTo(long revision)
    {
        _before = revision;
        _writes = 0;
        AddToHash(revision, CommandKind.ImportRows);
    }

    /// <summary>
    /// Imports a row from another store. The row's revision must be this store's current revision or a later one.
    /// </summary>
    /// <returns>False, with nothing changed, if the row needs a new lease and the lease table is full.</returns>
    public bool TryImport(in Row row)
    {
        var header = row.Header;
        if (header.Lease != 0 && FindLease(header.Lease) is null)
        {
            if (leases.IsFull)
            {
                return false;
            }

            Grant(header.Lease, LeaseGrant.TtlSecondsMax);
        }

        var exists = engine.TryGetNewest(row.Key, out var previous);
        var leaseBefore = exists ? previous.Header.Lease : 0;
        if (header.Mod.Main > Revision)
        {
            SkipTo(header.Mod.Main - 1);
        }

        if (!header.IsTombstone)
        {
            var before = header with { Version = header.Version - 1, Lease = leaseBefore };
            Count(row.Key, exists ? previous.ValueLength : null, row.ValueLength);
            Put(row.Key, row.Value, header.Lease, isUpdate: true, before);
        }

        // The key may not exist here, because the source store may have compacted away the version that this tombstone
        // deleted.
        else if (exists)
        {
            DeleteExisting(row.Key);
        }

        if (FindLease(leaseBefore) is { Keys.Count: 0 } unused)
        {
            End(unused);
        }

        return true;
    }

    public Lease? FindLease(long id) => leases.Find(id);

    public bool HasCapacityForLeases(int count) => count <= leases.RemainingCapacity;

    /// <summary>Renews a lease with a new TTL, or grants it if it does not exist.</summary>
    public void Regrant(long id, long ttlSeconds)
    {
        if (FindLease(id) is not { } lease)
        {
            Grant(id, ttlSeconds);
            return;
        }

        lease.TtlSeconds = ttlSeconds;
        Renew(lease);
        _hash.Add((ulong)ttlSeconds, _entry.Index.Value);
    }

    public void Grant(long id, long ttlSeconds)
    {
        Invariant.Holds(!leases.IsFull, "A grant is checked before it is applied.");
        leases.Add(id, ttlSeconds, _entry.Index.Value, Owner);
        AddToHash(id, CommandKind.LeaseGrant);
        _hash.Add((ulong)ttlSeconds, _entry.Index.Value);
        LeaseChanged?.Invoke(new LeaseChange(id, ttlSeconds, _entry.Index.Value));
    }

    /// <summary>Grants the lease for a put with a TTL. The caller has checked the lease limits.</summary>
    public long GrantOwn(ReadOnlySpan<byte> key, long ttlSeconds)
    {
        var id = OwnLease.FreeId(key, _entry.Index.Value, leases);
        Grant(id, ttlSeconds);
        return id;
    }

    /// <summary>Revokes the per-key TTL leases that the finished command has left without keys.</summary>
    public void RevokeDetachedLeases()
    {
        while (_detachedLeases.TryDequeue(out var id))
        {
            if (FindLease(id) is { Keys.Count: 0 } unused)
            {
                End(unused);
            }
        }
    }

    /// <summary>Records a checkpoint of a lease's remaining TTL.</summary>
    public void CheckpointLease(Lease lease, long seconds)
    {
        lease.SecondsLeft = seconds;
        leases.Touch(lease);
        AddToHash(lease.Id, CommandKind.LeaseCheckpoint);
        _hash.Add((ulong)seconds, lease.RenewedAt);
        LeaseChanged?.Invoke(new LeaseChange(lease.Id, seconds, lease.RenewedAt));
    }

    public void Renew(Lease lease)
    {
        lease.RenewedAt = _entry.Index.Value;
        lease.SecondsLeft = lease.TtlSeconds;
        leases.Touch(lease);
        AddToHash(lease.Id, CommandKind.LeaseRenew);
        LeaseChanged?.Invoke(new LeaseChange(lease.Id, lease.TtlSeconds, lease.RenewedAt));
    }

    /// <summary>Revokes a lease and deletes its keys.</summary>
    /// <returns>How many keys were deleted.</returns>
    public long End(Lease lease)
    {
        leases.Remove(lease);
        foreach (var key in lease.Keys)
        {
            DeleteExisting(key);
        }

        AddToHash(lease.Id, CommandKind.LeaseRevoke);
        LeaseChanged?.Invoke(new LeaseChange(lease.Id, 0, lease.RenewedAt));
        return lease.Keys.Count;
    }

    public void Compact(long revision)
    {
        engine.Compact(revision);
        _compactedRevision = revision;
        _hash.Add((ulong)revision, (ulong)CommandKind.Compact);
    }

    public long ExpireSessions(ulong lastUsedBefore, bool isFair) => sessions.Expire(lastUsedBefore, isFair, ref _hash);

    public SessionLookup FindResponse(
        SessionStamp stamp, ulong fingerprint, LogIndex index, out CommandResult result) =>
        sessions.Find(stamp, fingerprint, index, ref _hash, out result);

    public void RecordResponse(SessionStamp stamp, ulong fingerprint, LogIndex index, in CommandResult result) =>
        sessions.Record(stamp, Owner, fingerprint, index, result, ref _hash, Auth.State.Revision);

    public void OpenSession(SessionStamp stamp, LogIndex index) => sessions.Open(stamp, Owner, index, ref _hash);

    /// <summary>
    /// Opens a view of the state before this command, for reads at an old revision. The first call must precede the
    /// command's first write.
    /// </summary>
    public override IEngineView OpenHistory()
    {
        if (_history is not null)
        {
            return _history;
        }

        Invariant.Holds(_writes == 0, "A partly applied command is never published.");
        if (engine.Applied != _appliedBefore)
        {
            // Publish the earlier entries so that the view includes them. That is safe, since they are committed.
            records?.StageState();
            Quotas.StageUse();
            engine.Publish(_appliedBefore, _before);
        }

        _history = engine.OpenView();
        return _history;
    }

    public override void CloseHistory()
    {
        _history?.Dispose();
        _history = null;
    }

    private void Put(
        ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long lease, bool isUpdate, in RowHeader previous)
    {
        Invariant.Holds(value.Length <= CommandLimits.Ceiling.ValueBytes, "A value in the log has at most 32 MiB.");
        var header = NextHeader(key, lease, isUpdate, previous);
        engine.Put(key, value, header);
        Written?.Invoke(new Row(key, value, header));
        _writes++;
        _hash.Add(key);
        _hash.Add(value);
        _hash.Add(header.CreateRevision, header.Version);
        if (lease != 0)
        {
            _hash.Add((ulong)lease, (ulong)CommandFlags.Lease);
        }

        var leaseBefore = isUpdate ? previous.Lease : 0;
        if (lease != leaseBefore)
        {
            Detach(leaseBefore, key);
            leases.Attach(lease, key);
        }
    }

    private RowHeader NextHeader(ReadOnlySpan<byte> key, long lease, bool isUpdate, in RowHeader previous)
    {
        Invariant.Holds(key.Length is > 0 and <= KvLimits.KeyBytesMax, "A key in the log has 1 to 65535 bytes.");
        KeysPut++;
        Counts?.Change(key, isUpdate ? 0 : 1);
        var main = _before + 1;
        var create = isUpdate ? previous.CreateRevision : main;
        var version = isUpdate ? previous.Version + 1 : 1;
        return new RowHeader(new Revision(main, _writes), create, version, lease, false);
    }

    private ReadOnlySpan<byte> AssembleList(in Row previous, ListDelta delta)
    {
        _list.Set(previous);
        return _list.Apply(delta);
    }

    private void AddToHash(long lease, CommandKind kind) => _hash.Add((ulong)lease, (ulong)kind);

    private void DetachFromLease(ReadOnlySpan<byte> key)
    {
        if (leases.Count > 0 && engine.TryGetNewest(key, out var row) && row.Header.Lease != 0)
        {
            Detach(row.Header.Lease, key);
        }
    }

    private void Detach(long lease, ReadOnlySpan<byte> key)
    {
        leases.Detach(lease, key);
        if (ClusterVersion >= Kv.ClusterVersion.Unattended && OwnLease.IsOf(key, lease))
        {
            _detachedLeases.Enqueue(lease);
        }
    }

    private void DeleteExisting(ReadOnlySpan<byte> key)
    {
        DetachFromLease(key);
        if (Quotas.State.Find(key) is { } use)
        {
            Quotas.Count(use, Growth.Of(key.Length, LengthOf(key), null));
        }

        var revision = new Revision(_before + 1, _writes);
        engine.Delete(key, revision);
        KeysDeleted++;
        Counts?.Change(key, -1);
        Written?.Invoke(new Row(key, default, new RowHeader(revision, 0, 0, 0, IsTombstone: true)));
        _writes++;
        _hash.Add(key);
        _hash.Add((ulong)_writes, (ulong)CommandKind.DeleteRange);
    }

    /// <summary>
    /// The part of a range after a key. A key's immediate successor is that key followed by a zero byte.
    /// </summary>
    private static KeyRange RangeAfter(byte[] key, KeyRange range)
    {
        byte[] start = [.. key, 0];
        return range.IsUnbounded ? KeyRange.From(start) : KeyRange.Between(start, range.End);
    }

    private readonly struct DeletedRows(List<KeyValue>? previous, KvState state) : IRowVisitor
    {
        public List<byte[]> Keys { get; } = [];

        public bool Visit(in Row row)
        {
            if (row.Header.IsTombstone)
            {
                return true;
            }

            Keys.Add(row.Key.ToArray());
            if (previous is not null && state.Budget.TryCopy(row, isOfRange: true) is { } copy)
            {
                previous.Add(copy);
            }

            return Keys.Count < DeletedKeysBatchMax;
        }
    }
}
