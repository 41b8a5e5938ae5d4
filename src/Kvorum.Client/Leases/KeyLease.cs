using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Client;

/// <summary>
/// Generates and recognizes the ids of leases that were created for a single key. When a client detaches a key from
/// such a lease, the id tells the client that no other key uses the lease, so the client can revoke it. Leases that an
/// application shares among several keys are not affected.
/// </summary>
internal static class KeyLease
{
    private const int DrawnBits = 32;

    /// <summary>
    /// The number of bits in the serial number of a server-generated lease id. Such an id consists of 43 bits of the
    /// key's hash, followed by the serial number (docs/internals/formats.md, "Commands").
    /// </summary>
    private const int SerialBits = 20;

    /// <summary>
    /// Generates a lease id for the key from 31 bits of the key's hash and 32 random bits. The result never equals an
    /// id that the server would generate for the same key.
    /// </summary>
    public static long Draw(Bytes key)
    {
        var own = OwnIdOf(key);
        var difference = (long)RandomNumberGenerator.GetInt32(1, 1 << (DrawnBits - SerialBits)) << SerialBits;
        return (own >> SerialBits << SerialBits) ^ (difference + RandomNumberGenerator.GetInt32(1 << SerialBits));
    }

    /// <summary>
    /// Whether the lease id shows that the lease was created for this key. The test compares hash bits, so it wrongly
    /// returns true for about one in two billion unrelated leases.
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
