using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>Receives a row that was written. The row's spans are valid only during the call.</summary>
internal delegate void RowWritten(in Row row);

/// <summary>
/// The replicated state machine: the key-value store, with its leases, client sessions, users, quotas and alarms. It
/// sits between Raft, which orders and commits log entries, and the storage engine (<see cref="IEngine"/>), which holds
/// the versioned keys. It decodes each entry into a command and executes it.
/// </summary>
/// <remarks>
/// A replica passes each committed entry to <see cref="Apply"/>, which authenticates the sender, deduplicates retries
/// and executes the command on the storage engine. <see cref="Publish"/> then makes the changes visible to readers.
/// <see cref="Capture"/> and <see cref="Restore"/> create and load Raft snapshots. The machine is deterministic and has
/// no clock, so the same log produces the same state on every replica. One thread applies entries; any thread may read
/// views of the engine.
/// </remarks>
internal sealed class KvMachine
{
    /// <summary>The lower bound of <see cref="ResultBytesMax"/>: 4 MiB.</summary>
    public const long ResultBytesMin = 4 << 20;

    private readonly IEngine _engine;
    private readonly SessionTable _sessions;
    private readonly LeaseTable _leases;
    private readonly AlarmTable _alarms = new();
    private readonly HolderTable _holders = new();
    private readonly KvTransaction _kv;

    /// <summary>Persists sessions, leases and other metadata; null for an in-memory engine.</summary>
    private readonly MetadataPersister? _records;

    /// <param name="engine">
    /// The storage engine, which no other state machine may use. If it has persisted state, the machine resumes from
    /// it.
    /// </param>
    /// <param name="options">Settings that must be equal on every replica.</param>
    /// <exception cref="EngineCorruptException">The engine's persisted state is inconsistent.</exception>
    public KvMachine(IEngine engine, KvOptions options)
    {
        Invariant.Holds(
            engine.Applied == LogIndex.Zero || engine.KeepsRecords, "A persistent engine also persists records.");
        _engine = engine;
        _sessions = new SessionTable(options, _holders);
        _leases = new LeaseTable(options.LeasesMax, _holders);
        _records = engine.KeepsRecords ? new MetadataPersister(engine, _sessions, _leases, _alarms) : null;
        _kv = new KvTransaction(engine, _sessions, _leases, _alarms, _records) { Auth = new(OnAuthChanged) };
        if (engine.Applied > LogIndex.Zero)
        {
            LoadPersisted();
        }

        _records?.StartTracking();
    }

    public IEngine Engine => _engine;

    /// <summary>The last entry applied (published or not).</summary>
    public LogIndex Applied { get; private set; }

    /// <summary>
    /// The last applied entry and the encoded membership, as a persistent engine stores them; null for an in-memory
    /// engine. The membership is empty if no entry has set one.
    /// </summary>
    public (EntryId Entry, ReadOnlyMemory<byte> Members)? Kept =>
        _records is { } records ? (records.Last, records.Members) : null;

    /// <summary>The newest revision (published or not).</summary>
    public long Revision => _kv.Revision;

    /// <summary>
    /// A running hash of the effects of all entries. Replicas at the same applied index have the same hash.
    /// </summary>
    public ulong StateHash => _kv.Hash;

    /// <summary>The <see cref="Kv.ClusterVersion"/> as of the last entry applied. Thread-safe.</summary>
    public int ClusterVersion => _kv.ClusterVersion;

    /// <summary>
    /// The users, roles and tokens as of the last applied entry, even if it is not published yet. This state is
    /// therefore never older than the rows that a reader sees. Thread-safe.
    /// </summary>
    public AuthState Auth => _kv.Auth.State;

    /// <summary>The numbers of keys that this instance has put and deleted. They are not replicated state.</summary>
    public (long Put, long Deleted) KeysChanged => (_kv.KeysPut, _kv.KeysDeleted);

