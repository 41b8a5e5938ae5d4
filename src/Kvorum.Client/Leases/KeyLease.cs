using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Client;

/// <summary>
/// Ids of leases that are there for one key. Whoever takes the key off its lease can tell by the id that nobody else
/// needs that lease, and ends it; a lease that a program shares among keys of its own is left alone.
/// </summary>
internal static class KeyLease
{
    private const int DrawnBits = 32;

    /// <summary>The cluster's own leases have 43 bits of the key before these (docs/formats.md, "Commands").</summary>
    private const int SerialBits = 20;

    /// <summary>31 bits that belong to the key, 32 that chance has drawn; never one of the cluster's own.</summary>
    public static long Draw(Bytes key)
    {
        var own = OwnIdOf(key);
        var difference = (long)RandomNumberGenerator.GetInt32(1, 1 << (DrawnBits - SerialBits)) << SerialBits;
        return (own >> SerialBits << SerialBits) ^ (difference + RandomNumberGenerator.GetInt32(1 << SerialBits));
    }

    /// <summary>The lease was made for this key; wrong for one of two thousand million others.</summary>
    public static bool IsOf(Bytes key, long leaseId) => leaseId != 0 && (leaseId ^ OwnIdOf(key)) >> DrawnBits == 0;

    /// <summary>A client made the lease for this key, so the cluster does not end it when the key leaves.</summary>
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
