using System.Buffers.Binary;

namespace Kvorum.Kv;

/// <summary>
/// Encodes and decodes the engine's records of sessions, leases and alarms (docs/internals/formats.md, "Engine on
/// RocksDB").
/// </summary>
internal static class RecordCodec
{
    private const int ResponseBytes = 8 + 8 + 8 + 1 + 1;
    private const int LeaseBytes = 8 + 8 + 8;
    private const int AlarmBytes = 8 + 1;

    public static byte[] Write(in SessionTable.RecordedResponse response)
    {
        var bytes = LargeArray.Zeroed(ResponseBytes + (response.Detail?.Length ?? 0));
        var output = new ByteWriter(bytes);
        output.U64(response.Fingerprint);
        output.I64(response.Revision);
        output.I64(response.Count);
        output.U8((byte)response.Status);
        output.U8((byte)((response.Detail is null ? 0 : SnapshotFormat.DetailFlag)
            | (response.IsDetailDropped ? SnapshotFormat.DetailDroppedFlag : 0)));
        output.Bytes(response.Detail);
        return bytes;
    }

    public static SessionTable.RecordedResponse ReadResponse(ReadOnlySpan<byte> sequence, ReadOnlySpan<byte> content)
    {
        MetadataPersister.Check(
            sequence.Length == 8 && content.Length >= ResponseBytes, "a response has the wrong length");
        var flags = content[25];
        var hasDetail = (flags & SnapshotFormat.DetailFlag) != 0;
        var detail = content[ResponseBytes..];
        MetadataPersister.Check(
            hasDetail ? ResultCodec.IsWellFormed(LargeArray.Copy(detail)) : detail.IsEmpty,
            "a response's detail is malformed");
        return new SessionTable.RecordedResponse
        {
            Sequence = BinaryPrimitives.ReadUInt64BigEndian(sequence),
            Fingerprint = BinaryPrimitives.ReadUInt64LittleEndian(content),
            Revision = BinaryPrimitives.ReadInt64LittleEndian(content[8..]),
            Count = BinaryPrimitives.ReadInt64LittleEndian(content[16..]),
            Status = (CommandStatus)content[24],
            IsDetailDropped = (flags & SnapshotFormat.DetailDroppedFlag) != 0,
            Detail = hasDetail ? LargeArray.Copy(detail) : null,
        };
    }

    public static byte[] Write(Lease lease)
    {
        byte[] bytes = [.. new byte[LeaseBytes], .. System.Text.Encoding.UTF8.GetBytes(lease.Owner.Name)];
        var output = new ByteWriter(bytes);
        output.I64(lease.TtlSeconds);
        output.U64(lease.RenewedAt);
        output.I64(lease.SecondsLeft);
        return bytes;
    }

    public static void ReadLease(ReadOnlySpan<byte> id, ReadOnlySpan<byte> content, LeaseTable leases)
    {
        MetadataPersister.Check(id.Length == 8 && content.Length >= LeaseBytes, "a lease has the wrong length");
        var lease = leases.Add(
            BinaryPrimitives.ReadInt64BigEndian(id), BinaryPrimitives.ReadInt64LittleEndian(content),
            BinaryPrimitives.ReadUInt64LittleEndian(content[8..]), ReadOwner(content[LeaseBytes..]));
        lease.SecondsLeft = BinaryPrimitives.ReadInt64LittleEndian(content[16..]);
    }

    /// <summary>
    /// Decodes the name of the user who owns a lease or session. The name is the last field of the stored record.
    /// </summary>
    public static string ReadOwner(ReadOnlySpan<byte> name)
    {
        MetadataPersister.Check(
            name.Length <= ShortText.BytesMax && System.Text.Unicode.Utf8.IsValid(name), "an owner is malformed");
        return System.Text.Encoding.UTF8.GetString(name);
    }

    public static byte[] Write(IReadOnlyList<Alarm> alarms)
    {
        var bytes = new byte[alarms.Count * AlarmBytes];
        var output = new ByteWriter(bytes);
        foreach (var alarm in alarms)
        {
            output.U64(alarm.Node);
            output.U8((byte)alarm.Kind);
        }

        return bytes;
    }

    public static Alarm[] ReadAlarms(ReadOnlySpan<byte> content)
    {
        MetadataPersister.Check(content.Length % AlarmBytes == 0, "the alarms have the wrong length");
        var alarms = new Alarm[content.Length / AlarmBytes];
        for (var i = 0; i < alarms.Length; i++)
        {
            var bytes = content[(i * AlarmBytes)..];
            alarms[i] = new Alarm(BinaryPrimitives.ReadUInt64LittleEndian(bytes), (AlarmKind)bytes[8]);
        }

        return alarms;
    }
}
