using System.Buffers.Binary;
using System.Numerics;
using Google.Protobuf;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// The write-ahead log exactly as etcd's 'snapshot restore' writes it, before etcd has run and appended to it.
/// </summary>
/// <remarks>
/// etcd's database file is certain to contain every committed write only as long as the log is still in this initial
/// state (docs/internals/formats.md).
/// </remarks>
/// <param name="Node">etcd's id of the member that owns the log.</param>
internal sealed record RestoredLog(ulong Node, ulong ClusterId, IReadOnlyList<EtcdSnapshotMember> Members)
{
    public const string FileName = "0000000000000000-0000000000000000.wal";

    /// <summary>
    /// How much of the log file is read. A restore writes about 200 bytes per member; the rest of the file is zeros.
    /// </summary>
    private const int HeadBytes = 64 << 10;

    // Types of walpb.Record.
    private const ulong Metadata = 1;
    private const ulong Entry = 2;
    private const ulong State = 3;
    private const ulong Checksum = 4;
    private const ulong Snapshot = 5;

    /// <summary>
    /// Reads the log in a directory. Returns null unless it is exactly as etcd's 'snapshot restore' left it.
    /// </summary>
    /// <exception cref="IOException">The log file cannot be read.</exception>
    public static RestoredLog? Read(string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path) || Directory.EnumerateFiles(directory, "*.wal").Count() > 1)
        {
            return null;
        }

        using var file = File.OpenHandle(path);
        var head = new byte[HeadBytes];
        return Parse(head.AsSpan(0, RandomAccess.Read(file, head, 0)));
    }

    /// <summary>Parses the start of a log; returns null if it is corrupt or not freshly restored.</summary>
    public static RestoredLog? Parse(ReadOnlySpan<byte> head)
    {
        try
        {
            if (Records(head) is not
                [(Checksum, _), (Metadata, var ids), (Snapshot, _), .. var entries, (State, _), (Snapshot, var last)]
                || entries.Any(record => record.Type != Entry) || new Fields(last).Number(1) != (ulong)entries.Count)
            {
                return null;
            }

            // Each raftpb.Entry holds a ConfChange, whose Context field describes one member in JSON.
            var contexts = entries.Select(entry => new Fields(new Fields(entry.Data).Bytes(4)).Bytes(4));
            var log = new RestoredLog(
                new Fields(ids).Number(1), new Fields(ids).Number(2),
                [.. contexts.Select(json => SnapshotMember.FromRow(new BucketRow(default, json.Memory), FileName))]);
            return log.Members.Count(member => member.Id == log.Node) == 1
                && log.Members.All(member => member.PeerUrls.Count > 0)
                    ? log
                    : null;
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or InvalidDataException)
        {
            return null;
        }
    }

    /// <summary>Parses the records up to the terminating zero length; returns null if one is corrupt.</summary>
    private static List<(ulong Type, ByteString Data)>? Records(ReadOnlySpan<byte> rest)
    {
        var records = new List<(ulong, ByteString)>();
        var crc = uint.MaxValue;
        while (rest.Length >= sizeof(ulong))
        {
            // The frame's low 56 bits are the record's length, and its top byte holds the number of padding bytes.
            var frame = BinaryPrimitives.ReadUInt64LittleEndian(rest);
            var length = frame & (ulong.MaxValue >> 8);
            var padding = frame >> 56 & 7;
            rest = rest[sizeof(ulong)..];
            if (frame == 0 || length + padding > (ulong)rest.Length)
            {
                return frame == 0 ? records : null;
            }

            var record = new Fields(ByteString.CopyFrom(rest[..(int)length]));
            crc = record.Bytes(3).Aggregate(crc, BitOperations.Crc32C);
            if (~crc != record.Number(2))
            {
                return null;
            }

            records.Add((record.Number(1), record.Bytes(3)));
            rest = rest[(int)(length + padding)..];
        }

        return records;
    }

    /// <summary>The integer and byte-string fields of a protobuf message, indexed by field number.</summary>
    private sealed class Fields
    {
        private readonly Dictionary<int, ulong> _numbers = [];
        private readonly Dictionary<int, ByteString> _bytes = [];

        public Fields(ByteString message)
        {
            using var input = message.CreateCodedInput();
            for (var tag = input.ReadTag(); tag != 0; tag = input.ReadTag())
            {
                var field = WireFormat.GetTagFieldNumber(tag);
                if (WireFormat.GetTagWireType(tag) is WireFormat.WireType.Varint)
                {
                    _numbers[field] = input.ReadUInt64();
                }
                else
                {
                    _bytes[field] = input.ReadBytes();
                }
            }
        }

        public ulong Number(int field) => _numbers.GetValueOrDefault(field);

        public ByteString Bytes(int field) => _bytes.GetValueOrDefault(field, ByteString.Empty);
    }
}
