using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Node;

namespace Kvorum.Server.Backup.Archive;

/// <summary>A file of an archive cannot be used; the message names it and the cause.</summary>
internal sealed class ArchiveException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>
    /// Whether the encryption key is wrong or missing. In that case the cluster's other archive files cannot be read
    /// either.
    /// </summary>
    public bool IsAboutKey { get; init; }

    /// <summary>The timeline whose latest changes cannot be restored, if that is the problem.</summary>
    public Timeline? Incomplete { get; init; }
}

/// <summary>The metadata at the start of every archive file's content.</summary>
/// <param name="Incarnations">
/// The ids of the data directories that the writer knew. They distinguish a cluster from a restored copy with the same
/// cluster id.
/// </param>
/// <param name="End">The log position and state at the end of the file.</param>
internal sealed record ArchivePreamble(IReadOnlyList<ulong> Incarnations, LogMark End);

/// <summary>
/// The file format of the backup archive, shared by its writer and reader (docs/internals/formats.md, "Archive").
/// </summary>
internal static class ArchiveFormat
{
    public const uint Version = 1;
    public const int HeaderBytes = 56;
    public const int VersionOffset = 8;
    public const int KeyIdOffset = 12;
    public const int NameOffset = 20;
    public const int SaltOffset = 28;
    public const int ChecksumOffset = 52;

    public const int BlockBytesMax = 256 << 10;
    public const int BlockHeaderBytes = 8;
    public const int FrameBytesMax = BlockHeaderBytes + BlockBytesMax + ArchiveKey.TagBytes + sizeof(uint);
    public const int NonceBytes = 12;
    public const int MarkBytes = 48;

    /// <summary>The maximum size of an entry, which equals that of a write-ahead log record.</summary>
    public const int EntryBytesMax = 64 << 20;

    public static ReadOnlySpan<byte> Magic => "KVARCHV\0"u8;

    /// <summary>
    /// Hashes a name. A file's header stores the hash of its own name, so that a moved or renamed file is detected.
    /// </summary>
    public static ulong HashOf(string name) =>
        BinaryPrimitives.ReadUInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name)));

    public static void Encode(in LogMark mark, Span<byte> output)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(output, mark.Index);
        BinaryPrimitives.WriteUInt64LittleEndian(output[8..], mark.Term);
        BinaryPrimitives.WriteInt64LittleEndian(output[16..], mark.Revision);
        BinaryPrimitives.WriteUInt64LittleEndian(output[24..], mark.StateHash);
        BinaryPrimitives.WriteInt64LittleEndian(output[32..], mark.FromMilliseconds);
        BinaryPrimitives.WriteInt64LittleEndian(output[40..], mark.UntilMilliseconds);
    }

    public static LogMark DecodeMark(ReadOnlySpan<byte> input) => new(
        BinaryPrimitives.ReadUInt64LittleEndian(input), BinaryPrimitives.ReadUInt64LittleEndian(input[8..]),
        BinaryPrimitives.ReadInt64LittleEndian(input[16..]), BinaryPrimitives.ReadUInt64LittleEndian(input[24..]),
        BinaryPrimitives.ReadInt64LittleEndian(input[32..]), BinaryPrimitives.ReadInt64LittleEndian(input[40..]), 0);
}
