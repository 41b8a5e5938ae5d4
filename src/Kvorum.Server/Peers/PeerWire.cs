using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using System.Text;
using Kvorum.Node;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Peers;

/// <summary>
/// A listener's response to a hello. The numbers go on the wire and are never reused (docs/internals/formats.md).
/// </summary>
internal enum PeerVerdict : byte
{
    Welcome = 0,
    Malformed = 1,
    VersionNotSpoken = 2,
    OtherCluster = 3,
    MeantForAnotherNode = 4,
    OwnId = 5,
    NotAMember = 6,
    RefusedByNode = 7,
    NotReady = 8,
    Introduction = 9,
    Http = 10,
    Replaced = 11,
    Duplicate = 12,
    Foreign = 13,
    OtherScope = 14,
}

/// <summary>
/// Encodes and decodes the peer protocol apart from the hello itself: text blocks, handshake responses and frame
/// headers (docs/internals/formats.md).
/// </summary>
internal static class PeerWire
{
    public const int ResponseHeaderBytes = 8;
    public const int FrameHeaderBytes = 8;
    public const int TextLengthBytes = 2;
    public const int TextChecksumBytes = 4;
    public const ushort ResponseVersion = 1;

    /// <summary>
    /// The optional last line of a handshake's text. The accepting node sends it to offer reverse connections, on which
    /// messages flow from the accepting node to the connecting node. The connecting node sends it to request such a
    /// connection.
    /// </summary>
    public const string ReverseLine = "\nreverse";

    private const int VersionOffset = 4;
    private const int VerdictOffset = 6;
    private const int FrameChecksumOffset = 4;

    private static readonly UTF8Encoding StrictUtf8 = new(false, throwOnInvalidBytes: true);

    private static ReadOnlySpan<byte> ResponseMagic => "KVPA"u8;

    /// <summary>Encodes a hello, followed by a text block with the sender's client URLs and optional lines.</summary>
    /// <param name="isReverse">Whether to append <see cref="ReverseLine"/>.</param>
    public static byte[] EncodeSpeaker(
        in PeerHello hello, string clientUrls, bool isReverse = false, ProcessLine? process = null,
        DirectoryLine? directory = null, ScopeLine? scope = null)
    {
        var lastLines = process?.Text + directory?.Text + scope?.Text + (isReverse ? ReverseLine : "");
        var text = EncodeText(VersionLine.Append(clientUrls, hello.Versions, lastLines));
        var bytes = new byte[PeerHello.Bytes + text.Length];
        hello.Encode(bytes);
        text.CopyTo(bytes, PeerHello.Bytes);
        return bytes;
    }

    /// <summary>
    /// Encodes a listener's response: the header, then <paramref name="rest"/>, which is the listener's own hello or
    /// the reason for a refusal.
    /// </summary>
    public static byte[] EncodeResponse(PeerVerdict verdict, ReadOnlySpan<byte> rest)
    {
        var bytes = new byte[ResponseHeaderBytes + rest.Length];
        ResponseMagic.CopyTo(bytes);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes.AsSpan(VersionOffset), ResponseVersion);
        bytes[VerdictOffset] = (byte)verdict;
        rest.CopyTo(bytes.AsSpan(ResponseHeaderBytes));
        return bytes;
    }

    public static bool TryDecodeResponseHeader(
        ReadOnlySpan<byte> input, out PeerVerdict verdict, [NotNullWhen(false)] out string? error)
    {
        verdict = (PeerVerdict)input[VerdictOffset];
        error = null;
        if (!input.StartsWith(ResponseMagic))
        {
            error = "the response does not begin with KVPA (is this a peer port?)";
            return false;
        }

        var version = BinaryPrimitives.ReadUInt16LittleEndian(input[VersionOffset..]);
        if (version != ResponseVersion)
        {
            error = $"peer protocol version {version} in the response where {ResponseVersion} was expected";
        }

        return error is null;
    }

    /// <summary>
    /// Encodes a text block: length, UTF-8 text and checksum. Text beyond <see cref="PeerLimits.TextBytesMax"/> is
    /// truncated.
    /// </summary>
    public static byte[] EncodeText(string text)
    {
        var utf8 = Encoding.UTF8.GetBytes(text);
        var length = Math.Min(utf8.Length, PeerLimits.TextBytesMax);
        while (length < utf8.Length && length > 0 && (utf8[length] & 0xC0) == 0x80)
        {
            length--; // Do not truncate in the middle of a UTF-8 character.
        }

        var bytes = new byte[TextLengthBytes + length + TextChecksumBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, (ushort)length);
        utf8.AsSpan(0, length).CopyTo(bytes.AsSpan(TextLengthBytes));
        var checksum = Crc32C.Of(bytes.AsSpan(0, TextLengthBytes + length));
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(TextLengthBytes + length), checksum);
        return bytes;
    }

    /// <summary>Reads a text block's length from its first two bytes. Returns false if it exceeds the limit.</summary>
    public static bool TryReadTextLength(ReadOnlySpan<byte> input, out int length)
    {
        length = BinaryPrimitives.ReadUInt16LittleEndian(input);
        return length <= PeerLimits.TextBytesMax;
    }

    /// <summary>Decodes a complete text block. Returns false if its checksum or its UTF-8 is invalid.</summary>
    public static bool TryDecodeText(ReadOnlySpan<byte> block, [NotNullWhen(true)] out string? text)
    {
        text = null;
        var covered = block[..^TextChecksumBytes];
        if (BinaryPrimitives.ReadUInt32LittleEndian(block[^TextChecksumBytes..]) != Crc32C.Of(covered))
        {
            return false;
        }

        try
        {
            text = StrictUtf8.GetString(covered[TextLengthBytes..]);
            return true;
        }
        catch (DecoderFallbackException)
        {
            return false;
        }
    }

    public static void WriteFrameHeader(Span<byte> output, ReadOnlySpan<byte> payload)
    {
        BinaryPrimitives.WriteInt32LittleEndian(output, payload.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(output[FrameChecksumOffset..], FrameChecksum(payload));
    }

    /// <summary>Reads the payload's length and checksum. Returns false if the length is out of range.</summary>
    public static bool TryReadFrameHeader(ReadOnlySpan<byte> input, out int length, out uint checksum)
    {
        length = BinaryPrimitives.ReadInt32LittleEndian(input);
        checksum = BinaryPrimitives.ReadUInt32LittleEndian(input[FrameChecksumOffset..]);
        return length is > 0 and <= PeerLimits.FrameBytesMax;
    }

    /// <summary>Computes the CRC-32C of the length and the payload, so that a corrupt length is detected too.</summary>
    public static uint FrameChecksum(ReadOnlySpan<byte> payload) =>
        Crc32C.Of(BitOperations.Crc32C(uint.MaxValue, (uint)payload.Length), payload);
}
