using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Encodes the header, chunks and footer of a snapshot file, and the metadata file of a transfer. The layouts are in
/// docs/internals/formats.md.
/// </summary>
internal static class SnapshotFormat
{
    public const int ChunkBytes = 64 * 1024;
    public const int ChunkHeaderBytes = 16;
    public const int FooterBytes = 24;

    /// <summary>The number of header bytes needed to read the <see cref="BodyFormat"/>.</summary>
    public const int FormatBytes = 24;

    /// <summary>The size of a full chunk, including its header.</summary>
    public const int FrameBytes = ChunkHeaderBytes + ChunkBytes;

    public const int HeaderBytesMax = FixedHeaderBytes + MembershipCodec.BytesMax;
    public const int MetadataBytesMax = FixedMetadataBytes + MembershipCodec.BytesMax;

    private const uint Version = 2;
    private const int FixedHeaderBytes = 48;
    private const int FixedMetadataBytes = 56;
    private const int VersionAt = 8;
    private const int ChecksumAt = 12;
    private const int GroupAt = 16;
    private const int FormatAt = 20;
    private const int LastIncludedAt = 24;
    private const int ChunkSizeAt = 40;
    private const int MembershipAt = 44;
    private const int TransferLengthAt = 40;
    private const int TransferChecksumAt = 48;
    private const int TransferMembershipAt = 52;
    private const int FileChecksumAt = 16; // Relative to the start of the footer.
    private const int UnsyncedBytesMax = 32 << 20;

    private static ReadOnlySpan<byte> Magic => "KVSNAP1\0"u8;

    private static ReadOnlySpan<byte> MetadataMagic => "KVRECV1\0"u8;

    public static string NameOf(GroupId group, EntryId id) => string.Create(
        CultureInfo.InvariantCulture, $"{group.Value:x8}-{id.Index.Value:x16}-{id.Term.Value:x16}.snap");

    public static bool TryParseName(string name, GroupId group, out EntryId id)
    {
        id = default;
        const NumberStyles hex = NumberStyles.AllowHexSpecifier;
        if (name.Length != 47
            || !ulong.TryParse(name.AsSpan(9, 16), hex, CultureInfo.InvariantCulture, out var index)
            || !ulong.TryParse(name.AsSpan(26, 16), hex, CultureInfo.InvariantCulture, out var term))
        {
            return false;
        }

        id = new EntryId(new Term(term), new LogIndex(index));
        return NameOf(group, id) == name;
    }

    /// <summary>
    /// Writes a part of a snapshot, and syncs after every 32 MiB of the file. One sync of gigabytes would hold up the
    /// log's syncs on the same disk for seconds.
    /// </summary>
    public static void WritePart(IDiskFile file, ReadOnlySpan<byte> bytes, long offset)
    {
        file.Write(bytes, offset);
        if ((offset + bytes.Length) / UnsyncedBytesMax > offset / UnsyncedBytesMax)
        {
            file.Sync();
        }
    }

