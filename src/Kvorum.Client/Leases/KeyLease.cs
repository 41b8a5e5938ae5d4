using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Client;

/// <summary>
/// Generates and recognizes the ids of leases that belong to a single key. A client that detaches the key can see from
/// the id that the lease is now unused, and revoke it. Leases that an application shares among keys are unaffected.
/// </summary>
internal static class KeyLease
{
    private const int DrawnBits = 32;

    /// <summary>
    /// The bits of the serial number in a server-generated id, after 43 bits of the key's hash (docs/formats.md,
    /// "Commands").
    /// </summary>
    private const int SerialBits = 20;

    /// <summary>
    /// Returns an id with 31 bits of the key's hash and 32 random bits. It never equals a server-generated id for the
    /// key.
    /// </summary>
    public static long Draw(Bytes key)
    {
        var own = OwnIdOf(key);
        var difference = (long)RandomNumberGenerator.GetInt32(1, 1 << (DrawnBits - SerialBits)) << SerialBits;
        return (own >> SerialBits << SerialBits) ^ (difference + RandomNumberGenerator.GetInt32(1 << SerialBits));
    }

    /// <summary>
    /// Whether the lease was created for this key. About one in two billion other leases is a false positive.
    /// </summary>
    public static bool IsOf(Bytes key, long leaseId) => leaseId != 0 && (leaseId ^ OwnIdOf(key)) >> DrawnBits == 0;

    /// <summary>
    /// Whether a client, rather than a node, created the lease for this key. The cluster does not revoke such a lease
    /// when the key is detached from it, so the client must.
    /// </summary>
    public static bool NeedsRevoke(Bytes key, long leaseId) =>
        IsOf(key, leaseId) && (leaseId ^ OwnIdOf(key)) >> SerialBits != 0;

    private static long OwnIdOf(Bytes key)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(key.Span, hash);
        var mark = (long)Math.Max(1, BinaryPrimitives.ReadInt32LittleEndian(hash) & int.MaxValue);
        return (mark << DrawnBits) | BinaryPrimitives.ReadUInt32LittleEndian(hash[4..]);
    }
}
