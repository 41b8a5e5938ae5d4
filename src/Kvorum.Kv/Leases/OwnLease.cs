using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Kv;

/// <summary>
/// Generates the id of the lease that is created implicitly when a key is put with a TTL. The id consists of 43 bits of
/// the key's hash and a 20-bit serial number. The id alone therefore shows that the lease was created for that key, so
/// snapshots need no flag to mark such leases.
/// </summary>
internal static class OwnLease
{
    private const int SerialBits = 20;
    private const ulong SerialMask = (1 << SerialBits) - 1;

    /// <summary>Builds a lease id from a hash of the key and the low 20 bits of a serial number.</summary>
    public static long IdOf(ReadOnlySpan<byte> key, ulong serial)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(key, hash);
        var mark = (long)Math.Max(1, BinaryPrimitives.ReadInt32LittleEndian(hash) & int.MaxValue);
        var check = BinaryPrimitives.ReadUInt32LittleEndian(hash[4..]) & ~SerialMask;
        return (mark << 32) | (long)(check | (serial & SerialMask));
    }

    internal static bool IsOf(ReadOnlySpan<byte> key, long id) => id > uint.MaxValue && id == IdOf(key, (ulong)id);

    /// <summary>
    /// Returns the first lease id for the key that is not in use, trying serial numbers from <paramref name="serial"/>
    /// upwards. A free id always exists, because each key has more possible ids than a store can have leases.
    /// </summary>
    internal static long FreeId(ReadOnlySpan<byte> key, ulong serial, LeaseTable leases)
    {
        var id = IdOf(key, serial);
        while (leases.Find(id) is not null)
        {
            id = (id & ~(long)SerialMask) | (long)(++serial & SerialMask);
        }

        return id;
    }
}
