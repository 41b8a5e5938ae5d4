using System.Buffers.Binary;
using System.Buffers.Text;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Server.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// The opaque continuation token of a listing: its revision, its total count, and the last key (in key order) or the
/// number of items already returned (in other orders).
/// </summary>
/// <remarks>
/// Layout before base64url, big-endian: version (1 byte, 1), revision (8), count (8), items returned (4), digest of
/// prefix, order and delimiter (8), last key (the rest). It is not signed, because a forged cursor grants no additional
/// access.
/// </remarks>
internal sealed record PageCursor(long Revision, long Count, int Passed, ulong Digest, byte[] LastKey)
{
    private const byte LayoutVersion = 1;
    private const int RevisionOffset = 1;
    private const int CountOffset = 9;
    private const int PassedOffset = 17;
    private const int DigestOffset = 21;
    private const int HeaderBytes = 29;

    public string Encode()
    {
        var bytes = new byte[HeaderBytes + LastKey.Length];
        bytes[0] = LayoutVersion;
        BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(RevisionOffset), Revision);
        BinaryPrimitives.WriteInt64BigEndian(bytes.AsSpan(CountOffset), Count);
        BinaryPrimitives.WriteInt32BigEndian(bytes.AsSpan(PassedOffset), Passed);
        BinaryPrimitives.WriteUInt64BigEndian(bytes.AsSpan(DigestOffset), Digest);
        LastKey.CopyTo(bytes, HeaderBytes);
        return Base64Url.EncodeToString(bytes);
    }

    /// <returns>Null if the text is not a cursor of this layout version.</returns>
    public static PageCursor? Decode(string text)
    {
        if (!KeyText.TryFromBase64(text, out var bytes)
            || bytes.Length is < HeaderBytes or > HeaderBytes + KvLimits.KeyBytesMax
            || bytes[0] != LayoutVersion)
        {
            return null;
        }

        var cursor = new PageCursor(
            BinaryPrimitives.ReadInt64BigEndian(bytes.AsSpan(RevisionOffset)),
            BinaryPrimitives.ReadInt64BigEndian(bytes.AsSpan(CountOffset)),
            BinaryPrimitives.ReadInt32BigEndian(bytes.AsSpan(PassedOffset)),
            BinaryPrimitives.ReadUInt64BigEndian(bytes.AsSpan(DigestOffset)),
            bytes[HeaderBytes..]);
        return cursor is { Revision: > 0, Count: >= 0, Passed: >= 0 } ? cursor : null;
    }

    /// <summary>Hashes the prefix, order and delimiter, which ties a cursor to its query.</summary>
    public static ulong DigestOf(in QueryOptions options)
    {
        var order = options.IsDescending ? (byte)1 : (byte)0;
        byte[] bytes = options.Delimiter.Length == 0
            ? [(byte)options.SortTarget, order, .. options.Prefix]
            : [byte.MaxValue, (byte)options.Delimiter.Length, .. options.Delimiter, .. options.Prefix];
        return BinaryPrimitives.ReadUInt64BigEndian(SHA256.HashData(bytes));
    }
}
