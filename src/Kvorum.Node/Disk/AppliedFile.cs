using System.Buffers.Binary;
using System.Numerics;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// Manages the file "applied" (docs/internals/formats.md), which records a log entry. As long as the file exists, the
/// node has applied no later entry. A restarted node that replays its log up to that entry is therefore as up to date
/// as it was before, and can serve local reads without waiting for a leader.
/// </summary>
/// <remarks>
/// The file is written only when the node stops or has lost its quorum, so ordinary writes never wait for it. Not
/// thread-safe: while the node runs, only the applier's thread uses it.
/// </remarks>
internal sealed class AppliedFile(IDisk disk, string directory)
{
    public const string Name = "applied";

    private const int AppliedAt = 8;
    private const int LastAt = 24;
    private const int ChecksumAt = 40;
    private const int Length = ChecksumAt + sizeof(uint);

    private readonly string _path = Path.Combine(directory, Name);

    /// <summary>
    /// The file's content, or null if there is no file. If the file is invalid, this holds zeros, which makes
    /// <c>BeforeApplying</c> delete the file before the first entry is applied.
    /// </summary>
    private (EntryId Applied, EntryId Last)? _saved;

    private static ReadOnlySpan<byte> Magic => "KVAPPLD1"u8;

    /// <returns>The last entry that the node applied before this start; null if that is unknown.</returns>
    public EntryId? Load(RecoveredState log)
    {
        if (!disk.Exists(_path))
        {
            return null;
        }

        _saved = (default, default);
        if (Read() is not var (applied, last))
        {
            return null;
        }

        // Trust the file only if the log has not grown since the file was written. Releases up to 0.3 ignore the file,
        // so such a release may have run in between and applied more entries without deleting it.
        var end = log.Entries.Count > 0 ? log.Entries[^1].Id : log.LogStart;
        var isValid = end.Index <= last.Index && end.Term <= last.Term && log.Applied <= applied.Index
            && (log.LogStart == applied || (applied.Index > log.LogStart.Index && applied.Index <= end.Index
                && log.Entries[(int)applied.Index.CountSince(log.LogStart.Index) - 1].Id == applied));
        _saved = isValid ? (applied, last) : _saved;
        return isValid ? applied : null;
    }

    /// <summary>
    /// Writes the file durably. A full disk is ignored, because the only consequence of an unwritten file is that the
    /// node must wait for a leader at its next startup.
    /// </summary>
    /// <param name="last">The last entry in the log.</param>
    public void Save(EntryId applied, EntryId last)
    {
        if (_saved == (applied, last))
        {
            return;
        }

        _saved = (applied, last);
        Span<byte> bytes = stackalloc byte[Length];
        Magic.CopyTo(bytes);
        WriteId(bytes[AppliedAt..], applied);
        WriteId(bytes[LastAt..], last);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[ChecksumAt..], ChecksumOf(bytes));
        try
        {
            using var file = disk.Open(_path, create: true);
            file.Write(bytes, 0);
            file.Sync();
            disk.SyncDirectory(directory);
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // Ignore a full disk. The file is either correct or fails its checksum, and both outcomes are safe.
        }
    }

    /// <summary>
    /// Durably deletes the file if the entry about to be applied is later than the one that it records.
    /// </summary>
    public void BeforeApplying(LogIndex index)
    {
        if (index > _saved?.Applied.Index)
        {
            disk.Delete(_path);
            disk.SyncDirectory(directory);
            _saved = null;
        }
    }

    private static uint ChecksumOf(ReadOnlySpan<byte> bytes)
    {
        var checksum = uint.MaxValue;
        foreach (var value in bytes[..ChecksumAt])
        {
            checksum = BitOperations.Crc32C(checksum, value);
        }

        return ~checksum;
    }

    private static void WriteId(Span<byte> bytes, EntryId id)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, id.Term.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], id.Index.Value);
    }

    private static EntryId ReadId(ReadOnlySpan<byte> bytes) => new(
        new Term(BinaryPrimitives.ReadUInt64LittleEndian(bytes)),
        new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..])));

    private (EntryId Applied, EntryId Last)? Read()
    {
        Span<byte> bytes = stackalloc byte[Length];
        try
        {
            using var file = disk.Open(_path, create: false);
            return file.Read(bytes, 0) == Length && bytes.StartsWith(Magic)
                && BinaryPrimitives.ReadUInt32LittleEndian(bytes[ChecksumAt..]) == ChecksumOf(bytes)
                    ? (ReadId(bytes[AppliedAt..]), ReadId(bytes[LastAt..]))
                    : null;
        }
        catch (IOException e) when (DiskErrors.IsUnreadable(e))
        {
            return null;
        }
    }
}
