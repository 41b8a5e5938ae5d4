using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;

namespace Kvorum.Node;

/// <summary>
/// The handshake message that each end of a peer connection sends first. The layout is in docs/internals/formats.md.
/// </summary>
/// <param name="ClusterId">Must be equal on both ends.</param>
/// <param name="Node">The sender's id.</param>
/// <param name="To">The id that the sender expects the receiver to have.</param>
/// <param name="Incarnation">The id of the sender's data directory.</param>
/// <param name="RememberedIncarnation">
/// The id that the sender has recorded for the receiver's data directory; 0 if it has none.
/// </param>
internal readonly record struct PeerHello(
    ulong ClusterId, ulong Node, ulong To, ulong Incarnation, ulong RememberedIncarnation)
{
    /// <summary>Encoded size in bytes, magic and version included.</summary>
    public const int Bytes = 76;

    /// <summary>
    /// The only supported handshake version. Version 1 lacked <see cref="Promise"/> and was never released.
    /// </summary>
    public const ushort Version = 2;

    private const int VersionOffset = 4;
    private const int ReservedOffset = 6;
    private const int ClusterOffset = 8;
    private const int NodeOffset = 16;
    private const int ToOffset = 24;
    private const int IncarnationOffset = 32;
    private const int RememberedOffset = 40;
    private const int PromisedTermOffset = 48;
    private const int AcknowledgedTermOffset = 56;
    private const int AcknowledgedIndexOffset = 64;
    private const int ChecksumOffset = 72;

    /// <summary>
    /// The term and log index that the receiver has made durable, as far as the sender knows. They apply to the
    /// receiver's data directory with the id <see cref="RememberedIncarnation"/>. If the receiver's own term or index
    /// is lower, it has lost data.
    /// </summary>
    public PeerPromise Promise { get; init; }

    /// <summary>
    /// The sender's cluster versions. <see cref="Encode"/> omits them, so a transport must carry them separately.
    /// </summary>
    public PeerVersions Versions { get; init; }

    private static ReadOnlySpan<byte> Magic => "KVPH"u8;

    /// <summary>
    /// The size of the magic and version. That suffices to detect a client of another protocol, which may send less
    /// than a full hello and then wait.
    /// </summary>
    public const int BeginningBytes = 6;

    /// <summary>Writes exactly <see cref="Bytes"/> bytes.</summary>
    public void Encode(Span<byte> output)
    {
        Magic.CopyTo(output);
        BinaryPrimitives.WriteUInt16LittleEndian(output[VersionOffset..], Version);
        BinaryPrimitives.WriteUInt16LittleEndian(output[ReservedOffset..], 0);
        BinaryPrimitives.WriteUInt64LittleEndian(output[ClusterOffset..], ClusterId);
        BinaryPrimitives.WriteUInt64LittleEndian(output[NodeOffset..], Node);
        BinaryPrimitives.WriteUInt64LittleEndian(output[ToOffset..], To);
        BinaryPrimitives.WriteUInt64LittleEndian(output[IncarnationOffset..], Incarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(output[RememberedOffset..], RememberedIncarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(output[PromisedTermOffset..], Promise.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(output[AcknowledgedTermOffset..], Promise.AcknowledgedTerm);
        BinaryPrimitives.WriteUInt64LittleEndian(output[AcknowledgedIndexOffset..], Promise.AcknowledgedIndex);
        BinaryPrimitives.WriteUInt32LittleEndian(output[ChecksumOffset..], Checksum(output[..ChecksumOffset]));
    }

    /// <summary>Decodes a hello. Returns false with a reason if it is invalid or has an unsupported version.</summary>
    public static bool TryDecode(
        ReadOnlySpan<byte> input, out PeerHello hello, [NotNullWhen(false)] out string? error)
    {
        hello = default;
        if (input.Length >= BeginningBytes && !input.StartsWith(Magic))
        {
            error = "invalid hello: the first four bytes are not KVPH (is a client connecting to a peer port?)";
            return false;
        }

        if (input.Length >= BeginningBytes && !IsVersionSpoken(input, out var version))
        {
            error = $"peer protocol version {version} where {Version} was expected";
            return false;
        }

        if (input.Length < Bytes)
        {
            error = $"a hello of {input.Length} bytes where {Bytes} were expected";
            return false;
        }

        if (BinaryPrimitives.ReadUInt32LittleEndian(input[ChecksumOffset..]) != Checksum(input[..ChecksumOffset]))
        {
            error = "a damaged hello: its checksum does not match";
            return false;
        }

        if (BinaryPrimitives.ReadUInt16LittleEndian(input[ReservedOffset..]) is not 0)
        {
            error = "a hello whose reserved bytes are not zero";
            return false;
        }

        hello = new PeerHello(
            BinaryPrimitives.ReadUInt64LittleEndian(input[ClusterOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(input[NodeOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(input[ToOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(input[IncarnationOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(input[RememberedOffset..]))
        {
            Promise = new PeerPromise(
                BinaryPrimitives.ReadUInt64LittleEndian(input[PromisedTermOffset..]),
                BinaryPrimitives.ReadUInt64LittleEndian(input[AcknowledgedTermOffset..]),
                BinaryPrimitives.ReadUInt64LittleEndian(input[AcknowledgedIndexOffset..])),
        };
        error = null;
        return true;
    }

    /// <summary>
    /// Whether a hello has the supported handshake version. <paramref name="input"/> must have at least 6 bytes and
    /// begin with the magic.
    /// </summary>
    public static bool IsVersionSpoken(ReadOnlySpan<byte> input, out ushort version)
    {
        version = BinaryPrimitives.ReadUInt16LittleEndian(input[VersionOffset..]);
        return version == Version;
    }

    private static uint Checksum(ReadOnlySpan<byte> bytes)
    {
        var checksum = uint.MaxValue;
        foreach (var value in bytes)
        {
            checksum = BitOperations.Crc32C(checksum, value);
        }

        return ~checksum;
    }
}
