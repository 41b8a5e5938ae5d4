using System.Collections;

namespace Kvorum.Raft;

/// <summary>
/// A view of <c>head[from..to]</c> followed by all of <c>tail</c>. Nothing is copied, because either list may read its
/// entries from disk on demand.
/// </summary>
internal sealed class JoinedEntries(IReadOnlyList<LogEntry> head, int from, int to, IReadOnlyList<LogEntry> tail)
    : IReadOnlyList<LogEntry>
{
    public int Count { get; } = to - from + tail.Count;

    public LogEntry this[int index] => from + index < to ? head[from + index] : tail[from + index - to];

    public static JoinedEntries WithoutFirst(IReadOnlyList<LogEntry> entries) => new(entries, 1, entries.Count, []);

    public IEnumerator<LogEntry> GetEnumerator() => Enumerable.Range(0, Count).Select(i => this[i]).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