    /// <summary>
    /// The import of another store into this one, running or ended, as of the last entry applied; null if there has
    /// been none. Thread-safe.
    /// </summary>
    public Migration? Migration => _kv.Migration;

    /// <summary>The quotas and their usage as of the last entry applied. Thread-safe.</summary>
    public QuotaState Quotas => _kv.Quotas.State;

    /// <summary>
    /// The leases and sessions held per user, possibly including users who no longer hold any. Thread-safe.
    /// </summary>
    public IReadOnlyList<Holder> Holders => _holders.All;

    /// <summary>The user who sent the last entry, if any. Use it only on the applying thread.</summary>
    public string? LastUser => _kv.User?.Name;

    public int SessionCount => _sessions.Count;

    public int LeaseCount => _leases.Count;

    /// <summary>Approximate memory of the leases and their lists of keys. Thread-safe.</summary>
    public long LeaseBytes => _leases.Bytes;

    /// <summary>Approximate memory of the client sessions and their results. Thread-safe.</summary>
    public long SessionBytes => _sessions.Bytes;

    /// <summary>
    /// The bytes that count against the storage quota: the engine's data and the leases. Thread-safe.
    /// </summary>
    public long BytesUsed => _engine.DataBytes + LeaseBytes;

    /// <summary>
    /// The memory limit for the rows of one command's result. If null, the keys and values are limited to
    /// <see cref="RangeQuery.AnswerBytesMax"/>.
    /// </summary>
    /// <remarks>
    /// Replicas may use different limits without their states diverging. A result becomes part of the replicated state
    /// only if it is recorded in a client session, and a result that reaches even the lowest limit,
    /// <see cref="ResultBytesMin"/>, is too large to be recorded.
    /// </remarks>
    public long? ResultBytesMax { get; set; }

    /// <summary>The memory used by the rows of the last entry's result.</summary>
    public long LastResultBytes => _kv.Budget.MemoryBytesUsed;

    /// <summary>
    /// Whether the result of the last applied entry must not be sent to the client. This is the case if the entry is a
    /// retry, and the result recorded for it may belong to a deleted user of the same name. This value may differ
    /// between replicas, so it affects neither the result nor the state hash.
    /// </summary>
    public bool IsLastResultWithheld { get; private set; }

    /// <summary>
    /// Whether the last applied entry is a client's compaction that failed only because the store had already been
    /// compacted that far automatically, to free space. The node reports such a compaction to the client as successful.
    /// This value may differ between replicas.
    /// </summary>
    public bool IsLastCompactionAnticipated => _kv.Trims.IsAnticipated;

    /// <summary>Whether the result of a session's command is recorded. Use it only on the applying thread.</summary>
    public bool HasApplied(SessionStamp stamp) => _sessions.ResponseOf(stamp.Client, stamp.Sequence) is not null;

    /// <summary>
    /// Whether the stamp's sequence number is higher than any that its session has seen, or is 1 for a session that
    /// does not exist yet. Use it only on the applying thread.
    /// </summary>
    public bool IsNew(SessionStamp stamp) =>
        _sessions.SlotOf(stamp.Client) is { } slot ? _sessions.At(slot).Highest < stamp.Sequence : stamp.Sequence == 1;

    /// <summary>The active alarms, sorted by node and then kind. Thread-safe.</summary>
    public IReadOnlyList<Alarm> Alarms => _alarms.All;

    /// <summary>Whether a corruption alarm is active, in which case reads must be refused too. Thread-safe.</summary>
    public bool IsCorrupt => _alarms.IsCorrupt;

    /// <summary>
    /// Sets the single lease observer. It is called immediately for each existing lease, and then for every grant,
    /// renewal and removal, on the applying thread. After a restore, it receives all leases again.
    /// </summary>
    public void FollowLeases(Action<LeaseChange> changed)
    {
        _kv.LeaseChanged = changed;
        ReportLeases();
    }

