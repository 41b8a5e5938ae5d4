using System.Buffers.Binary;
using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// Stores sessions, leases, alarms and the state hash in a persistent engine, so that they are consistent with the rows
/// after a restart.
/// </summary>
internal sealed class MetadataPersister
{
    private const int StateBytes = 1 + 8 + 8 + 8;
    private const byte StateVersion = 1;
    private const byte StateVersionWithClusterVersion = 2;

    private readonly IEngine _engine;
    private readonly SessionTable _sessions;
    private readonly LeaseTable _leases;
    private readonly AlarmTable _alarms;
    private readonly ChangedRecords _changed = new();
    private ulong _hash;

    public MetadataPersister(IEngine engine, SessionTable sessions, LeaseTable leases, AlarmTable alarms)
    {
        _engine = engine;
        _sessions = sessions;
        _leases = leases;
        _alarms = alarms;
    }

    /// <summary>The last log entry whose changes have been passed to the storage engine.</summary>
    public EntryId Last { get; private set; }

    /// <summary>The encoded membership as of <see cref="Last"/>; empty if no entry has set one.</summary>
    public byte[] Members { get; private set; } = [];

    /// <summary>The cluster version as of <see cref="Last"/>.</summary>
    public int ClusterVersion { get; private set; } = Kv.ClusterVersion.Initial;

    /// <summary>Fills the tables from the engine. At startup, call it before <see cref="StartTracking"/>.</summary>
    /// <returns>The stored state hash.</returns>
    /// <exception cref="EngineCorruptException">The records are inconsistent.</exception>
    public ulong Load()
    {
        (Last, _hash, ClusterVersion) = ReadState(_engine);
        Check(Last.Index == _engine.Applied, "its state and its rows are at different log entries");
        Members = ReadMembers(_engine);
        _engine.ScanRecords(RecordTable.Alarms, (_, content) => ReadAlarms(content));
        LoadSessions();
        _engine.ScanRecords(RecordTable.Leases, (id, content) => RecordCodec.ReadLease(id, content, _leases));
        _engine.ScanRecords(RecordTable.LeasedKeys, (id, _) =>
        {
            var lease = BinaryPrimitives.ReadInt64BigEndian(id);
            Check(_leases.Find(lease) is not null, "a key is attached to a missing lease");
            _leases.Attach(lease, id[8..]);
        });
        _changed.Clear(); // If tracking is already on, the loaded records were wrongly recorded as changes.
        return _hash;
    }

    /// <exception cref="EngineCorruptException">The records are inconsistent.</exception>
    public AuthState LoadAuth()
    {
        var loader = new AuthLoader();
        _engine.ScanRecords(RecordTable.Auth, loader.Add);
        return loader.Build();
    }

    /// <exception cref="EngineCorruptException">The record is malformed.</exception>
    public Migration? LoadMigration()
    {
        Migration? migration = null;
        _engine.ScanRecords(RecordTable.Migration, (_, content) =>
        {
            migration = Migration.Decode(content.ToArray());
            Check(migration is not null, "the migration is malformed");
        });
        return migration;
    }

    public void Stage(Migration? migration)
    {
        if (migration is not null)
        {
            _engine.PutRecord(RecordTable.Migration, default, migration.Encode());
        }
    }

    public void Stage(params IEnumerable<AuthRecord> records)
    {
        foreach (var (id, content) in records)
        {
            if (content.Length > 0)
            {
                _engine.PutRecord(RecordTable.Auth, id, content);
            }
            else
            {
                _engine.DeleteRecord(RecordTable.Auth, id);
            }
        }
    }

    /// <summary>Starts tracking the changes of the tables.</summary>
    public void StartTracking()
    {
        _sessions.Changed = _changed;
        _leases.Changed = _changed;
        _alarms.Changed = _changed;
    }

    /// <summary>Discards the pending changes and the membership, before a snapshot is loaded.</summary>
    public void Clear()
    {
        _changed.Clear();
        Members = [];
    }

    public void SetMembers(ReadOnlySpan<byte> members)
    {
        Members = members.ToArray();
        _engine.PutRecord(RecordTable.Members, default, members);
    }

    /// <summary>
    /// Passes the metadata records that a log entry has changed to the storage engine. Call it after the entry has been
    /// completely applied.
    /// </summary>
    public void Stage(EntryId last, ulong hash, int clusterVersion)
    {
        Last = last;
        _hash = hash;
        ClusterVersion = clusterVersion;
        foreach (var client in _changed.Sessions)
        {
            StageSession(client);
        }

        foreach (var (client, sequence) in _changed.Responses)
        {
            StageResponse(client, sequence);
        }

        foreach (var lease in _changed.Leases)
        {
            StageLease(lease);
        }

        foreach (var (lease, key) in _changed.LeasedKeys)
        {
            StageLeasedKey(lease, key);
        }

        if (_changed.HasAlarms)
        {
            _engine.PutRecord(RecordTable.Alarms, default, RecordCodec.Write(_alarms.All));
        }

        _changed.Clear();
    }

