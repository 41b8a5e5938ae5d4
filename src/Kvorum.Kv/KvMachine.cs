using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>Hears of a row that was written; its spans are valid during the call.</summary>
public delegate void RowWritten(in Row row);

/// <summary>
/// The replicated state machine: same log, same state, same bytes. One thread applies; any thread reads views of the
/// engine.
/// </summary>
public sealed class KvMachine
{
    /// <summary>The least <see cref="ResultBytesMax"/>: 4 MiB.</summary>
    public const long ResultBytesMin = 4 << 20;

    private readonly IEngine _engine;
    private readonly SessionTable _sessions;
    private readonly LeaseTable _leases;
    private readonly AlarmTable _alarms = new();
    private readonly HolderTable _holders = new();
    private readonly KvTransaction _kv;

    /// <summary>Null when the engine forgets everything with the process.</summary>
    private readonly RecordKeeper? _records;

    /// <param name="engine">
    /// Used by this state machine alone. One that still has its rows from an earlier process goes on from there.
    /// </param>
    /// <param name="options">Equal on every replica.</param>
    /// <exception cref="EngineCorruptException">What the engine kept does not fit together.</exception>
    public KvMachine(IEngine engine, KvOptions options)
    {
        Invariant.Holds(
            engine.Applied == LogIndex.Zero || engine.KeepsRecords, "Who keeps rows keeps what goes with them.");
        _engine = engine;
        _sessions = new SessionTable(options, _holders);
        _leases = new LeaseTable(options.LeasesMax, _holders);
        _records = engine.KeepsRecords ? new RecordKeeper(engine, _sessions, _leases, _alarms) : null;
        _kv = new KvTransaction(engine, _sessions, _leases, _alarms, _records) { Auth = new(OnAuthChanged) };
        if (engine.Applied > LogIndex.Zero)
        {
            LoadKept();
        }

        _records?.Follow();
    }

    public IEngine Engine => _engine;

    /// <summary>The last entry applied (published or not).</summary>
    public LogIndex Applied { get; private set; }

    /// <summary>
    /// What an engine that keeps its rows says of the last entry applied: which one it was, and the members as the log
    /// has them (empty: no entry named any). Null when the engine forgets everything with the process.
    /// </summary>
    public (EntryId Entry, ReadOnlyMemory<byte> Members)? Kept =>
        _records is { } records ? (records.Last, records.Members) : null;

    /// <summary>The newest revision (published or not).</summary>
    public long Revision => _kv.Revision;

    /// <summary>
    /// Running hash over the effects of every entry so far: equal at equal applied index on every replica.
    /// </summary>
    public ulong StateHash => _kv.Hash;

    /// <summary>The <see cref="Kv.ClusterVersion"/> as of the last entry applied. Any thread.</summary>
    public int ClusterVersion => _kv.ClusterVersion;

    /// <summary>Users, roles and tokens as of the last entry applied, never older than a view. Any thread.</summary>
    public AuthState Auth => _kv.Auth.State;

    /// <summary>Keys put and deleted by the entries that this instance applied; not part of the state.</summary>
    public (long Put, long Deleted) KeysChanged => (_kv.KeysPut, _kv.KeysDeleted);

    /// <summary>The migration into this store, finished or not, as of the last entry applied. Any thread.</summary>
    public Migration? Migration => _kv.Migration;

    /// <summary>The quotas and their use as of the last entry applied. Any thread.</summary>
    public QuotaState Quotas => _kv.Quotas.State;

    /// <summary>Who holds the leases and sessions. Some may hold nothing any more. Any thread.</summary>
    public IReadOnlyList<Holder> Holders => _holders.All;

    /// <summary>The user who sent the last entry, if any. On the applying thread.</summary>
    public string? LastUser => _kv.User?.Name;

    public int SessionCount => _sessions.Count;

    public int LeaseCount => _leases.Count;

