using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Kvorum.Kv;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>Reads an etcd snapshot as the initial state of a cluster.</summary>
internal sealed class SnapshotContent : IDisposable
{
    /// <summary>
    /// The size of a reference to a row in the snapshot file: an offset (i64) and a length (i32). An import keeps these
    /// references in memory instead of the rows.
    /// </summary>
    private const int ReferenceBytes = 12;

    /// <summary>
    /// The number of times that an import reads the rows: once to index them, once to hash them and once to write them.
    /// </summary>
    private const int ImportPasses = 3;

    private readonly string _path;
    private readonly FileStream _source;
    private readonly BoltReader _file;
    private readonly Action<EtcdSnapshotProgress> _onProgress;

    /// <summary>The total for progress reports: the bytes to verify plus the bytes to read.</summary>
    private readonly long _bytesTotal;

    private int _passes = 1;
    private byte[] _row = [];

    /// <param name="mayLackHash">
    /// Whether to accept a file without a trailing hash, such as a database copied from a data directory.
    /// </param>
    /// <param name="scratchPath">
    /// The directory for temporary files, which are needed if the input is a pipe or an archive. Default: the system's
    /// temporary directory.
    /// </param>
    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">The file is not a snapshot, or is corrupt.</exception>
    public SnapshotContent(
        string path, bool mayLackHash, IProgress<EtcdSnapshotProgress>? progress = null, string? scratchPath = null,
        CancellationToken cancel = default)
        : this(
            new SnapshotSource(path, scratchPath ?? Path.GetTempPath(), cancel).Open(),
            path == SnapshotSource.StandardInput ? "stdin" : path,
            mayLackHash || Directory.Exists(path), // A directory is an etcd data directory, whose database has no hash.
            Cancellable(progress, cancel))
    {
    }

    private SnapshotContent(FileStream source, string path, bool mayLackHash, Action<EtcdSnapshotProgress> onProgress)
    {
        _source = source;
        _path = path;
        _onProgress = onProgress;
        try
        {
            _file = new BoltReader(_source, _path);
            FileBytes = _source.Length;
            _bytesTotal = FileBytes + _file.End;
            var check = new SnapshotCheck(_source, _path, _file);
            (Hash, HasHash) = check.Run(mayLackHash, Report);
        }
        catch
        {
            _source.Dispose();
            throw;
        }
    }

    /// <summary>SHA-256 of the database, in hexadecimal.</summary>
    public string Hash { get; }

    /// <summary>Whether the file includes its hash.</summary>
    public bool HasHash { get; }

    public long FileBytes { get; }

    /// <summary>The source cluster's members, with names and addresses if the file has them.</summary>
    /// <exception cref="InvalidDataException">A member's row is corrupt.</exception>
    public IReadOnlyList<EtcdSnapshotMember> Members
    {
        get
        {
            EtcdSnapshotMember[] members =
            [
                .. _file.Read("members").Select(row => SnapshotMember.FromRow(row, _path))
                    .OrderBy(member => member.Name, StringComparer.Ordinal),
            ];
            return members.Length > 0
                ? members
                : [
                    .. _file.Read("meta").Where(row => row.Key.Span.SequenceEqual("confState"u8))
                        .SelectMany(row => SnapshotMember.FromConfState(row.Value, _path)),
                ];
        }
    }

    /// <summary>The users and roles; null for a store that never had any.</summary>
    public AuthState? Auth => AuthBuckets.Read(_file, _path);

    /// <summary>The revision of the last compaction, even if etcd had not finished it.</summary>
    public long CompactedRevision => _file.Read("meta")
        .Where(row => row.Key.Span.SequenceEqual("scheduledCompactRev"u8)
            || row.Key.Span.SequenceEqual("finishedCompactRev"u8))
        .Select(row => RevisionOf(row.Value.Span).Main).DefaultIfEmpty().Max();

    /// <summary>Returns the store's revision, which requires reading all rows.</summary>
    public long FindRevision() => Fill(null, []).Revision;

