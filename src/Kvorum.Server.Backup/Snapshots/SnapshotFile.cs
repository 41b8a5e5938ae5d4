using System.Buffers.Binary;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// The state at one applied index as an etcd 3.5 database file. The file is generated as it is read, so only the leases
/// and a few pages are in memory; the rows are in a <see cref="ScratchFile"/>.
/// </summary>
internal sealed class SnapshotFile : IDisposable
{
    /// <summary>The approximate size of each part that <see cref="Read"/> yields.</summary>
    private const int ChunkBytes = 64 << 10;

    /// <summary>The size of a log index, term or lease id, all of which are stored big-endian.</summary>
    private const int NumberBytes = 8;

    private const long ExpansionBytesMin = 16 << 20;

    /// <summary>The upper limit for <see cref="ExpansionBytesFor"/>, equal to etcd's default storage quota.</summary>
    private const long ExpansionBytesMax = 2L << 30;

    private readonly ScratchFile _scratch;
    private readonly SortedRows _rows;
    private readonly IEnumerable<LeaseView> _leases;
    private readonly IReadOnlyList<Quota> _quotas;
    private readonly AuthState _auth;
    private readonly IReadOnlyList<BucketRow> _members;
    private readonly IReadOnlyList<BucketRow> _meta;
    private readonly BlockChecksums _sums = new();
    private readonly BoltExtent _extent;

    private SnapshotFile(
        ScratchFile scratch, SortedRows rows, NodeCapture capture, IReadOnlyList<BucketRow> members,
        IReadOnlyList<BucketRow> meta, CancellationToken cancel)
    {
        _scratch = scratch;
        _rows = rows;

        // Leases are sorted by signed id, but bucket keys sort as bytes, which puts negative ids last.
        var leases = capture.State.Leases;
        _leases = leases.Where(lease => lease.Id >= 0).Concat(leases.Where(lease => lease.Id < 0));
        _quotas = capture.State.Quotas;
        _auth = capture.State.Auth;
        _members = members;
        _meta = meta;
        Revision = capture.State.Revision;
        _extent = Measure(cancel);
    }

    /// <summary>The store's revision when the state was captured.</summary>
    public long Revision { get; }

    public long Bytes => _extent.Bytes;

    /// <summary>
    /// Whether old revisions were left out to limit the file's size; see <see cref="KvCapture.Export"/>.
    /// </summary>
    public bool OmitsHistory { get; private init; }

    /// <summary>
    /// Returns how many extra bytes a backup may use for list values. The store keeps these as deltas, but etcd's
    /// format stores every version in full. The limit is half of the node's free storage quota, so that a similar node
    /// can restore the backup.
    /// </summary>
    public static long ExpansionBytesFor(NodeStatus node) =>
        Math.Clamp((node.EngineBytesMax - node.DataBytes) / 2, ExpansionBytesMin, ExpansionBytesMax);

    /// <summary>
    /// Sorts the rows of a captured state into the scratch file, and disposes the capture. Blocks on disk writes.
    /// </summary>
    /// <param name="members">
    /// The voters and learners. A member's name is stored only if the member has an address.
    /// </param>
    /// <param name="scratch">Owned by the result; disposed on failure.</param>
    public static SnapshotFile Create(
        NodeCapture capture, IReadOnlyList<MemberStatus> members, ScratchFile scratch, CancellationToken cancel,
        int batchBytes = RowSorter.BatchBytes, long expansionBytesMax = ExpansionBytesMax)
    {
        try
        {
            using (capture)
            {
                using var codec = new BlockCodec();
                var sorter = new RowSorter(scratch, codec, batchBytes, cancel);
                var compacted = capture.State.Export(expansionBytesMax, ref sorter);
                var meta = MetaOf(capture, members, compacted);
                var rows = sorter.End();
                capture.Dispose(); // Release it early, because an open capture pins memory.
                return new SnapshotFile(scratch, rows, capture, SnapshotMember.ToRows(members), meta, cancel)
                {
                    OmitsHistory = compacted > capture.State.CompactedRevision,
                };
            }
        }
        catch
        {
            scratch.Dispose();
            throw;
        }
    }

