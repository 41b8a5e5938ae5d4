using System.Buffers;
using System.Buffers.Binary;
using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>
/// Reads a snapshot body. The enclosing file has the checksums. This class bounds every length before allocating, and
/// verifies the ordering that the engine and the session table rely on.
/// </summary>
internal sealed class SnapshotReader(ByteSource source) : IDisposable
{
    private byte[] _buffer = LargeArray.Rent(SnapshotFormat.ChunkBytes);
    private int _start;
    private int _end;
    private byte[] _previousKey = [];
    private int _previousKeyLength;
    private Revision _previousRevision;
    private long _previousLease;
    private int _previousValueLength;
    private bool _isPreviousLive;
    private readonly ListBuffer _previousValue = new();
    private readonly List<(long Lease, byte[] Key)> _leased = [];

    /// <summary>The snapshot's users, roles and tokens, set by <see cref="ReadTo"/>.</summary>
    public AuthState Auth { get; private set; } = AuthState.Empty;

    /// <summary>The snapshot's migration, if it has one, set by <see cref="ReadTo"/>.</summary>
    public Migration? Migration { get; private set; }

    /// <summary>The quotas and their usage, set by <see cref="ReadTo"/>.</summary>
    public QuotaState Quotas { get; private set; } = QuotaState.Empty;

    /// <summary>
    /// Loads the snapshot into the engine and the tables. The caller must then publish the engine's state.
    /// </summary>
    public SnapshotHeader ReadTo(IEngine engine, SessionTable sessions, LeaseTable leases, AlarmTable alarms)
    {
        var header = ReadHeader();
        engine.UseClusterVersion(header.ClusterVersion);
        Quotas = header.Version >= SnapshotFormat.VersionWithQuotas ? ReadQuotas() : QuotaState.Empty;
        ReadRows(engine, header);
        ReadSessions(sessions, header);
        Check(Take(1)[0] == SnapshotFormat.EndTag, "the end mark after the sessions is missing");
        ReadLeases(leases, header);
        Check(Take(1)[0] == SnapshotFormat.EndTag, "the end mark after the leases is missing");
        if (header.Version >= SnapshotFormat.VersionWithAlarms)
        {
            ReadAlarms(alarms);
            Check(Take(1)[0] == SnapshotFormat.EndTag, "the end mark after the alarms is missing");
        }

        if (header.Version >= SnapshotFormat.VersionWithAuth)
        {
            Auth = ReadAuth();
        }

        if (header.Version >= SnapshotFormat.VersionWithMigration)
        {
            var tag = Take(1)[0];
            if (tag != 0)
            {
                Migration = Migration.Decode(Take(Migration.Bytes).ToArray());
                Check(tag == 1 && Migration is not null, "its migration is malformed");
            }
        }

        Check(_start == _end && source(_buffer) == 0, "there are bytes after the end mark");
        return header;
    }

    /// <summary>Returns the buffer to the pool. Call it only once, and do not use the reader afterwards.</summary>
    public void Dispose() => ArrayPool<byte>.Shared.Return(_buffer);

    private SnapshotHeader ReadHeader()
    {
        var bytes = Take(SnapshotFormat.HeaderBytes);
        Check(BinaryPrimitives.ReadUInt32LittleEndian(bytes) == SnapshotFormat.Magic, "its magic number is wrong");
        var version = BinaryPrimitives.ReadUInt16LittleEndian(bytes[4..]);
        Check(version is >= SnapshotFormat.VersionOldest and <= SnapshotFormat.Version, "its version is not 2 to 8");
        var applied = BinaryPrimitives.ReadUInt64LittleEndian(bytes[6..]);
        var revision = BinaryPrimitives.ReadInt64LittleEndian(bytes[14..]);
        var compactedRevision = BinaryPrimitives.ReadInt64LittleEndian(bytes[22..]);
        var stateHash = BinaryPrimitives.ReadUInt64LittleEndian(bytes[30..]);
        Check(revision >= 1, "its revision is below 1");
        Check(compactedRevision >= 0 && compactedRevision <= revision, "its compacted revision is above its revision");
        var cluster = ClusterVersion.Initial;
        if (version >= SnapshotFormat.VersionWithClusterVersion)
        {
            cluster = BinaryPrimitives.ReadUInt16LittleEndian(Take(2));
            Check(
                cluster > ClusterVersion.Initial && cluster <= ClusterVersion.Latest,
                $"it needs cluster version {cluster}, and this build supports up to {ClusterVersion.Latest}");
            Check(version == SnapshotFormat.VersionAt(cluster), "its version does not match its cluster version");
        }

        return new SnapshotHeader(version, new LogIndex(applied), revision, compactedRevision, stateHash, cluster);
    }