    /// <summary>Takes ownership of an open file, and checks its hash.</summary>
    public static SnapshotContent Open(FileStream file, string name, Action<EtcdSnapshotProgress> onProgress)
    {
        file.Position = 0;
        return new SnapshotContent(file, name, mayLackHash: false, onProgress);
    }

    /// <summary>
    /// Opens the database file of an etcd data directory (member/snap/db), to convert it to Kvorum's format. Unlike the
    /// public constructor, this does not refuse a directory that a Kvorum node has already converted once.
    /// </summary>
    public static SnapshotContent OpenDatabase(string path, CancellationToken cancel) =>
        new(SnapshotSource.OpenFile(path), path, mayLackHash: true, Cancellable(null, cancel));

    /// <summary>Checks the hash, pages, rows and leases of an open file without loading them into memory.</summary>
    /// <exception cref="InvalidDataException">A restore would reject the file.</exception>
    public static void Verify(FileStream file, string name, Action onProgress) =>
        Open(file, name, _ => onProgress()).Fill(null, []);

    /// <summary>Every version of every key, in revision order. A deletion has version 0.</summary>
    /// <exception cref="InvalidDataException">A row cannot be stored.</exception>
    public IEnumerable<(Revision At, V3.KeyValue Row)> Rows() => StoredRows().Select(row => (row.At, row.Row));

    /// <summary>
    /// Computes a SHA-256 hash of the stored data only, without member-specific metadata. The hash is the same for all
    /// members that were restored from the same file.
    /// </summary>
    /// <exception cref="InvalidDataException">A restore would reject the file.</exception>
    public string HashData()
    {
        var (revision, compacted) = Fill(null, []);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(System.Text.Encoding.ASCII.GetBytes($"{revision} {compacted}"));
        string[] buckets = ["key", "lease", "auth", "authRoles", "authUsers", QuotaBuckets.Owners, QuotaBuckets.Quotas];
        foreach (var row in buckets.SelectMany(_file.Read))
        {
            hash.AppendData(row.Key.Span);
            hash.AppendData(row.Value.Span);
        }

        return Convert.ToHexStringLower(hash.GetHashAndReset());
    }

    /// <summary>
    /// Reads all rows, leases, users and roles. Values stay in the file, which must be open while the state is used.
    /// </summary>
    /// <param name="revisionIncrease">The amount to add to the snapshot's revision.</param>
    /// <param name="isCompacted">Whether to discard all history before the newest revision.</param>
    /// <param name="awaitsRevision">See <see cref="InitialState.AwaitsRevision"/>.</param>
    /// <exception cref="InvalidDataException">
    /// The snapshot has content that cannot be stored; the message says which.
    /// </exception>
    public LoadedSnapshot Load(long revisionIncrease = 0, bool isCompacted = false, bool awaitsRevision = false)
    {
        _passes = ImportPasses;
        return Load(Resolve, revisionIncrease, isCompacted, awaitsRevision);
    }

    /// <summary>
    /// Validates and counts the content like an import, but in one pass. The returned state's values and hash are not
    /// valid.
    /// </summary>
    /// <exception cref="InvalidDataException">
    /// The snapshot has content that cannot be stored; the message says which.
    /// </exception>
    public LoadedSnapshot Summarize() =>
        Load(resolver: null, revisionIncrease: 0, isCompacted: false, awaitsRevision: false);

    /// <summary>Reports 100% progress, which an import that skips rows would otherwise not reach.</summary>
    public void ReportEnd() => Report(_bytesTotal);

    public void Dispose() => _source.Dispose();

    private static Action<EtcdSnapshotProgress> Cancellable(
        IProgress<EtcdSnapshotProgress>? progress, CancellationToken cancel) => done =>
        {
            cancel.ThrowIfCancellationRequested();
            progress?.Report(done);
        };

