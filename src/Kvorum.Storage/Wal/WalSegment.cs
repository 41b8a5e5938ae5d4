using System.Buffers.Binary;
using System.Globalization;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>A segment's header: its owner, its sequence number, and its link to the previous segment.</summary>
/// <remarks>
/// <code>
/// 0       8       12      16      24      32       40      48       52        56        60       64
/// │ magic │version│ bytes │cluster│ node  │sequence│ size  │previous│previous │reserved │checksum│
/// │KVWAL01│u32 = 1│u32 =64│  u64  │  u64  │  u64   │  u64  │end u32 │chain u32│   u32   │  u32   │
/// </code>
/// </remarks>
internal readonly record struct WalSegmentHeader(
    ulong ClusterId, NodeId Node, ulong Sequence, long Size, uint PreviousEnd, uint PreviousChain)
{
    public const int Bytes = 64;

    private const uint Version = 1;
    private const int VersionAt = 8;
    private const int HeaderLengthAt = 12;
    public const int ClusterAt = 16;
    public const int NodeAt = 24;
    private const int SequenceAt = 32;
    public const int SizeAt = 40;
    private const int PreviousEndAt = 48;
    private const int PreviousChainAt = 52;
    private const int ReservedAt = 56;
    private const int ChecksumAt = 60;

    private static ReadOnlySpan<byte> Magic => "KVWAL01\0"u8;

    /// <summary>
    /// Writes the header and returns its checksum. That value seeds the checksums of the segment's records, and is the
    /// first link in their checksum chain.
    /// </summary>
    public uint Write(Span<byte> output)
    {
        Magic.CopyTo(output);
        BinaryPrimitives.WriteUInt32LittleEndian(output[VersionAt..], Version);
        BinaryPrimitives.WriteUInt32LittleEndian(output[HeaderLengthAt..], Bytes);
        BinaryPrimitives.WriteUInt64LittleEndian(output[ClusterAt..], ClusterId);
        BinaryPrimitives.WriteUInt64LittleEndian(output[NodeAt..], Node.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(output[SequenceAt..], Sequence);
        BinaryPrimitives.WriteInt64LittleEndian(output[SizeAt..], Size);
        BinaryPrimitives.WriteUInt32LittleEndian(output[PreviousEndAt..], PreviousEnd);
        BinaryPrimitives.WriteUInt32LittleEndian(output[PreviousChainAt..], PreviousChain);
        BinaryPrimitives.WriteUInt32LittleEndian(output[ReservedAt..], 0);
        var checksum = Crc32C.Of(output[..ChecksumAt]);
        BinaryPrimitives.WriteUInt32LittleEndian(output[ChecksumAt..], checksum);
        return checksum;
    }

    /// <summary>Reads and checks the header at the start of a segment.</summary>
    /// <exception cref="WalCorruptException">The header is corrupt.</exception>
    /// <exception cref="DataDirectoryException">
    /// The header is intact but belongs to another cluster, node or version, so the log must not be repaired.
    /// </exception>
    public static WalSegmentHeader Read(
        string file, ReadOnlySpan<byte> input, long fileBytes, WalOptions options, ulong sequence, out uint checksum)
    {
        if (input.Length < Bytes || !input.StartsWith(Magic))
        {
            throw new WalCorruptException(file, 0, "a segment header", "other bytes");
        }

        checksum = BinaryPrimitives.ReadUInt32LittleEndian(input[ChecksumAt..]);
        var computed = Crc32C.Of(input[..ChecksumAt]);
        Check(computed == checksum, file, ChecksumAt, $"header checksum {computed:x8}", $"{checksum:x8}");
        var version = BinaryPrimitives.ReadUInt32LittleEndian(input[VersionAt..]);
        Require(version == Version, file, $"format version {Version}", $"version {version}");

        var header = new WalSegmentHeader(
            BinaryPrimitives.ReadUInt64LittleEndian(input[ClusterAt..]),
            new NodeId(BinaryPrimitives.ReadUInt64LittleEndian(input[NodeAt..])),
            BinaryPrimitives.ReadUInt64LittleEndian(input[SequenceAt..]),
            BinaryPrimitives.ReadInt64LittleEndian(input[SizeAt..]),
            BinaryPrimitives.ReadUInt32LittleEndian(input[PreviousEndAt..]),
            BinaryPrimitives.ReadUInt32LittleEndian(input[PreviousChainAt..]));
        Require(
            header.ClusterId == options.ClusterId, file,
            $"cluster {options.ClusterId:x}", $"a segment of cluster {header.ClusterId:x}");
        Require(header.Node == options.Node, file, $"node {options.Node}", $"a segment of node {header.Node}");
        Check(header.Sequence == sequence, file, SequenceAt, $"segment {sequence}", $"segment {header.Sequence}");
        Check(header.Size == fileBytes, file, SizeAt, $"a file of {header.Size} bytes", $"{fileBytes} bytes");
        return header;
    }

    private static void Require(bool condition, string file, string expected, string found)
    {
        if (!condition)
        {
            throw new DataDirectoryException(
                $"{file}: expected {expected}, found {found}. Start the node with its own data directory and a "
                + "matching version of Kvorum.");
        }
    }

    private static void Check(bool condition, string file, long offset, string expected, string found)
    {
        if (!condition)
        {
            throw new WalCorruptException(file, offset, expected, found);
        }
    }
}

/// <summary>
/// An open segment file. It is reference-counted, so that log truncation cannot close it during a read.
/// </summary>
internal sealed class WalSegment(IDiskFile file, ulong sequence, long size, uint salt)
{
    private readonly Lock _gate = new();
    private int _leases;
    private bool _isRetired;

    public IDiskFile File => file;

    public ulong Sequence => sequence;

    /// <summary>Length of the file in bytes.</summary>
    public long Size => size;

    /// <summary>The header's checksum, which is the initial CRC value of every record in the segment.</summary>
    public uint Salt => salt;

    public static string NameOf(ulong sequence) => sequence.ToString("x16", CultureInfo.InvariantCulture) + ".wal";

    /// <summary>Parses the sequence number from a segment's file name; false if it is not such a name.</summary>
    public static bool TryParseName(string name, out ulong sequence)
    {
        sequence = 0;
        return name.Length == 20 && name.EndsWith(".wal", StringComparison.Ordinal)
            && ulong.TryParse(
                name.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out sequence)
            && NameOf(sequence) == name;
    }

    public void Lease()
    {
        lock (_gate)
        {
            Invariant.Holds(!_isRetired, "A retired segment is never read.");
            _leases++;
        }
    }

    public void Return()
    {
        lock (_gate)
        {
            _leases--;
            CloseWhenUnused();
        }
    }

    /// <summary>Marks the segment as no longer in use, and closes the file once its last reader is done.</summary>
    public void Retire()
    {
        lock (_gate)
        {
            _isRetired = true;
            CloseWhenUnused();
        }
    }

    private void CloseWhenUnused()
    {
        if (_isRetired && _leases == 0)
        {
            file.Dispose();
        }
    }
}
