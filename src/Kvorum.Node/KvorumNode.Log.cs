using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

// Read access to the applied log, for consumers such as continuous backup.
internal sealed partial class KvorumNode
{
    /// <summary>Samples that record at what time this node applied which log index.</summary>
    public LogMarks Marks { get; } = new();

    /// <summary>
    /// Reads log entries from disk on the caller's thread, and passes each encoded entry to <paramref name="sink"/>.
    /// The caller may request only entries that are applied, and whose term is at most the last term in which this node
    /// was leader. For later terms, the disk may still hold stale entries that another leader has replaced.
    /// </summary>
    /// <returns>
    /// The index of the last entry passed to the sink. It is less than <paramref name="last"/> if the next entry has
    /// been compacted away or is not on disk yet.
    /// </returns>
    /// <exception cref="IOException">The log is damaged.</exception>
    public ulong ReadLog(ulong after, ulong last, ByteSink sink)
    {
        const int BatchBytes = 64 << 10;
        byte[] buffer = [];
        while (after < last && ReadWal(after + 1, BatchBytes) is { Count: > 0 } entries)
        {
            for (var i = 0; i < entries.Count && after < last; i++, after++)
            {
                var size = EntryCodec.Size(entries[i]);
                buffer = buffer.Length < size ? LargeArray.Allocate(Math.Max(size, 4_096)) : buffer;
                sink(buffer.AsSpan(0, EntryCodec.Encode(entries[i], buffer)));
            }
        }

        return after;
    }

    /// <summary>The term of an entry in the log on disk; null if it is not there.</summary>
    /// <exception cref="IOException">The log is damaged.</exception>
    public ulong? TermAt(ulong index) => ReadWal(index, bytesMax: 1) is [var entry, ..] ? entry.Term.Value : null;

    private IReadOnlyList<LogEntry> ReadWal(ulong from, int bytesMax) =>
        _parts.Running is null ? [] : _recovery.Wal.Read(NodeRecovery.Group, new LogIndex(from), bytesMax);
}