    private LoadedSnapshot Load(ValueResolver? resolver, long revisionIncrease, bool isCompacted, bool awaitsRevision)
    {
        long revision, compacted;
        LiveKeys live;
        using (var first = new InitialState { Resolver = resolver, AwaitsRevision = awaitsRevision })
        {
            (revision, compacted) = Fill(first, []);
            Require(
                revision <= long.MaxValue / 2 - revisionIncrease, "a revision below the maximum",
                $"revision {revision}");
            revision += revisionIncrease;
            compacted = isCompacted ? revision : compacted;
            live = new LiveKeys(first);
            first.ScanNewest(ref live);
            if (live.Strays.Count == 0)
            {
                return new LoadedSnapshot(first.Capture(revision, compacted), live.Count, 0);
            }
        }

        using var second = new InitialState { Resolver = resolver, AwaitsRevision = awaitsRevision };
        Fill(second, live.Strays);
        return new LoadedSnapshot(second.Capture(revision, compacted), live.Count, live.Strays.Count);
    }

    private IEnumerable<(Revision At, V3.KeyValue Row, BucketRow Stored)> StoredRows()
    {
        var last = default(Revision);
        var compacted = CompactedRevision;
        foreach (var row in _file.Read("key"))
        {
            // Revisions must ascend from 2, which is the revision of the first write to an empty store.
            var at = RevisionOf(row.Key.Span);
            Require(at.Main >= 2 && at.CompareTo(last) > 0, $"a revision above {last.Main}", $"{at.Main}");
            last = at;

            // Skip the empty row that 'etcdutl snapshot restore --bump-revision' leaves at the compacted revision.
            if (!row.Value.IsEmpty || at.Main > compacted)
            {
                yield return (at, Read(row, at), row);
            }

            ReportRead();
        }
    }

    private ReadOnlySpan<byte> Resolve(ReadOnlySpan<byte> reference)
    {
        var length = BinaryPrimitives.ReadInt32LittleEndian(reference[sizeof(long)..]);
        _row = _row.Length < length ? new byte[length] : _row;
        _file.ReadValue(_row.AsSpan(0, length), BinaryPrimitives.ReadInt64LittleEndian(reference));
        ReportRead();
        return Parse(_row.AsMemory(0, length)).Value.Span;
    }

    /// <summary>Validates the snapshot's content and, if a state is given, loads the content into it.</summary>
    /// <param name="detached">
    /// The revisions of the rows that must be loaded with no lease attached, because their lease does not exist.
    /// </param>
    private (long Revision, long Compacted) Fill(InitialState? state, HashSet<Revision> detached)
    {
        var auth = Auth;
        state?.Auth = auth;
        foreach (var row in _file.Read("lease"))
        {
            var lease = LeaseOf(row.Value);
            Require(lease.Ttl is > 0 and <= LeaseGrant.TtlSecondsMax, "a lease with a time to live", $"{lease.Ttl} s");
            var isGranted = state?.Grant(lease.Id, lease.Ttl) ?? true;
            Require(isGranted, "at most 1,000,000 leases, each once", $"{lease.Id:x} beyond");
        }

        QuotaBuckets.Read(_file, _path, state);
        var revision = 1L;
        Span<byte> reference = stackalloc byte[ReferenceBytes];
        foreach (var (at, row, stored) in StoredRows())
        {
            revision = at.Main;
            if (row.Version == 0)
            {
                state?.Delete(row.Key.Span, at);
                continue;
            }

            var lease = detached.Contains(at) ? 0 : row.Lease;
            BinaryPrimitives.WriteInt64LittleEndian(reference, stored.ValueOffset);
            BinaryPrimitives.WriteInt32LittleEndian(reference[sizeof(long)..], stored.Value.Length);
            state?.PutReference(
                row.Key.Span, reference, row.Value.Length,
                new RowHeader(at, row.CreateRevision, row.Version, lease, false));
        }

        var compacted = CompactedRevision;
        return (Math.Max(revision, compacted), compacted);
    }