    /// <summary>
    /// An optional callback for each written row. It runs on the applying thread, before the row is published.
    /// </summary>
    public RowWritten? Written
    {
        get => _kv.Written;
        set => _kv.Written = value;
    }

    /// <summary>
    /// A lease as of the last entry applied; null when there is none. Use it only on the applying thread.
    /// </summary>
    public LeaseView? FindLease(long id, bool withKeys) => _leases.Find(id) is { } lease
        ? ViewOf(lease, withKeys ? [.. lease.Keys] : [])
        : null;

    /// <summary>The ids of all leases, in ascending order. Use it only on the applying thread.</summary>
    public IReadOnlyList<long> LeaseIds() => [.. _leases.All.Select(lease => lease.Id)];

    /// <summary>
    /// The ids of a user's leases in ascending order, up to the limit. Use it only on the applying thread.
    /// </summary>
    public IReadOnlyList<long> LeaseIdsOf(string user, int limit) =>
        [.. _holders.Find(user)?.LeaseIds?.Take(limit) ?? []];

    /// <summary>Finds the lease and session usage of a user. Thread-safe.</summary>
    public Holder? FindHolder(string user) => _holders.Find(user);

    /// <summary>
    /// Predicts whether a put or lease grant would exceed a quota if it were applied next. The node uses this to reject
    /// such a command without writing it to the log. Call it on the applying thread, between entries.
    /// </summary>
    /// <returns>The failed result; null if no quota would be exceeded or the command is of another kind.</returns>
    /// <param name="user">The already authorized sender; null if it is trusted or authentication is off.</param>
    public CommandResult? PreviewQuotas(Command command, AuthUser? user)
    {
        var last = _kv.User;
        _kv.User = user;
        var refusal = command switch
        {
            Put put => Put.Refuse(_kv, put.Key.Span, put.Value.Length, put.TtlSeconds, put.BodyFlags),
            LeaseGrant grant when _leases.Find(grant.Id) is null => _kv.RefuseLeases(1),
            _ => null,
        };
        _kv.User = last;
        return refusal;
    }

    /// <summary>Whether a user may read every key of every lease. Use it only on the applying thread.</summary>
    public bool AreLeasedKeysReadable(AuthUser user) =>
        user.IsRoot || _leases.All.All(lease => user.ReadableKeys.Covers(lease.Keys));

    /// <summary>Applies the next log entry. Its changes are invisible to readers until <see cref="Publish"/>.</summary>
    /// <remarks>
    /// An <see cref="AuthChange"/>, or a transaction that reads at an old revision, first publishes the changes of all
    /// earlier entries.
    /// </remarks>
    /// <returns>The command's result; default for entries that are not commands.</returns>
    /// <exception cref="InvariantException">
    /// The entry is out of order or malformed. This is a bug: stop the replica, and never skip the entry.
    /// </exception>
    public CommandResult Apply(in LogEntry entry)
    {
        Invariant.Holds(entry.Index == Applied.Next, "Entries are applied in log order, each once (paper §5.3).");
        _kv.Begin(Applied, entry.Id);
        _kv.User = null;
        _kv.Budget = ResultBytesMax is { } max
            ? new ResponseBudget(long.MaxValue, Math.Max(max, ResultBytesMin))
            : ResponseBudget.Fixed;
        _kv.Trims.IsAnticipated = false;
        IsLastResultWithheld = false;
        CommandResult result = default;
        switch (entry.Kind)
        {
            case EntryKind.NoOp:
                break;
            case EntryKind.Membership:
                _records?.SetMembers(entry.Payload.Span);
                break;
            case EntryKind.Command:
                result = ApplyCommand(entry.Payload, entry.Index);
                _kv.RevokeDetachedLeases();
                break;
            default:
                throw new InvariantException("An entry's kind is known to every replica that applies it.");
        }

        Applied = entry.Index;
        _kv.AddToHash(entry.Index.Value, ((ulong)entry.Kind << 8) | (ulong)result.Status);
        _kv.AddToHash((ulong)_kv.Revision, (ulong)result.Count);
        _records?.Stage(entry.Id, _kv.Hash, ClusterVersion);
        return _kv.Budget.IsExceeded ? result with { IsDetailDropped = true } : result;
    }

