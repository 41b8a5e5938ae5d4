using System.Buffers.Binary;
using System.Numerics;

namespace Kvorum.Kv;

/// <summary>
/// A chained, non-cryptographic 64-bit hash. It is used to detect replicas whose states have diverged, and to detect a
/// session that sends two different commands with the same sequence number. The hash is stored in snapshots, so every
/// machine and every release must compute the same value (docs/internals/formats.md, "State hash").
/// </summary>
/// <remarks>
/// Each 16 bytes are folded by one 64 × 64 → 128 bit multiplication. Long inputs use two independent chains, to hide
/// the latency of the multiplication.
/// </remarks>
internal struct StateHash(ulong value)
{
    private const ulong First = 0x9E37_79B9_7F4A_7C15;  // 2^64 divided by the golden ratio.
    private const ulong Second = 0xC2B2_AE3D_27D4_EB4F; // All three constants are odd, with about half their bits set.
    private const ulong Third = 0x8CB9_2BA7_2F3D_8DD7;

    private ulong _value = value;

    public readonly ulong Value => _value;

    /// <summary>Hashes a number followed by bytes, as for a command's fingerprint.</summary>
    public static ulong Of(ulong number, ReadOnlySpan<byte> bytes)
    {
        var hash = new StateHash(First);
        hash.Add(number, (ulong)bytes.Length);
        hash.Add(bytes);
        return hash._value;
    }

    public void Add(ulong left, ulong right) => _value = Mix(_value, left, right);

    public void Add(long left, long right) => Add((ulong)left, (ulong)right);

    /// <summary>Adds bytes and their length, so that moving the boundary between two inputs changes the hash.</summary>
    public void Add(ReadOnlySpan<byte> bytes)
    {
        var chain = Mix(_value, (ulong)bytes.Length, Third);
        if (bytes.Length >= 64)
        {
            var other = chain ^ Second;
            while (bytes.Length >= 32)
            {
                chain = Mix(chain, Word(bytes), Word(bytes[8..]));
                other = Mix(other, Word(bytes[16..]), Word(bytes[24..]));
                bytes = bytes[32..];
            }

            chain = Mix(chain, other, Third);
        }

        while (bytes.Length >= 16)
        {
            chain = Mix(chain, Word(bytes), Word(bytes[8..]));
            bytes = bytes[16..];
        }

        if (!bytes.IsEmpty)
        {
            Span<byte> last = stackalloc byte[16];
            last.Clear();
            bytes.CopyTo(last);
            chain = Mix(chain, Word(last), Word(last[8..]));
        }

        _value = chain;
    }

    private static ulong Word(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt64LittleEndian(bytes);

    /// <remarks>
    /// The product is zero if either factor is zero, which would erase all earlier input from the hash. To prevent
    /// that, the previous hash state is rotated and added to the product.
    /// </remarks>
    private static ulong Mix(ulong chain, ulong left, ulong right)
    {
        var high = Math.BigMul(left ^ First, right ^ chain ^ Second, out var low);
        return (high ^ low) + BitOperations.RotateLeft(chain, 29);
    }
}