    /// <summary>Approximate memory of the leases and their lists of keys. Any thread.</summary>
    public long LeaseBytes => _leases.Bytes;

    /// <summary>Approximate memory of the client sessions and their results. Any thread.</summary>
    public long SessionBytes => _sessions.Bytes;

    /// <summary>What counts against the quota: the engine's data and the leases. Any thread.</summary>
    public long BytesUsed => _engine.DataBytes + LeaseBytes;

    /// <summary>
    /// The memory that the rows of one result may take; null for <see cref="RangeQuery.AnswerBytesMax"/> of keys and
    /// values. Replicas may differ in it: a result that reaches <see cref="ResultBytesMin"/> is too large for a session
    /// to record, however many more rows it has.
    /// </summary>
    public long? ResultBytesMax { get; set; }

    /// <summary>The memory that the rows in the result of the last entry take.</summary>
    public long LastResultBytes => _kv.Budget.MemoryBytesUsed;

    /// <summary>
    /// The last entry's result may be a former user's, and its sender must not get it. Replicas can differ in this, so
    /// it affects neither the result nor the state hash.
    /// </summary>
    public bool IsLastResultWithheld { get; private set; }

    /// <summary>
    /// The last entry is a compaction that failed only because a trim came first, so its sender is told of success.
    /// Replicas can differ in this, too.
    /// </summary>
    public bool IsLastCompactionAnticipated => _kv.Trims.IsAnticipated;

    /// <summary>Whether the result of a session's command is recorded. On the applying thread.</summary>
    public bool HasApplied(SessionStamp stamp) => _sessions.AnswerOf(stamp.Client, stamp.Sequence) is not null;

    /// <summary>Whether a stamp opens its session or is beyond all it has seen. On the applying thread.</summary>
    public bool IsNew(SessionStamp stamp) =>
        _sessions.SlotOf(stamp.Client) is { } slot ? _sessions.At(slot).Highest < stamp.Sequence : stamp.Sequence == 1;

    /// <summary>The alarms that stand, by rising node, then kind. Any thread.</summary>
    public IReadOnlyList<Alarm> Alarms => _alarms.All;

    /// <summary>Whether an alarm says so: then reads are to be refused, too. Any thread.</summary>
    public bool IsCorrupt => _alarms.IsCorrupt;

    /// <summary>
    /// Lets one caller hear of all leases there are, then, on the applying thread, of every one that is granted,
    /// renewed or gone. After a restore it hears of all anew.
    /// </summary>
    public void FollowLeases(Action<LeaseChange> changed)
    {
        _kv.LeaseChanged = changed;
        TellLeases();
    }

    /// <summary>
    /// Hears, on the applying thread, of every row as it is written, before it is published; null when nobody watches.
    /// </summary>
    public RowWritten? Written
    {
        get => _kv.Written;
        set => _kv.Written = value;
    }

    /// <summary>A lease as of the last entry applied; null when there is none. On the applying thread.</summary>
    public LeaseView? FindLease(long id, bool withKeys) => _leases.Find(id) is { } lease
        ? ViewOf(lease, withKeys ? [.. lease.Keys] : [])
        : null;

    /// <summary>The ids of all leases, rising. On the applying thread.</summary>
    public IReadOnlyList<long> LeaseIds() => [.. _leases.All.Select(lease => lease.Id)];

    /// <summary>The lowest ids of the leases that a user holds, rising. On the applying thread.</summary>
    public IReadOnlyList<long> LeaseIdsOf(string user, int limit) =>
        [.. _holders.Find(user)?.LeaseIds?.Take(limit) ?? []];

    /// <summary>Any thread.</summary>
    public Holder? FindHolder(string user) => _holders.Find(user);

    /// <summary>
    /// What a quota would answer if a put or a grant were the next entry; null if nothing, and for other commands. It
    /// spares the log a command that is bound to fail. On the applying thread, between entries.
    /// </summary>
    /// <param name="user">The sender, who may run the command; null if it is trusted or authentication is off.</param>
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

