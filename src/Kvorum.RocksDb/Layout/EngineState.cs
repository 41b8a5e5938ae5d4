using System.Buffers.Binary;
using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.RocksDb;

/// <summary>
/// The engine's metadata. Whenever the engine publishes changes, it writes this record in the same RocksDB batch as the
/// changed rows.
/// </summary>
/// <param name="Generation">
/// A number that prefixes the RocksDB keys of all current rows. Loading a snapshot switches to a new number.
/// </param>
/// <param name="SupersededFrom">A lower bound on the revisions in the work list of MVCC compaction.</param>
internal readonly record struct EngineState(
    uint Generation, LogIndex Applied, long Revision, long Compacted, long KeyCount, long SupersededFrom)
{
    private const byte Format = 1;
    private const int Bytes = 1 + 4 + (5 * 8);

    public static EngineState Empty { get; } = new(1, LogIndex.Zero, Revision: 1, 0, 0, 0);

    public byte[] Encode()
    {
        var bytes = new byte[Bytes];
        bytes[0] = Format;
        BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(1), Generation);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(5), Applied.Value);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(13), Revision);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(21), Compacted);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(29), KeyCount);
        BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(37), SupersededFrom);
        return bytes;
    }

    /// <exception cref="EngineCorruptException">
    /// The record has an unknown format, for example that of a later release.
    /// </exception>
    public static EngineState Decode(ReadOnlySpan<byte> bytes, string path) =>
        bytes.Length == Bytes && bytes[0] == Format
            ? new EngineState(
                BinaryPrimitives.ReadUInt32LittleEndian(bytes[1..]),
                new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(bytes[5..])),
                BinaryPrimitives.ReadInt64LittleEndian(bytes[13..]),
                BinaryPrimitives.ReadInt64LittleEndian(bytes[21..]),
                BinaryPrimitives.ReadInt64LittleEndian(bytes[29..]),
                BinaryPrimitives.ReadInt64LittleEndian(bytes[37..]))
            : throw new EngineCorruptException(
                $"{path}: unsupported engine state format; this version of Kvorum reads format {Format}.");
}