    private void ReportRead() => Report(Math.Min(FileBytes + (_file.BytesRead / _passes), _bytesTotal));

    private void Report(long bytesDone) => _onProgress(new(bytesDone, _bytesTotal));

    private V3.KeyValue Read(in BucketRow row, Revision at)
    {
        var stored = Parse(row.Value);
        var key = stored.Key;
        var value = stored.Value;
        Require(key.Length is > 0 and <= KvLimits.KeyBytesMax, $"keys of 1 to {KvLimits.KeyBytesMax} bytes",
            $"one of {key.Length} at revision {at.Main}");
        if (row.Key.Length > EtcdRow.RevisionBytes)
        {
            return new V3.KeyValue { Key = key };
        }

        var bytesMax = CommandLimits.Ceiling.ValueBytes;
        Require(value.Length <= bytesMax, $"values of at most {bytesMax} bytes",
            $"one of {value.Length} at revision {at.Main}");
        Require(
            stored.ModRevision == at.Main && stored.CreateRevision >= 2 && stored.CreateRevision <= at.Main
                && stored.Version >= 1,
            "consistent key revisions", $"a mismatch at revision {at.Main}");
        return stored;
    }

    private V3.KeyValue Parse(ReadOnlyMemory<byte> value)
    {
        try
        {
            return V3.KeyValue.Parser.ParseFrom(value.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new InvalidDataException($"{_path} is damaged: {e.Message}", e);
        }
    }

    /// <summary>Parses the id and TTL of a leasepb.Lease. The remaining time is ignored, so the TTL restarts.</summary>
    private (long Id, long Ttl) LeaseOf(ReadOnlyMemory<byte> value)
    {
        try
        {
            var id = 0L;
            var ttl = 0L;
            using var input = new CodedInputStream(value.ToArray());
            for (var tag = input.ReadTag(); tag != 0; tag = input.ReadTag())
            {
                switch (tag)
                {
                    case EtcdRow.LeaseIdTag:
                        id = input.ReadInt64();
                        break;
                    case EtcdRow.LeaseTtlTag:
                        ttl = input.ReadInt64();
                        break;
                    default:
                        input.SkipLastField();
                        break;
                }
            }

            Require(id != 0, "a lease with an id", "0");
            return (id, ttl);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new InvalidDataException($"{_path} is damaged: {e.Message}", e);
        }
    }

    private Revision RevisionOf(ReadOnlySpan<byte> key)
    {
        Require(
            key.Length is EtcdRow.RevisionBytes or EtcdRow.RevisionBytesMax, "a revision of 17 or 18 bytes",
            $"{key.Length}");
        var sub = BinaryPrimitives.ReadInt64BigEndian(key[9..]);
        Require(sub is >= 0 and <= int.MaxValue, "a sub revision", $"{sub}");
        return new Revision(BinaryPrimitives.ReadInt64BigEndian(key), (int)sub);
    }

    private void Require(bool condition, string expected, string found)
    {
        if (!condition)
        {
            throw new InvalidDataException($"{_path}: expected {expected}, found {found}.");
        }
    }

    /// <summary>Counts the live keys, and finds those whose lease does not exist.</summary>
    private struct LiveKeys(InitialState state) : IRowVisitor
    {
        public long Count { get; private set; }

        public HashSet<Revision> Strays { get; } = [];

        public bool Visit(in Row row)
        {
            Count++;
            if (row.Header.Lease != 0 && !state.HasLease(row.Header.Lease))
            {
                Strays.Add(row.Header.Mod);
            }

            return true;
        }
    }
}

/// <summary>The state loaded from a snapshot.</summary>
/// <param name="DetachedKeys">
/// The number of keys whose lease did not exist. etcd never expires such keys, so they were loaded without a lease.
/// </param>
internal sealed record LoadedSnapshot(KvCapture State, long KeyCount, int DetachedKeys) : IDisposable
{
    public void Dispose() => State.Dispose();
}