    /// <summary>Makes everything applied so far visible to new views.</summary>
    public void Publish()
    {
        if (_engine.Applied != Applied)
        {
            _records?.StageState();
            _kv.Quotas.StageUse();
            _engine.UseClusterVersion(ClusterVersion);
            _engine.Publish(Applied, _kv.Revision);
        }
    }

    /// <summary>
    /// Captures the state for a snapshot, which can then be written while writes continue. It first publishes the
    /// applied entries, so that rows, sessions and hash are consistent. It is cheap, and runs on the applying thread.
    /// </summary>
    public KvCapture Capture()
    {
        Publish();
        var leases = _leases.All.Select(lease => ViewOf(lease, []));
        return new KvCapture(_engine.OpenView(), _sessions.Capture(), [.. leases], _alarms.All, _kv.Hash)
        {
            ClusterVersion = ClusterVersion,
            Auth = Auth,
            Quotas = [.. Quotas.All],
            Migration = Migration,
        };
    }

    /// <summary>Replaces all state with that of a snapshot.</summary>
    /// <param name="term">The term of the snapshot's last entry. Only a persistent engine needs it.</param>
    /// <param name="members">The encoded membership as of that entry. Only a persistent engine needs it.</param>
    /// <exception cref="EngineCorruptException">
    /// The bytes are not a valid snapshot body. The previous state is already lost, so the caller must restore another
    /// snapshot or stop.
    /// </exception>
    public void Restore(ByteSource source, Term term = default, ReadOnlySpan<byte> members = default)
    {
        _engine.Clear();
        ClearTables();
        using var reader = new SnapshotReader(source);
        var header = reader.ReadTo(_engine, _sessions, _leases, _alarms);
        _kv.Reset(header.Applied, header.Revision, header.CompactedRevision, header.StateHash);
        _kv.ClusterVersion = header.ClusterVersion;
        Applied = header.Applied;
        _records?.SetMembers(members);
        _records?.Stage(ClusterVersion >= Kv.ClusterVersion.Authentication ? AuthRecord.All(reader.Auth) : []);
        _records?.Stage(reader.Migration);
        _records?.Stage(new EntryId(term, Applied), header.StateHash, ClusterVersion);
        _records?.StageState();
        _kv.Quotas.Restore(reader.Quotas);
        _kv.Quotas.StageUse();

        // Publish last, so that no view ever sees a snapshot that turns out to be corrupt.
        _engine.LoadCompacted(header.CompactedRevision);
        _kv.Auth.Load(reader.Auth);
        _kv.Migration = reader.Migration;
        _engine.Publish(header.Applied, header.Revision);
        ReportLeases();
    }

    /// <summary>
    /// Replaces all state with the database files that an <see cref="IFileEngine"/> received from a peer.
    /// </summary>
    /// <returns>False, with nothing changed, if a reader keeps a view of the engine open.</returns>
    public bool TrySwitchToFiles()
    {
        Publish();
        return ((IFileEngine)_engine).TrySwitchToFiles(() =>
        {
            ClearTables();
            LoadPersisted();
            _engine.UseClusterVersion(ClusterVersion);
            ReportLeases();
        });
    }

    /// <summary>
    /// Reads the last applied entry and the membership (see <see cref="Kept"/>) directly from an engine, without
    /// loading its sessions and leases.
    /// </summary>
    /// <exception cref="EngineCorruptException">A record is malformed.</exception>
    public static (EntryId Entry, ReadOnlyMemory<byte> Members) KeptBy(IEngine engine) =>
        (MetadataPersister.ReadState(engine).Last, MetadataPersister.ReadMembers(engine));

