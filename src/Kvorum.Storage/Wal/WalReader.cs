using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Reads entries back from their records. Every record is checked again: bits rot after recovery too.
/// </summary>
internal static class WalReader
{
    /// <summary>
    /// Entries from <paramref name="from"/> on, at least one, then up to <paramref name="bytesMax"/> encoded bytes.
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

    /// <summary>The entries of a location that still count; records of other types and groups lie between.</summary>
    /// <param name="buffer">Receives the records, and so the payloads; null for a new one.</param>
    public static List<LogEntry> Read(IDiskFile file, GroupId group, in WalLocation location, byte[]? buffer = null)
    {
        var entries = new List<LogEntry>(location.Count);
        var rest = (buffer ?? LargeArray.Allocate(location.PaddedLength)).AsMemory(0, location.PaddedLength);
        ReadExactly(file, rest.Span, location.Offset);
        for (var offset = location.Offset; entries.Count < location.Count;)
        {
            var next = location.First.Plus((ulong)entries.Count);
            var isWhole = WalRecordHeader.TryRead(rest.Span, location.Segment.Sequence, offset, out var head)
                && head.Matches(location.Segment.Salt, rest.Span)
                && (head.Type != WalRecordType.Entries || head.Group != group
                    || WalEntries.TryDecode(rest[WalRecordHeader.Bytes..head.Length], next, head.Count, entries));
            if (!isWhole)
            {
                throw new WalCorruptException(file.Path, offset, $"the record with entry {next}", "damage");
            }

            offset += (uint)head.PaddedLength;
            rest = rest[head.PaddedLength..];
        }

        // A later record may have replaced the end of the last one.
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