    private QuotaState ReadQuotas()
    {
        List<Quota> quotas = [];
        while (quotas.Count <= Quota.CountMax && BinaryPrimitives.ReadUInt16LittleEndian(Take(2)) is > 0 and var length)
        {
            quotas.Add(Quota.Decode(Take(length).ToArray()) ?? throw Damaged("a quota is malformed"));
        }

        return QuotaState.Create(quotas) ?? throw Damaged("quotas are out of order, empty or too many");
    }

    private string ReadOwner(in SnapshotHeader header)
    {
        var name = header.Version >= SnapshotFormat.VersionWithQuotas ? Take(Take(1)[0]) : [];
        Check(System.Text.Unicode.Utf8.IsValid(name), "the name of an owner is not UTF-8");
        return System.Text.Encoding.UTF8.GetString(name);
    }

    private void ReadRows(IEngine engine, in SnapshotHeader header)
    {
        var count = 0UL;
        while (true)
        {
            var tag = Take(1)[0];
            if (tag == SnapshotFormat.EndTag)
            {
                break;
            }

            Check(tag == SnapshotFormat.RowTag, "a row starts with an unknown tag");
            ReadRow(engine, header);
            count++;
        }

        EndKey();
        Check(BinaryPrimitives.ReadUInt64LittleEndian(Take(8)) == count, "rows are missing");
    }

    private void ReadRow(IEngine engine, in SnapshotHeader header)
    {
        var bytes = Take(SnapshotFormat.RowBytes);
        var flags = bytes[0];
        var keyLength = BinaryPrimitives.ReadUInt16LittleEndian(bytes[1..]);
        var valueLength = BinaryPrimitives.ReadUInt32LittleEndian(bytes[3..]);
        var main = BinaryPrimitives.ReadInt64LittleEndian(bytes[7..]);
        var sub = BinaryPrimitives.ReadInt32LittleEndian(bytes[15..]);
        var create = BinaryPrimitives.ReadInt64LittleEndian(bytes[19..]);
        var version = BinaryPrimitives.ReadInt64LittleEndian(bytes[27..]);
        var isTombstone = (flags & SnapshotFormat.TombstoneFlag) != 0;
        var isDelta = (flags & ~SnapshotFormat.LeaseFlag) == SnapshotFormat.DeltaFlag
            && header.ClusterVersion >= ClusterVersion.IncrementalAppend;
        Check(isDelta || flags <= (SnapshotFormat.TombstoneFlag | SnapshotFormat.LeaseFlag), "a row has unknown flags");
        Check(keyLength > 0, "a row has no key");
        var limits = header.ClusterVersion >= ClusterVersion.Migration ? CommandLimits.Ceiling : CommandLimits.Default;
        Check(valueLength <= limits.ValueBytes, "a value is too long");
        Check(main >= 2 && main <= header.Revision && sub >= 0, "a row's revision is outside the snapshot");
        Check(isTombstone ? valueLength == 0 : create >= 2 && create <= main && version >= 1,
            "a row has inconsistent metadata");

        var lease = (flags & SnapshotFormat.LeaseFlag) != 0 ? BinaryPrimitives.ReadInt64LittleEndian(Take(8)) : 0;
        var content = Take(keyLength + (int)valueLength);
        var key = content[..keyLength];
        var revision = new Revision(main, sub);
        CheckOrder(key, revision);
        _previousLease = lease;
        _isPreviousLive = !isTombstone;
        var row = new Row(key, content[keyLength..], new RowHeader(revision, create, version, lease, isTombstone));
        if (isDelta)
        {
            LoadDelta(engine, key, new ListDelta(row.Value), row.Header);
            return;
        }

        engine.Load(row);
        _previousValueLength = row.ValueLength;
        if (engine is not IDeltaEngine)
        {
            _previousValue.Set(row);
        }
    }