    private void ClearTables()
    {
        _sessions.Clear();
        _leases.Clear();
        _alarms.Clear();
        _holders.Clear();
        _records?.Clear();
    }

    private void LoadPersisted()
    {
        var records = _records ?? throw new InvariantException("A persistent engine also persists records.");
        _kv.Reset(_engine.Applied, _engine.Revision, _engine.CompactedRevision, records.Load());
        _kv.ClusterVersion = records.ClusterVersion;
        _kv.Auth.Load(records.LoadAuth());
        _kv.Migration = records.LoadMigration();
        _kv.Quotas.Load();
        Applied = _engine.Applied;
    }

    private void ReportLeases()
    {
        _kv.LeaseChanged?.Invoke(default);
        foreach (var lease in _leases.All)
        {
            _kv.LeaseChanged?.Invoke(new LeaseChange(lease.Id, lease.SecondsLeft, lease.RenewedAt));
        }
    }

    /// <summary>Returns the users and roles that these commands would produce, without changing this machine.</summary>
    public AuthState PreviewAuth(IEnumerable<Command> commands)
    {
        using var engine = MemoryEngine.Create();
        var scratch = new KvMachine(engine, new KvOptions());
        scratch._kv.Auth.Load(Auth);
        scratch._kv.ClusterVersion = Kv.ClusterVersion.Authentication;
        foreach (var command in commands.Select(command => command with { Session = null }))
        {
            var payload = new byte[CommandCodec.Size(command)];
            CommandCodec.Encode(command, payload);
            var id = new EntryId(new Term(1), new LogIndex(scratch.Applied.Value + 1));
            scratch.Apply(new LogEntry(id, EntryKind.Command, payload));
        }

        return scratch.Auth;
    }

    private static LeaseView ViewOf(Lease lease, IReadOnlyList<byte[]> keys) =>
        new(lease.Id, lease.TtlSeconds, lease.RenewedAt, keys)
        {
            SecondsLeft = lease.SecondsLeft,
            Owner = lease.Owner.Name,
        };

    private CommandResult ApplyCommand(ReadOnlyMemory<byte> payload, LogIndex index)
    {
        var input = new ByteReader(payload);
        var envelope = CommandCodec.ReadEnvelope(ref input);
        Invariant.Holds(!input.IsFailed, "A command in the log has a well-formed envelope of a known version.");
        var refusal = envelope.Authenticate(Auth, out var user);
        _kv.User = user;
        // From cluster version 6 on, a denied command opens no session, since that could evict another user's session.
        var opensForRefused = ClusterVersion < Kv.ClusterVersion.Quotas;
        if (refusal is not CommandStatus.Ok)
        {
            if (envelope.Session is { } refused)
            {
                // Do the lookup even at cluster versions that do not open a session here, because it also marks an
                // existing session as recently used.
                var lookup = _kv.FindResponse(refused, 0, index, out _);
                if (lookup is SessionLookup.Run && opensForRefused)
                {
                    _kv.OpenSession(refused, index);
                }
            }

            return new CommandResult(refusal, _kv.Revision);
        }

        if (envelope.Session is not { } stamp)
        {
            return Run(envelope, ref input);
        }

        var fingerprint = envelope.Fingerprint(input.Rest);
        if (_kv.FindResponse(stamp, fingerprint, index, out var result) == SessionLookup.Decided)
        {
            if (user is not null && envelope.IsBlindPut && result != new CommandResult(result.Status, result.Revision))
            {
                // The result of a put without ReturnPrevious has only a status and a revision. This recorded result has
                // more, so it belongs to a different command, and the sender has forged that command's fingerprint. Do
                // not reveal the result.
                return new CommandResult(CommandStatus.SequenceReused, _kv.Revision);
            }

            IsLastResultWithheld =
                user is not null && result.Revision != 0 && MayBeOfFormerUser(stamp, user, result, envelope, input);

            // A result with revision 0 is a refusal by the session table, not a recorded result. Fill in the current
            // revision.
            return result.Revision == 0 ? result with { Revision = _kv.Revision } : result;
        }

        result = Run(envelope, ref input);
        switch (result.Status)
        {
            case CommandStatus.PermissionDenied or CommandStatus.QuotaExceeded when !opensForRefused:
                break;
            case CommandStatus.SpaceExceeded or CommandStatus.ClusterCorrupt or CommandStatus.PermissionDenied
                or CommandStatus.Migrating:
                // Open the session so that the client's next command finds it. Record no result, so that a retry of
                // this command can still run.
                _kv.OpenSession(stamp, index);
                break;
            default:
                _kv.RecordResponse(stamp, fingerprint, index, result);
                break;
        }

        return result;
    }

