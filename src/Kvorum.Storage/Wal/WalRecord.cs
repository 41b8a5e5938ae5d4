using System.Buffers.Binary;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// The type of a record. The values are part of the disk format (docs/internals/formats.md, "Record").
/// </summary>
internal enum WalRecordType : byte
{
    Entries = 1,
    HardState = 2,
    Reset = 3,
    Checkpoint = 4,
    Sealed = 5,
    Closed = 6,
}

/// <summary>
/// The fixed-size header of a record. The horizon is the offset up to which the segment was durable when the record was
/// written.
/// </summary>
/// <remarks>
/// <code>
/// 0        4        8     9        12      16       24       28       32       36      40        48
/// │checksum│ length │type │reserved│ group │segment │ offset │horizon │previous│ count │  first  │ body … │ pad │
/// </code>
/// </remarks>
internal readonly record struct WalRecordHeader(
    uint Checksum,
    int Length,
    WalRecordType Type,
    GroupId Group,
    ulong Segment,
    uint Offset,
    uint Horizon,
    uint Previous,
    int Count,
    LogIndex First)
{
    public const int Bytes = 48;

    /// <summary>Records start at multiples of this many bytes.</summary>
    public const int Alignment = 8;

    /// <summary>
    /// The maximum size of a record, which bounds the read that a corrupt length can cause. Any single entry fits.
    /// </summary>
    public const int LengthMax = 64 * 1024 * 1024;

    private const int LengthAt = 4;
    private const int TypeAt = 8;
    private const int GroupAt = 12;
    private const int SegmentAt = 16;
    private const int OffsetAt = 24;
    private const int HorizonAt = 28;
    private const int PreviousAt = 32;
    private const int CountAt = 36;
    private const int FirstAt = 40;

    /// <summary>The record's total size: header, body and padding.</summary>
    public int PaddedLength => Pad(Length);

    public static int Pad(int length) => (length + Alignment - 1) & ~(Alignment - 1);

    public void Write(Span<byte> output)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(output, Checksum);
        BinaryPrimitives.WriteUInt32LittleEndian(output[LengthAt..], (uint)Length);
        BinaryPrimitives.WriteUInt32LittleEndian(output[TypeAt..], (uint)Type); // The upper three bytes are reserved.
        BinaryPrimitives.WriteUInt32LittleEndian(output[GroupAt..], Group.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(output[SegmentAt..], Segment);
        BinaryPrimitives.WriteUInt32LittleEndian(output[OffsetAt..], Offset);
        BinaryPrimitives.WriteUInt32LittleEndian(output[HorizonAt..], Horizon);
        BinaryPrimitives.WriteUInt32LittleEndian(output[PreviousAt..], Previous);
        BinaryPrimitives.WriteUInt32LittleEndian(output[CountAt..], (uint)Count);
        BinaryPrimitives.WriteUInt64LittleEndian(output[FirstAt..], First.Value);
    }

    /// <param name="input">The readable bytes, starting at the record. The record must fit within them.</param>
    public static bool TryRead(ReadOnlySpan<byte> input, ulong segment, uint offset, out WalRecordHeader header) =>
        TryRead(input, input.Length, segment, offset, out header);

    /// <summary>
    /// Reads a record header, and checks that it names this <paramref name="segment"/> and <paramref name="offset"/>.
    /// It does not verify the checksum.
    /// </summary>
    /// <param name="available">The maximum size of the record, in bytes.</param>
    public static bool TryRead(
        ReadOnlySpan<byte> input, long available, ulong segment, uint offset, out WalRecordHeader header)
    {
        header = default;
        if (input.Length < Bytes)
        {
            return false;
        }

        var length = BinaryPrimitives.ReadUInt32LittleEndian(input[LengthAt..]);
        var type = BinaryPrimitives.ReadUInt32LittleEndian(input[TypeAt..]);
        var count = BinaryPrimitives.ReadUInt32LittleEndian(input[CountAt..]);
        var horizon = BinaryPrimitives.ReadUInt32LittleEndian(input[HorizonAt..]);
        if (length < Bytes || length > LengthMax || Pad((int)length) > available
            || type is < (uint)WalRecordType.Entries or > (uint)WalRecordType.Closed
            || BinaryPrimitives.ReadUInt64LittleEndian(input[SegmentAt..]) != segment
            || BinaryPrimitives.ReadUInt32LittleEndian(input[OffsetAt..]) != offset
            || horizon > offset || count > length / EntryCodec.HeaderBytes)
        {
            return false;
        }

        header = new WalRecordHeader(
            BinaryPrimitives.ReadUInt32LittleEndian(input),
            (int)length,
            (WalRecordType)type,
            new GroupId(BinaryPrimitives.ReadUInt32LittleEndian(input[GroupAt..])),
            segment,
            offset,
            horizon,
            BinaryPrimitives.ReadUInt32LittleEndian(input[PreviousAt..]),
            (int)count,
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(input[FirstAt..])));
        return true;
    }

    /// <summary>Whether the record at the start of <paramref name="record"/> matches this header's checksum.</summary>
    public bool Matches(uint salt, ReadOnlySpan<byte> record) =>
        Crc32C.Of(salt, record[4..PaddedLength]) == Checksum;
}

/// <summary>Encodes and decodes the fixed-size record bodies: hard state, entry ids and checkpoints.</summary>
internal static class WalBodies
{
    public const int HardStateBytes = 17;
    public const int ResetBytes = 16;
    public const int CheckpointBytes = HardStateBytes + ResetBytes + 8;

    public static void Write(Span<byte> output, HardState state)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(output, state.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(output[8..], state.VotedFor?.Value ?? 0);
        output[16] = state.VotedFor is null ? (byte)0 : (byte)1;
    }

    public static HardState ReadHardState(ReadOnlySpan<byte> input)
    {
        var vote = new NodeId(BinaryPrimitives.ReadUInt64LittleEndian(input[8..]));
        return new HardState(new Term(BinaryPrimitives.ReadUInt64LittleEndian(input)), input[16] == 0 ? null : vote);
    }

    public static void Write(Span<byte> output, EntryId id)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(output, id.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(output[8..], id.Index.Value);
    }

    public static EntryId ReadEntryId(ReadOnlySpan<byte> input) => new(
        new Term(BinaryPrimitives.ReadUInt64LittleEndian(input)),
        new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(input[8..])));

    public static void WriteCheckpoint(Span<byte> output, HardState state, EntryId logStart, ulong firstSegment)
    {
        Write(output, state);
        Write(output[HardStateBytes..], logStart);
        BinaryPrimitives.WriteUInt64LittleEndian(output[(HardStateBytes + ResetBytes)..], firstSegment);
    }

    public static (HardState State, EntryId LogStart, ulong FirstSegment) ReadCheckpoint(ReadOnlySpan<byte> input) => (
        ReadHardState(input),
        ReadEntryId(input[HardStateBytes..]),
        BinaryPrimitives.ReadUInt64LittleEndian(input[(HardStateBytes + ResetBytes)..]));
}