    private void LoadDelta(IEngine engine, ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header)
    {
        Check(
            delta.Encoded.Length > ListDelta.HeaderBytes && delta.Suffix.EndsWith("\"]"u8)
                && delta.Extends(_previousValueLength) && delta.ListLength <= KvLimits.ValueBytesMax
                && delta.ItemCount > 0 && delta.ItemCount < delta.ListLength,
            "a list delta does not match the previous row");
        _previousValueLength = delta.ListLength;
        if (engine is IDeltaEngine deltas)
        {
            deltas.LoadDelta(key, delta, header);
        }
        else
        {
            engine.Load(new Row(key, _previousValue.Apply(delta), header));
        }
    }

    /// <summary>
    /// Verifies that rows are sorted by key and then revision, and finishes the previous key when a new one starts.
    /// </summary>
    private void CheckOrder(ReadOnlySpan<byte> key, Revision revision)
    {
        var order = key.SequenceCompareTo(_previousKey.AsSpan(0, _previousKeyLength));
        Check(order > 0 || (order == 0 && revision.CompareTo(_previousRevision) > 0), "rows are out of order");
        _previousRevision = revision;
        if (order == 0)
        {
            return;
        }

        EndKey();
        if (_previousKey.Length < key.Length)
        {
            _previousKey = new byte[Math.Max(key.Length, 256)];
        }

        key.CopyTo(_previousKey);
        _previousKeyLength = key.Length;
        _previousValueLength = 0;
    }

