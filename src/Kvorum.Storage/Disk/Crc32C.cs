using System.Buffers.Binary;
using System.Numerics;
using System.Runtime.InteropServices;

namespace Kvorum.Storage;

/// <summary>Computes CRC32C (Castagnoli) eight bytes at a time, with the processor's CRC instruction.</summary>
internal static class Crc32C
{
    private const int LaneWords = 32;
    private const int LaneBytes = LaneWords * sizeof(ulong);

    /// <summary>
    /// A lookup table that advances the CRC register over <c>LaneBytes</c> zero bytes. It is indexed by the position
    /// and value of each of the register's four bytes.
    /// </summary>
    private static readonly uint[] ZeroLane =
        [.. Enumerable.Range(0, 1_024).Select(i => Continue((uint)(i % 256) << (i / 256 * 8), new byte[LaneBytes]))];

    /// <summary>Returns the standard CRC32C checksum of <paramref name="bytes"/>.</summary>
    public static uint Of(ReadOnlySpan<byte> bytes) => ~Continue(uint.MaxValue, bytes);

    /// <summary>
    /// Returns the checksum of <paramref name="bytes"/>, using <paramref name="start"/> as the initial value of the CRC
    /// register.
    /// </summary>
    public static uint Of(uint start, ReadOnlySpan<byte> bytes) => ~Continue(start, bytes);

    /// <summary>
    /// Feeds <paramref name="bytes"/> into the CRC register and returns its new value. Use it to checksum data in
    /// several pieces, and invert the final register to get the checksum.
    /// </summary>
    public static uint Continue(uint register, ReadOnlySpan<byte> bytes)
    {
        // Compute three independent CRCs and combine them, which hides the latency of the CRC instruction.
        for (; bytes.Length >= 3 * LaneBytes; bytes = bytes[(3 * LaneBytes)..])
        {
            var words = MemoryMarshal.Cast<byte, ulong>(bytes[..(3 * LaneBytes)]);
            var second = 0u;
            var third = 0u;
            for (var i = 0; i < LaneWords; i++)
            {
                register = Add(register, words[i]);
                second = Add(second, words[LaneWords + i]);
                third = Add(third, words[(2 * LaneWords) + i]);
            }

            register = AddZeroLane(AddZeroLane(register) ^ second) ^ third;
        }

        foreach (var word in MemoryMarshal.Cast<byte, ulong>(bytes))
        {
            register = Add(register, word);
        }

        foreach (var value in bytes[(bytes.Length & ~7)..])
        {
            register = BitOperations.Crc32C(register, value);
        }

        return register;
    }

    /// <summary>
    /// Returns the initial register value that gives <paramref name="bytes"/> this checksum. It is slow, since it
    /// reverses the CRC bit by bit.
    /// </summary>
    public static uint StartOf(uint checksum, ReadOnlySpan<byte> bytes)
    {
        const uint Polynomial = 0x82F6_3B78;
        var register = ~checksum;
        for (var i = bytes.Length - 1; i >= 0; i--)
        {
            for (var bit = 0; bit < 8; bit++)
            {
                register = register >> 31 == 0 ? register << 1 : ((register ^ Polynomial) << 1) | 1;
            }

            register ^= bytes[i];
        }

        return register;
    }

    private static uint Add(uint register, ulong word) =>
        BitOperations.Crc32C(register, BitConverter.IsLittleEndian ? word : BinaryPrimitives.ReverseEndianness(word));

    /// <summary>
    /// Advances the CRC register over <c>LaneBytes</c> zero bytes. A CRC is linear, so each of the register's four
    /// bytes is looked up separately, and the results are combined with XOR.
    /// </summary>
    private static uint AddZeroLane(uint register) => ZeroLane[(byte)register] ^ ZeroLane[256 + (byte)(register >> 8)]
        ^ ZeroLane[512 + (byte)(register >> 16)] ^ ZeroLane[768 + (register >> 24)];
}