    /// <summary>Whether a user may read every key of every lease. On the applying thread.</summary>
    public bool AreLeasedKeysReadable(AuthUser user) =>
        user.IsRoot || _leases.All.All(lease => user.ReadableKeys.Covers(lease.Keys));

    /// <summary>Applies one entry, in log order. Not visible to views before <see cref="Publish"/>.</summary>
    /// <remarks>
    /// An <see cref="AuthChange"/>, or a transaction that reads at an old revision, publishes the entries before it.
    /// </remarks>
    /// <returns>The command's result; default for entries that are not commands.</returns>
    /// <exception cref="InvariantException">
    /// The entry is out of order or malformed: a bug; stop the replica, never skip.
    /// </exception>
    public CommandResult Apply(in LogEntry entry)
    {
        Invariant.Holds(entry.Index == Applied.Next, "Entries are applied in log order, each once (paper §5.3).");
        _kv.Begin(Applied, entry.Id);
        _kv.User = null;
        _kv.Budget = ResultBytesMax is { } max
            ? new ResponseBudget(long.MaxValue, Math.Max(max, ResultBytesMin))
            : ResponseBudget.Fixed;
        IsLastResultWithheld = _kv.Trims.IsAnticipated = false;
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
                _kv.EndLeftLeases();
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
    /// Captures the state for a snapshot without stopping writes: cheap, on the applying thread. Publishes what was
    /// applied, so that rows, sessions and hash are of one moment.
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

    /// <summary>Replaces all state by a snapshot's.</summary>
    /// <param name="term">That of the snapshot's last entry; only an engine that keeps its rows needs it.</param>
    /// <param name="members">The members as of that entry, as the log has them; likewise.</param>
    /// <exception cref="EngineCorruptException">
    /// The bytes are not a snapshot body. The state is lost then: restore another snapshot, or stop.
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

        // Last, so that no view ever shows a body that turns out to be damaged.
        _engine.LoadCompacted(header.CompactedRevision);
        _kv.Auth.Load(reader.Auth);
        _kv.Migration = reader.Migration;
        _engine.Publish(header.Applied, header.Revision);
        TellLeases();
    }

    /// <summary>Replaces all state by the files that an <see cref="IFileEngine"/> has received.</summary>
    /// <returns>False, with nothing changed, if a view stays open.</returns>
    public bool TrySwitchToFiles()
    {
        Publish();
        return ((IFileEngine)_engine).TrySwitchToFiles(() =>
        {
            ClearTables();
            LoadKept();
            _engine.UseClusterVersion(ClusterVersion);
            TellLeases();
        });
    }

    /// <summary>What <see cref="Kept"/> would be on this engine, without loading its sessions and leases.</summary>
    /// <exception cref="EngineCorruptException">A record is malformed.</exception>
    public static (EntryId Entry, ReadOnlyMemory<byte> Members) KeptBy(IEngine engine) =>
        (RecordKeeper.ReadState(engine).Last, RecordKeeper.ReadMembers(engine));

    private void ClearTables()
    {
        _sessions.Clear();
        _leases.Clear();
        _alarms.Clear();
        _holders.Clear();
        _records?.Clear();
    }

    private void LoadKept()
    {
        var records = _records ?? throw new InvariantException("Who keeps rows keeps what goes with them.");
        _kv.Reset(_engine.Applied, _engine.Revision, _engine.CompactedRevision, records.Load());
        _kv.ClusterVersion = records.ClusterVersion;
        _kv.Auth.Load(records.LoadAuth());
        _kv.Migration = records.LoadMigration();
        _kv.Quotas.Load();
        Applied = _engine.Applied;
    }

    private void TellLeases()
    {
        _kv.LeaseChanged?.Invoke(default);
        foreach (var lease in _leases.All)
        {
            _kv.LeaseChanged?.Invoke(new LeaseChange(lease.Id, lease.SecondsLeft, lease.RenewedAt));
        }
    }