    private void ReadSessions(SessionTable sessions, in SnapshotHeader header)
    {
        var count = BinaryPrimitives.ReadUInt32LittleEndian(Take(4));
        for (var i = 0u; i < count; i++)
        {
            var bytes = Take(SnapshotFormat.SessionBytes);
            var low = BinaryPrimitives.ReadUInt64LittleEndian(bytes);
            var high = BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]);
            var highest = BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]);
            var lastUsed = BinaryPrimitives.ReadUInt64LittleEndian(bytes[24..]);
            var responses = BinaryPrimitives.ReadUInt32LittleEndian(bytes[32..]);
            Check(lastUsed <= header.Applied.Value, "a session was used after the snapshot");
            var slot = sessions.TryLoad(new UInt128(high, low), highest, lastUsed, ReadOwner(header));
            Check(slot is not null, "sessions are out of order, duplicated, or exceed this replica's limit");
            for (var j = 0u; j < responses; j++)
            {
                var isInWindow = sessions.TryLoad(slot!.Value, ReadResponse());
                Check(isInWindow, "a response is outside its session's window");
            }
        }
    }

    /// <summary>
    /// Finishes the previous key after its last row has been read. Adds the key's latest version to the quota usage,
    /// and records which lease the key is attached to.
    /// </summary>
    private void EndKey()
    {
        var use = _isPreviousLive ? Quotas.Find(_previousKey.AsSpan(0, _previousKeyLength)) : null;
        for (; use is not null; use = use.Parent)
        {
            use.Add(Growth.Of(_previousKeyLength, null, _previousValueLength));
        }

        if (_previousLease != 0)
        {
            _leased.Add((_previousLease, _previousKey.AsSpan(0, _previousKeyLength).ToArray()));
        }
    }

    private void ReadLeases(LeaseTable leases, in SnapshotHeader header)
    {
        var count = BinaryPrimitives.ReadUInt32LittleEndian(Take(4));
        var previous = long.MinValue;
        var hasSecondsLeft = header.Version >= SnapshotFormat.VersionWithSecondsLeft;
        for (var i = 0u; i < count; i++)
        {
            var bytes = Take(hasSecondsLeft ? SnapshotFormat.LeaseBytes : SnapshotFormat.LeaseBytesBefore);
            var id = BinaryPrimitives.ReadInt64LittleEndian(bytes);
            var ttlSeconds = BinaryPrimitives.ReadInt64LittleEndian(bytes[8..]);
            var renewedAt = BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]);
            Check((i == 0 || id > previous) && id != 0, "leases are out of order or duplicated");
            Check(ttlSeconds is > 0 and <= LeaseGrant.TtlSecondsMax, "a lease's time to live is out of range");
            Check(renewedAt <= header.Applied.Value && !leases.IsFull,
                "a lease is newer than the snapshot or exceeds the lease limit");
            var secondsLeft = hasSecondsLeft ? BinaryPrimitives.ReadInt64LittleEndian(bytes[24..]) : ttlSeconds;
            Check(secondsLeft > 0 && secondsLeft <= ttlSeconds, "a lease's remaining time is out of range");
            leases.Add(id, ttlSeconds, renewedAt, ReadOwner(header)).SecondsLeft = secondsLeft;
            previous = id;
        }

        foreach (var (lease, key) in _leased)
        {
            Check(leases.Find(lease) is not null, "a key is attached to a missing lease");
            leases.Attach(lease, key);
        }
    }

    private void ReadAlarms(AlarmTable alarms)
    {
        var count = BinaryPrimitives.ReadUInt32LittleEndian(Take(4));
        var previous = default(Alarm);
        for (var i = 0u; i < count; i++)
        {
            var bytes = Take(SnapshotFormat.AlarmBytes);
            var alarm = new Alarm(BinaryPrimitives.ReadUInt64LittleEndian(bytes), (AlarmKind)bytes[8]);
            Check(alarm.Kind is AlarmKind.SpaceExceeded or AlarmKind.Corrupt, "an alarm is of an unknown kind");
            Check(
                alarm.Node > previous.Node || (alarm.Node == previous.Node && alarm.Kind > previous.Kind),
                "alarms are out of order or duplicated");
            Check(!alarms.IsFull, "there are too many alarms");
            alarms.Raise(alarm);
            previous = alarm;
        }
    }

    private AuthState ReadAuth()
    {
        var loader = new AuthLoader();
        int idLength = BinaryPrimitives.ReadUInt16LittleEndian(Take(2));
        do
        {
            var length = BinaryPrimitives.ReadUInt32LittleEndian(Take(4));
            Check(length <= AuthRecord.ContentBytesMax, "a user or role is too long");
            var bytes = Take(idLength + (int)length);
            loader.Add(bytes[..idLength], bytes[idLength..]);
            idLength = BinaryPrimitives.ReadUInt16LittleEndian(Take(2));
        }
        while (idLength > 0);

        return loader.Build();
    }

    private SessionTable.RecordedResponse ReadResponse()
    {
        var bytes = Take(SnapshotFormat.ResponseBytes);
        var flags = bytes[33];
        Check(flags <= (SnapshotFormat.DetailFlag | SnapshotFormat.DetailDroppedFlag), "a response has unknown flags");
        var response = new SessionTable.RecordedResponse
        {
            Sequence = BinaryPrimitives.ReadUInt64LittleEndian(bytes),
            Fingerprint = BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]),
            Revision = BinaryPrimitives.ReadInt64LittleEndian(bytes[16..]),
            Count = BinaryPrimitives.ReadInt64LittleEndian(bytes[24..]),
            Status = (CommandStatus)bytes[32],
            IsDetailDropped = (flags & SnapshotFormat.DetailDroppedFlag) != 0,
        };
        if ((flags & SnapshotFormat.DetailFlag) != 0)
        {
            var length = BinaryPrimitives.ReadUInt32LittleEndian(Take(4));
            Check(length <= KvLimits.RecordedDetailBytesMax, "a response's detail is too long");
            response.Detail = LargeArray.Copy(Take((int)length));
            Check(ResultCodec.IsWellFormed(response.Detail), "a response's detail is malformed");
        }

        return response;
    }

    /// <summary>Reads the next bytes as a contiguous span, which is valid until the next call.</summary>
    private ReadOnlySpan<byte> Take(int length)
    {
        if (_end - _start < length)
        {
            Fill(length);
        }

        var bytes = _buffer.AsSpan(_start, length);
        _start += length;
        return bytes;
    }

    private void Fill(int length)
    {
        _buffer.AsSpan(_start.._end).CopyTo(_buffer);
        _end -= _start;
        _start = 0;
        while (_end < length)
        {
            if (_end == _buffer.Length) // Grow only as bytes arrive, because the declared length may be wrong.
            {
                var larger = LargeArray.Rent(Math.Min(length, 8 * _buffer.Length));
                _buffer.CopyTo(larger, 0);
                ArrayPool<byte>.Shared.Return(_buffer);
                _buffer = larger;
            }

            var read = source(_buffer.AsSpan(_end));
            Check(read > 0, "it is truncated");
            _end += read;
        }
    }

    private static void Check(bool condition, string found)
    {
        if (!condition)
        {
            throw Damaged(found);
        }
    }

    private static EngineCorruptException Damaged(string found) => new($"A snapshot body is damaged: {found}.");
}
