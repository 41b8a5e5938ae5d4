using System.Buffers.Binary;
using System.Numerics;

namespace Kvorum.Commands.Backup;

/// <summary>
/// Checks the records of RocksDB's MANIFEST. The file consists of blocks, and a record of one fragment per block. Each
/// fragment has a checksum (4 bytes), a length (2), a type (1) and a body.
/// </summary>
internal static class RocksManifest
{
    private const int BlockBytes = 32 * 1024;
    private const int LengthAt = 4, TypeAt = 6, HeaderBytes = 7;
    private const byte FirstFragment = 2, MiddleFragment = 3;
    private const uint ChecksumMask = 0xA282_EAD8;

    /// <summary>Returns the offset at which the intact records at the beginning of a manifest end.</summary>
    public static long IntactBytesOf(Stream manifest)
    {
        var buffer = new byte[BlockBytes];
        var intact = 0L;
        while (manifest.Position < manifest.Length)
        {
            var rest = buffer.AsSpan(0, manifest.ReadAtLeast(buffer, BlockBytes, throwOnEndOfStream: false));
            while (rest.Length >= HeaderBytes) // Fewer bytes at the end of a block are padding.
            {
                var end = HeaderBytes + BinaryPrimitives.ReadUInt16LittleEndian(rest[LengthAt..]);
                if (end > rest.Length || ChecksumOf(rest[TypeAt..end]) != BinaryPrimitives.ReadUInt32LittleEndian(rest))
                {
                    return intact;
                }

                var endsRecord = rest[TypeAt] is not (FirstFragment or MiddleFragment);
                rest = rest[end..];
                intact = endsRecord ? manifest.Position - rest.Length : intact;
            }
        }

        return intact;
    }

    private static uint ChecksumOf(ReadOnlySpan<byte> bytes)
    {
        var crc = uint.MaxValue;
        foreach (var one in bytes)
        {
            crc = BitOperations.Crc32C(crc, one);
        }

        return unchecked(BitOperations.RotateRight(~crc, 15) + ChecksumMask);
    }
}
