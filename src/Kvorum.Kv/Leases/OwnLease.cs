using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Kvorum.Kv;

/// <summary>
/// Ids of the leases that puts with a time to live grant: 43 bits of the key's hash, then a serial number. The id
/// alone tells that a lease exists only for its key, so snapshots need no flag for it.
/// </summary>
public static class OwnLease
{
    private const int SerialBits = 20;
    private const ulong SerialMask = (1 << SerialBits) - 1;

    /// <summary>The id that a key has for a serial number, of which the low 20 bits count.</summary>
    public static long IdOf(ReadOnlySpan<byte> key, ulong serial)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(key, hash);
        var mark = (long)Math.Max(1, BinaryPrimitives.ReadInt32LittleEndian(hash) & int.MaxValue);
        var check = BinaryPrimitives.ReadUInt32LittleEndian(hash[4..]) & ~SerialMask;
        return (mark << 32) | (long)(check | (serial & SerialMask));
    }

    internal static bool IsOf(ReadOnlySpan<byte> key, long id) => id > uint.MaxValue && id == IdOf(key, (ulong)id);

    /// <summary>The first unused id from a serial number on. A key has more ids than a store has leases.</summary>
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
