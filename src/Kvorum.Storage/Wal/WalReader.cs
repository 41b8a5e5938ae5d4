using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Reads entries from their records. Every read verifies the checksums, because corruption can also occur after
/// recovery.
/// </summary>
internal static class WalReader
{
    /// <summary>
    /// Reads entries starting at <paramref name="from"/>, up to <paramref name="bytesMax"/> encoded bytes but at least
    /// one entry.
    /// </summary>
    public static IReadOnlyList<LogEntry> Read(
        GroupId group, IReadOnlyList<WalLocation> locations, LogIndex from, int bytesMax)
    {
        var entries = new List<LogEntry>();
        long bytes = 0;
        foreach (var location in locations)
        {
            var record = Read(location.Segment.File, group, location);
            for (var i = (int)from.CountSince(location.First); i < location.Count; i++)
            {
                bytes += EntryCodec.Size(record[i]);
                if (entries.Count > 0 && bytes > bytesMax)
                {
                    return entries;
                }

                entries.Add(record[i]);
            }
        }

        return entries;
    }

    /// <summary>
    /// Reads the entries at a location in a segment. It skips entries that were overwritten, records that are not
    /// entries, and records of other Raft groups.
    /// </summary>
    /// <param name="buffer">The buffer to read into, which the payloads will reference; null to allocate one.</param>
    public static List<LogEntry> Read(IDiskFile file, GroupId group, in WalLocation location, byte[]? buffer = null)
    {
        var entries = new List<LogEntry>(location.Count);
        var rest = (buffer ?? LargeArray.Allocate(location.PaddedLength)).AsMemory(0, location.PaddedLength);
        ReadExactly(file, rest.Span, location.Offset);
        for (var offset = location.Offset; entries.Count < location.Count;)
        {
            var next = location.First.Plus((ulong)entries.Count);
            var isIntact = WalRecordHeader.TryRead(rest.Span, location.Segment.Sequence, offset, out var head)
                && head.Matches(location.Segment.Salt, rest.Span)
                && (head.Type != WalRecordType.Entries || head.Group != group
                    || WalEntries.TryDecode(rest[WalRecordHeader.Bytes..head.Length], next, head.Count, entries));
            if (!isIntact)
            {
                throw new WalCorruptException(file.Path, offset, $"the record with entry {next}", "damage");
            }

            offset += (uint)head.PaddedLength;
            rest = rest[head.PaddedLength..];
        }

        // Drop trailing entries that a later record has overwritten.
        entries.RemoveRange(location.Count, entries.Count - location.Count);
        return entries;
    }

    public static void ReadExactly(IDiskFile file, Span<byte> bytes, long offset)
    {
        int count;
        try
        {
            count = file.Read(bytes, offset);
        }
        catch (IOException e) when (DiskErrors.IsUnreadable(e))
        {
            throw new WalCorruptException(file.Path, offset, "a readable segment", e.Message);
        }

        if (count != bytes.Length)
        {
            throw new WalCorruptException(file.Path, offset, $"{bytes.Length} bytes", $"the end after {count}");
        }
    }
}