    /// <summary>Generates the file in parts. Each part is valid until the next is requested.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Read()
    {
        var writer = new BoltWriter(_extent, _sums);
        foreach (var part in Write(writer))
        {
            yield return part;
        }

        writer.End();
        yield return writer.Output.WrittenMemory;
    }

    /// <summary>Writes a backup file: all bytes, and then their SHA-256.</summary>
    /// <param name="beforePart">Called before each part; it may throw to abandon the file.</param>
    public void WriteTo(Stream file, Action beforePart)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        foreach (var part in Read())
        {
            beforePart();
            hash.AppendData(part.Span);
            file.Write(part.Span);
        }

        file.Write(hash.GetHashAndReset());
    }

    public void Dispose() => _scratch.Dispose();

    private static List<BucketRow> MetaOf(
        NodeCapture capture, IReadOnlyList<MemberStatus> members, long compactedRevision)
    {
        var compacted = new byte[EtcdRow.RevisionBytes];
        EtcdRow.WriteRevision(compacted, new Revision(compactedRevision, 0), isTombstone: false);
        List<BucketRow> rows =
        [
            new("confState"u8.ToArray(), SnapshotMember.ToConfState(members)),
            new("consistent_index"u8.ToArray(), NumberOf(capture.State.AppliedIndex)),
        ];
        if (compactedRevision > 0)
        {
            rows.Add(new("finishedCompactRev"u8.ToArray(), compacted));
            rows.Add(new("scheduledCompactRev"u8.ToArray(), compacted));
        }

        rows.Add(new("term"u8.ToArray(), NumberOf(capture.Term)));
        return rows;
    }

    private static byte[] NumberOf(ulong number)
    {
        var bytes = new byte[NumberBytes];
        BinaryPrimitives.WriteUInt64BigEndian(bytes, number);
        return bytes;
    }

    /// <summary>
    /// Computes the file's length, root page and checksums by generating it once and discarding the output.
    /// </summary>
    private BoltExtent Measure(CancellationToken cancel)
    {
        var writer = new BoltWriter(default);
        foreach (var part in Write(writer))
        {
            _sums.Add(part.Span);
            cancel.ThrowIfCancellationRequested();
        }

        var extent = writer.End();
        _sums.Add(writer.Output.WrittenSpan);
        return extent;
    }

    /// <summary>Writes all of etcd 3.5's buckets and our own, in name order. The alarm bucket is empty.</summary>
    private IEnumerable<ReadOnlyMemory<byte>> Write(BoltWriter writer)
    {
        (string Name, IEnumerable<BucketRow> Rows)[] buckets =
        [
            ("alarm", []),
            ("auth", AuthBuckets.SettingsOf(_auth)),
            ("authRoles", AuthBuckets.RolesOf(_auth)),
            ("authUsers", AuthBuckets.UsersOf(_auth)),
            ("cluster", []),
            ("key", _rows.Read()),
            .. QuotaBuckets.Of(_leases, _quotas),
            ("lease", Leases()),
            ("members", _members),
            ("members_removed", []),
            ("meta", _meta),
        ];
        foreach (var (name, rows) in buckets)
        {
            foreach (var row in rows)
            {
                writer.Put(row.Key.Span, row.Value.Span);
                if (writer.Output.WrittenCount >= ChunkBytes)
                {
                    yield return writer.Output.WrittenMemory;
                    writer.Output.ResetWrittenCount();
                }
            }

            writer.EndBucket(System.Text.Encoding.ASCII.GetBytes(name));
        }
    }

    /// <summary>The rows of the lease bucket. They omit the remaining time, so a restore restarts each TTL.</summary>
    private IEnumerable<BucketRow> Leases()
    {
        var key = new byte[NumberBytes];
        var value = new byte[EtcdRow.NumberFieldBytesMax * 2];
        foreach (var lease in _leases)
        {
            BinaryPrimitives.WriteInt64BigEndian(key, lease.Id);
            var length = EtcdRow.WriteNumber(value, EtcdRow.LeaseIdTag, lease.Id);
            length += EtcdRow.WriteNumber(value.AsSpan(length), EtcdRow.LeaseTtlTag, lease.TtlSeconds);
            yield return new BucketRow(key, value.AsMemory(0, length));
        }
    }
}