    /// <summary>
    /// Encodes a header. <paramref name="salt"/> receives its checksum, which seeds the checksums of the chunks and the
    /// footer.
    /// </summary>
    public static byte[] WriteHeader(
        GroupId group, EntryId lastIncluded, Membership membership, BodyFormat format, out uint salt)
    {
        var bytes = new byte[FixedHeaderBytes + MembershipCodec.Size(membership)];
        Magic.CopyTo(bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(VersionAt), Version);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(GroupAt), group.Value);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(FormatAt), (uint)format);
        WalBodies.Write(bytes.AsSpan(LastIncludedAt), lastIncluded);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(ChunkSizeAt), ChunkBytes);
        WriteMembership(bytes.AsSpan(MembershipAt), membership);
        salt = Crc32C.Of(bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(ChecksumAt), salt);
        return bytes;
    }

    /// <summary>Returns the number of bytes to read from a file to be sure of including its header.</summary>
    public static int HeaderBytesIn(IDiskFile file) => (int)Math.Min(file.Length, HeaderBytesMax);

    /// <summary>Reads a header at the start of <paramref name="input"/>.</summary>
    /// <returns>Null if the header is valid; otherwise a description of the problem.</returns>
    public static string? ReadHeader(
        ReadOnlySpan<byte> input,
        GroupId group,
        out EntryId lastIncluded,
        out Membership? membership,
        out int length,
        out uint salt)
    {
        lastIncluded = default;
        membership = null;
        length = 0;
        salt = 0;
        if (input.Length < FixedHeaderBytes || !input.StartsWith(Magic))
        {
            return "no snapshot header";
        }

        var version = BinaryPrimitives.ReadUInt32LittleEndian(input[VersionAt..]);
        length = FixedHeaderBytes + MembershipBytes(version, input[MembershipAt..]);
        if (length > input.Length || length > HeaderBytesMax || !TryVerify(input[..length], out salt))
        {
            return "the header does not match its checksum";
        }

        if (version is < 1 or > Version
            || FormatOf(input) is < BodyFormat.Plain or > BodyFormat.Files
            || BinaryPrimitives.ReadUInt32LittleEndian(input[ChunkSizeAt..]) != ChunkBytes)
        {
            return "written by a version this one does not know";
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(input[GroupAt..]) != group.Value)
        {
            return "a snapshot of another group";
        }

        lastIncluded = WalBodies.ReadEntryId(input[LastIncludedAt..]);
        return TryReadMembership(version, input[MembershipAt..length], out membership)
            ? null
            : "a membership that cannot be";
    }

    public static BodyFormat FormatOf(ReadOnlySpan<byte> header) =>
        (BodyFormat)BinaryPrimitives.ReadUInt32LittleEndian(header[FormatAt..]);

    /// <summary>Encodes a complete snapshot file that consists of only a header and a footer.</summary>
    public static byte[] WriteWithoutBody(GroupId group, EntryId lastIncluded, Membership membership)
    {
        var header = WriteHeader(group, lastIncluded, membership, BodyFormat.Plain, out var salt);
        var footer = new byte[FooterBytes];
        WriteFooter(footer, salt, bodyBytes: 0, Crc32C.Of(header));
        return [.. header, .. footer];
    }

    public static void WriteFooter(Span<byte> output, uint salt, long bodyBytes, uint fileChecksum)
    {
        output[..FooterBytes].Clear();
        BinaryPrimitives.WriteInt64LittleEndian(output[8..], bodyBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(output[FileChecksumAt..], fileChecksum);
        BinaryPrimitives.WriteUInt32LittleEndian(output[4..], Crc32C.Of(salt, output[8..FooterBytes]));
    }

    public static bool IsFooter(ReadOnlySpan<byte> input, uint salt, long bodyBytes, uint fileChecksum)
    {
        Span<byte> expected = stackalloc byte[FooterBytes];
        WriteFooter(expected, salt, bodyBytes, fileChecksum);
        return input.SequenceEqual(expected);
    }

    /// <summary>Whether the bytes are a valid footer, without verifying the file checksum that it contains.</summary>
    public static bool IsFooter(ReadOnlySpan<byte> input, uint salt, long bodyBytes) =>
        IsFooter(input, salt, bodyBytes, BinaryPrimitives.ReadUInt32LittleEndian(input[FileChecksumAt..]));

    /// <summary>Fills in the header in front of <paramref name="dataBytes"/> bytes of data.</summary>
    public static void WriteChunkHeader(Span<byte> chunk, uint salt, long bodyOffset, int dataBytes)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(chunk, (uint)dataBytes);
        BinaryPrimitives.WriteInt64LittleEndian(chunk[8..], bodyOffset);
        BinaryPrimitives.WriteUInt32LittleEndian(chunk[4..], ChunkChecksum(chunk, salt, dataBytes));
    }

    /// <summary>Length of the chunk's data; 0 where the footer begins.</summary>
    public static uint ChunkLength(ReadOnlySpan<byte> chunk) => BinaryPrimitives.ReadUInt32LittleEndian(chunk);

    public static bool IsChunk(ReadOnlySpan<byte> chunk, uint salt, long bodyOffset, int dataBytes) =>
        BinaryPrimitives.ReadInt64LittleEndian(chunk[8..]) == bodyOffset
        && BinaryPrimitives.ReadUInt32LittleEndian(chunk[4..]) == ChunkChecksum(chunk, salt, dataBytes);

    /// <summary>Encodes the metadata file that identifies a partly received snapshot.</summary>
    public static byte[] WriteMetadata(GroupId group, SnapshotDescriptor snapshot)
    {
        var bytes = new byte[FixedMetadataBytes + MembershipCodec.Size(snapshot.Membership)];
        MetadataMagic.CopyTo(bytes);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(VersionAt), Version);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(GroupAt), group.Value);
        WalBodies.Write(bytes.AsSpan(LastIncludedAt), snapshot.LastIncluded);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(TransferLengthAt), snapshot.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(TransferChecksumAt), snapshot.Checksum);
        WriteMembership(bytes.AsSpan(TransferMembershipAt), snapshot.Membership);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(ChecksumAt), Crc32C.Of(bytes));
        return bytes;
    }

    public static bool TryReadMetadata(
        ReadOnlySpan<byte> input, GroupId group, [NotNullWhen(true)] out SnapshotDescriptor? snapshot)
    {
        snapshot = null;
        if (input.Length < FixedMetadataBytes || !input.StartsWith(MetadataMagic)
            || BinaryPrimitives.ReadUInt32LittleEndian(input[VersionAt..]) != Version
            || FixedMetadataBytes + MembershipBytes(Version, input[TransferMembershipAt..]) != input.Length
            || !TryVerify(input, out _)
            || BinaryPrimitives.ReadUInt32LittleEndian(input[GroupAt..]) != group.Value
            || !TryReadMembership(Version, input[TransferMembershipAt..], out var membership))
        {
            return false;
        }

        snapshot = new SnapshotDescriptor(
            WalBodies.ReadEntryId(input[LastIncludedAt..]),
            membership,
            BinaryPrimitives.ReadUInt64LittleEndian(input[TransferLengthAt..]),
            BinaryPrimitives.ReadUInt32LittleEndian(input[TransferChecksumAt..]));
        return true;
    }

    private static uint ChunkChecksum(ReadOnlySpan<byte> chunk, uint salt, int dataBytes)
    {
        var register = Crc32C.Continue(salt, chunk[..4]);
        return ~Crc32C.Continue(register, chunk[8..(ChunkHeaderBytes + dataBytes)]);
    }

    private static bool TryVerify(ReadOnlySpan<byte> input, out uint checksum)
    {
        checksum = BinaryPrimitives.ReadUInt32LittleEndian(input[ChecksumAt..]);
        ReadOnlySpan<byte> zero = stackalloc byte[4];
        var register = Crc32C.Continue(uint.MaxValue, input[..ChecksumAt]);
        register = Crc32C.Continue(register, zero);
        return ~Crc32C.Continue(register, input[(ChecksumAt + 4)..]) == checksum;
    }

    /// <summary>
    /// Returns the size of the membership that follows the length field. In version 1, that field held the counts of
    /// voter and learner ids.
    /// </summary>
    private static int MembershipBytes(uint version, ReadOnlySpan<byte> input) => version == 1
        ? 8 * (BinaryPrimitives.ReadUInt16LittleEndian(input) + BinaryPrimitives.ReadUInt16LittleEndian(input[2..]))
        : (int)Math.Min(BinaryPrimitives.ReadUInt32LittleEndian(input), int.MaxValue / 2);

    private static void WriteMembership(Span<byte> output, Membership membership) =>
        BinaryPrimitives.WriteUInt32LittleEndian(output, (uint)MembershipCodec.Encode(membership, output[4..]));

    private static bool TryReadMembership(
        uint version, ReadOnlySpan<byte> input, [NotNullWhen(true)] out Membership? membership) =>
        version == 1
            ? TryReadIds(input, out membership)
            : MembershipCodec.TryDecode(input[4..].ToArray(), out membership, out _);

    private static bool TryReadIds(ReadOnlySpan<byte> input, [NotNullWhen(true)] out Membership? membership)
    {
        membership = null;
        var voters = new NodeId[BinaryPrimitives.ReadUInt16LittleEndian(input)];
        var learners = new NodeId[BinaryPrimitives.ReadUInt16LittleEndian(input[2..])];
        var count = voters.Length + learners.Length;
        if (count > Membership.NodesMax || input.Length != 4 + count * 8)
        {
            return false;
        }

        for (var i = 0; i < count; i++)
        {
            var node = new NodeId(BinaryPrimitives.ReadUInt64LittleEndian(input[(4 + i * 8)..]));
            if (i < voters.Length)
            {
                voters[i] = node;
            }
            else
            {
                learners[i - voters.Length] = node;
            }
        }

        // Validate first: Membership treats invalid lists as a broken invariant, which would stop the replica.
        if (!IsAscending(voters) || !IsAscending(learners) || voters.Intersect(learners).Any())
        {
            return false;
        }

        membership = new Membership(voters, learners);
        return true;
    }

    private static bool IsAscending(NodeId[] nodes)
    {
        for (var i = 1; i < nodes.Length; i++)
        {
            if (nodes[i - 1].CompareTo(nodes[i]) >= 0)
            {
                return false;
            }
        }

        return true;
    }
}
