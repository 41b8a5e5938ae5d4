using System.Buffers.Binary;

namespace Kvorum.Raft;

/// <summary>
/// Encodes and decodes a log entry. Peer frames and log records share the layout, which is in
/// docs/internals/formats.md.
/// </summary>
public static class EntryCodec
{
    /// <summary>Bytes before the payload.</summary>
    public const int HeaderBytes = 21;

    private const int KindAt = 4;
    private const int TermAt = 5;
    private const int IndexAt = 13;

    /// <summary>Encoded size of <paramref name="entry"/> in bytes.</summary>
    public static int Size(in LogEntry entry) => HeaderBytes + entry.Payload.Length;

    /// <summary>
    /// Writes an entry in little-endian order: payload length (u32), kind (u8), term (u64), index (u64) and payload.
    /// Returns the number of bytes written.
    /// </summary>
    public static int Encode(in LogEntry entry, Span<byte> output)
    {
        var payload = entry.Payload.Span;
        BinaryPrimitives.WriteUInt32LittleEndian(output, (uint)payload.Length);
        output[KindAt] = (byte)entry.Kind;
        BinaryPrimitives.WriteUInt64LittleEndian(output[TermAt..], entry.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(output[IndexAt..], entry.Index.Value);
        payload.CopyTo(output[HeaderBytes..]);
        return HeaderBytes + payload.Length;
    }

    /// <summary>Reads one entry at the start of <paramref name="input"/>; the payload is a slice of it.</summary>
    public static bool TryDecode(ReadOnlyMemory<byte> input, out LogEntry entry, out int consumed)
    {
        entry = default;
        consumed = 0;
        if (input.Length < HeaderBytes)
        {
            return false;
        }

        var header = input.Span;
        var length = BinaryPrimitives.ReadUInt32LittleEndian(header);
        var kind = (EntryKind)header[KindAt];
        if (length > (uint)(input.Length - HeaderBytes) || kind is < EntryKind.NoOp or > EntryKind.Membership)
        {
            return false;
        }

        var id = new EntryId(
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(header[TermAt..])),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(header[IndexAt..])));
        entry = new LogEntry(id, kind, input.Slice(HeaderBytes, (int)length));
        consumed = HeaderBytes + (int)length;
        return true;
    }
}