    /// <summary>The users and roles as they would be after these commands. This machine is not changed.</summary>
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
        var opensForRefused = ClusterVersion < Kv.ClusterVersion.Quotas; // Later, they displace nobody's session.
        if (refusal is not CommandStatus.Ok)
        {
            if (envelope.Session is { } refused && _kv.FindAnswer(refused, 0, index, out _) is SessionAnswer.Run
                && opensForRefused)
            {
                _kv.OpenSession(refused, index);
            }

            return new CommandResult(refusal, _kv.Revision);
        }

        if (envelope.Session is not { } stamp)
        {
            return Run(envelope, ref input);
        }

        var fingerprint = envelope.Fingerprint(input.Rest);
        if (_kv.FindAnswer(stamp, fingerprint, index, out var result) == SessionAnswer.Answered)
        {
            if (user is not null && envelope.IsBlindPut && result != new CommandResult(result.Status, result.Revision))
            {
                return new CommandResult(CommandStatus.SequenceReused, _kv.Revision); // A forged fingerprint.
            }

            IsLastResultWithheld =
                user is not null && result.Revision != 0 && MayBeOfFormerUser(stamp, user, result, envelope, input);

            // A refusal was not recorded under this sequence, so it has no revision of its own.
            return result.Revision == 0 ? result with { Revision = _kv.Revision } : result;
        }

        result = Run(envelope, ref input);
        switch (result.Status)
        {
            case CommandStatus.PermissionDenied or CommandStatus.QuotaExceeded when !opensForRefused:
                break;
            case CommandStatus.SpaceExceeded or CommandStatus.ClusterCorrupt or CommandStatus.PermissionDenied
                or CommandStatus.Migrating:
                _kv.OpenSession(stamp, index); // For the next command; this one may still come again, and run.
                break;
            default:
                _kv.RecordAnswer(stamp, fingerprint, index, result);
                break;
        }

        return result;
    }

    /// <summary>
    /// A fingerprint holds only a user's name, so a user who was deleted and created again matches the former user's
    /// results. Stored state cannot tell them apart without a new cluster version, but this replica can if it applied
    /// the creation or the command itself. Otherwise it withholds stored data from a user who may not run the command.
    /// </summary>
    private bool MayBeOfFormerUser(
        SessionStamp stamp, AuthUser user, in CommandResult result, in CommandEnvelope envelope, ByteReader body)
    {
        var recordedAt = _sessions.AnswerOf(stamp.Client, stamp.Sequence)?.AuthRevision ?? 0;
        var createdAt = _kv.Auth.CreatedAt(user.Name);
        return recordedAt != 0 || createdAt != 0
            ? recordedAt < (uint)createdAt
            : (result.Detail is not null || result.IsDetailDropped)
                && !user.Permits(CommandCodec.ReadBody(envelope.Kind, envelope.BodyFlags, ref body, depth: 0), null);
    }

    private CommandResult Run(in CommandEnvelope envelope, ref ByteReader input)
    {
        var isMigrating = _kv.Migration is { RefusesWrites: true };
        if (envelope.Kind == CommandKind.Put && _alarms.IsQuiet && !isMigrating)
        {
            return Put.ApplyEncoded(_kv, ref input, envelope.BodyFlags);
        }

        var command = CommandCodec.ReadBody(envelope.Kind, envelope.BodyFlags, ref input, depth: 0);
        Invariant.Holds(command is not null && input.IsComplete, "A command in the log is known and well formed.");
        if (envelope.Session is not null && command is Txn { SortsByOmittedValues: true })
        {
            _kv.Budget = ResponseBudget.Fixed; // A cut result may be small enough to record: all must cut alike.
        }

        if (command is AuthChange or ImportAuth)
        {
            Publish(); // A grant must not expose rows that earlier entries have deleted.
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