    /// <summary>
    /// Returns whether the result recorded for a retried command may belong to a deleted user with the sender's name.
    /// </summary>
    /// <remarks>
    /// The command's fingerprint cannot tell the two users apart: it includes only the user name, and replicating more
    /// would need a new cluster version. If this replica applied the user's creation or the original command, the
    /// method checks whether the result was recorded at an earlier auth revision than the user was created. Otherwise
    /// it returns true if the result contains stored data and the sender is not permitted to run the command.
    /// </remarks>
    private bool MayBeOfFormerUser(
        SessionStamp stamp, AuthUser user, in CommandResult result, in CommandEnvelope envelope, ByteReader body)
    {
        var recordedAt = _sessions.ResponseOf(stamp.Client, stamp.Sequence)?.AuthRevision ?? 0;
        var createdAt = _kv.Auth.CreatedAt(user.Name);
        return recordedAt != 0 || createdAt != 0
            ? recordedAt < (uint)createdAt
            : (result.Detail is not null || result.IsDetailDropped)
                && !user.Permits(CommandCodec.ReadBody(envelope.Kind, envelope.BodyFlags, ref body, depth: 0), null);
    }

    private CommandResult Run(in CommandEnvelope envelope, ref ByteReader input)
    {
        var isMigrating = _kv.Migration is { RefusesWrites: true };
        if (envelope.Kind == CommandKind.Put && _alarms.IsEmpty && !isMigrating)
        {
            return Put.ApplyEncoded(_kv, ref input, envelope.BodyFlags);
        }

        var command = CommandCodec.ReadBody(envelope.Kind, envelope.BodyFlags, ref input, depth: 0);
        Invariant.Holds(command is not null && input.IsComplete, "A command in the log is known and well formed.");
        if (envelope.Session is not null && command is Txn { SortsByOmittedValues: true })
        {
            // Use the response size limit that is the same on every replica. This transaction sorts by values that it
            // does not return, so even a truncated result may be small enough to be recorded in the client's session.
            // All replicas must then record the same result.
            _kv.Budget = ResponseBudget.Fixed;
        }

        if (command is AuthChange or ImportAuth)
        {
            // Make the changes of earlier entries visible to readers first. A new permission takes effect at once, and
            // must not let a user read rows that those entries have deleted.
            Publish();
        }

        var isDenied = _kv.User is { } user && !user.Permits(command, _leases);
        var refusal = isDenied ? CommandStatus.PermissionDenied
            : isMigrating && command is Put or Append or DeleteRange or Txn { IsReadOnly: false } or Compact
                or LeaseGrant or LeaseRenew or LeaseRevoke or AuthChange ? CommandStatus.Migrating
            : _alarms.Check(command);
        return refusal == CommandStatus.Ok ? command.Apply(_kv) : new CommandResult(refusal, _kv.Revision);
    }

    private void OnAuthChanged(AuthRecord record)
    {
        var (id, content) = record.Digest();
        _kv.AddToHash(id, content);
        _records?.Stage(record);
    }
}