    /// <summary>
    /// Passes the current log position, state hash and cluster version to the storage engine. Call it each time before
    /// the engine publishes its pending changes.
    /// </summary>
    public void StageState()
    {
        Span<byte> content = stackalloc byte[StateBytes + 2];
        var isInitial = ClusterVersion == Kv.ClusterVersion.Initial;
        content[0] = isInitial ? StateVersion : StateVersionWithClusterVersion;
        BinaryPrimitives.WriteUInt64LittleEndian(content[1..], Last.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(content[9..], Last.Index.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(content[17..], _hash);
        BinaryPrimitives.WriteUInt16LittleEndian(content[StateBytes..], (ushort)ClusterVersion);
        _engine.PutRecord(RecordTable.State, default, isInitial ? content[..StateBytes] : content);
    }

    internal static void Check(bool condition, string found)
    {
        if (!condition)
        {
            throw new EngineCorruptException($"The engine's records are damaged: {found}.");
        }
    }

    internal static (EntryId Last, ulong Hash, int ClusterVersion) ReadState(IEngine engine)
    {
        (EntryId, ulong, int) state = (default, 0, Kv.ClusterVersion.Initial);
        engine.ScanRecords(RecordTable.State, (_, content) =>
        {
            var hasVersion = content is [StateVersionWithClusterVersion, ..] and { Length: StateBytes + 2 };
            Check(
                hasVersion || (content.Length == StateBytes && content[0] == StateVersion),
                "the state has an unknown format");
            var last = new EntryId(
                new Term(BinaryPrimitives.ReadUInt64LittleEndian(content[1..])),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(content[9..])));
            var version = hasVersion
                ? BinaryPrimitives.ReadUInt16LittleEndian(content[StateBytes..])
                : Kv.ClusterVersion.Initial;
            state = (last, BinaryPrimitives.ReadUInt64LittleEndian(content[17..]), version);
        });
        return state;
    }

    internal static byte[] ReadMembers(IEngine engine)
    {
        byte[] members = [];
        engine.ScanRecords(RecordTable.Members, (_, content) => members = content.ToArray());
        return members;
    }

    private void ReadAlarms(ReadOnlySpan<byte> content)
    {
        foreach (var alarm in RecordCodec.ReadAlarms(content))
        {
            _alarms.Raise(alarm);
        }
    }

    private void LoadSessions()
    {
        // Sessions are stored by client id, but must be loaded in order of their last use.
        var sessions = new List<(ulong LastUsed, UInt128 Client, ulong Highest, string Owner)>();
        _engine.ScanRecords(RecordTable.Sessions, (id, content) =>
        {
            Check(id.Length == 16 && content.Length >= 16, "a session has the wrong length");
            sessions.Add((
                BinaryPrimitives.ReadUInt64LittleEndian(content[8..]), BinaryPrimitives.ReadUInt128BigEndian(id),
                BinaryPrimitives.ReadUInt64LittleEndian(content), RecordCodec.ReadOwner(content[16..])));
        });
        sessions.Sort(static (left, right) => left.LastUsed.CompareTo(right.LastUsed));
        foreach (var (lastUsed, client, highest, owner) in sessions)
        {
            Check(_sessions.TryLoad(client, highest, lastUsed, owner) is not null,
                "a session is duplicated or exceeds the session limit");
        }

        _engine.ScanRecords(RecordTable.Answers, (id, content) =>
        {
            var slot = _sessions.SlotOf(BinaryPrimitives.ReadUInt128BigEndian(id));
            Check(
                slot is not null && _sessions.TryLoad(slot.Value, RecordCodec.ReadResponse(id[16..], content)),
                "a response is outside its session's window");
        });
    }

    private void StageSession(UInt128 client)
    {
        Span<byte> id = stackalloc byte[16];
        BinaryPrimitives.WriteUInt128BigEndian(id, client);
        if (_sessions.SlotOf(client) is not { } slot)
        {
            _engine.DeleteRecord(RecordTable.Sessions, id);
            return;
        }

        ref readonly var session = ref _sessions.At(slot);
        Span<byte> content = stackalloc byte[16 + ShortText.BytesMax];
        BinaryPrimitives.WriteUInt64LittleEndian(content, session.Highest);
        BinaryPrimitives.WriteUInt64LittleEndian(content[8..], session.LastUsed);
        var ownerBytes = System.Text.Encoding.UTF8.GetBytes(session.Owner.Name, content[16..]);
        _engine.PutRecord(RecordTable.Sessions, id, content[..(16 + ownerBytes)]);
    }

    private void StageResponse(UInt128 client, ulong sequence)
    {
        Span<byte> id = stackalloc byte[24];
        BinaryPrimitives.WriteUInt128BigEndian(id, client);
        BinaryPrimitives.WriteUInt64BigEndian(id[16..], sequence);
        if (_sessions.ResponseOf(client, sequence) is { } response)
        {
            _engine.PutRecord(RecordTable.Answers, id, RecordCodec.Write(response));
        }
        else
        {
            _engine.DeleteRecord(RecordTable.Answers, id);
        }
    }

    private void StageLease(long id)
    {
        Span<byte> recordId = stackalloc byte[8];
        BinaryPrimitives.WriteInt64BigEndian(recordId, id);
        if (_leases.Find(id) is { } lease)
        {
            _engine.PutRecord(RecordTable.Leases, recordId, RecordCodec.Write(lease));
        }
        else
        {
            _engine.DeleteRecord(RecordTable.Leases, recordId);
        }
    }

    private void StageLeasedKey(long lease, byte[] key)
    {
        var recordId = new byte[8 + key.Length];
        BinaryPrimitives.WriteInt64BigEndian(recordId, lease);
        key.CopyTo(recordId, 8);
        if (_leases.Find(lease)?.Keys.Contains(key) == true)
        {
            _engine.PutRecord(RecordTable.LeasedKeys, recordId, default);
        }
        else
        {
            _engine.DeleteRecord(RecordTable.LeasedKeys, recordId);
        }
    }
}
