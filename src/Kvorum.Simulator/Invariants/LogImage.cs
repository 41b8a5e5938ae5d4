using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// A model of a log that stores each entry's term and a chained hash of all entries up to it. Equal hashes at an index
/// imply equal prefixes. Entries before the start are covered by a snapshot.
/// </summary>
internal sealed class LogImage
{
    private (ulong Term, ulong Chain)[] _entries = new (ulong, ulong)[64];
    private int _count;
    private ulong _startChain;

    /// <summary>The entry just before the first one.</summary>
    public EntryId Start { get; private set; }

    public EntryId Last => _count == 0 ? Start : new EntryId(new Term(_entries[_count - 1].Term), LastIndex);

    private LogIndex LastIndex => Start.Index.Plus((ulong)_count);

    /// <summary>Extends a chained hash by one entry.</summary>
    public static ulong Link(ulong chain, in LogEntry entry)
    {
        var hash = new StateHash(chain);
        hash.Add(entry.Term.Value, entry.Index.Value);
        hash.Add(StateHash.Of((ulong)entry.Kind, entry.Payload.Span), (ulong)entry.Payload.Length);
        return hash.Value;
    }

    /// <summary>Empties the log, so that the next entry follows <paramref name="start"/>.</summary>
    public void Reset(EntryId start, ulong chain)
    {
        Start = start;
        _startChain = chain;
        _count = 0;
    }

    /// <summary>Adds an entry. If the log already has that index, it is first truncated from there on.</summary>
    public void Append(EntryId id, ulong chain)
    {
        var position = (int)(id.Index.Value - Start.Index.Value - 1);
        if (position == _entries.Length)
        {
            Array.Resize(ref _entries, position * 2);
        }

        _entries[position] = (id.Term.Value, chain);
        _count = position + 1;
    }

    /// <summary>
    /// Whether an entry can be written at this index: the index is after <c>Start</c>, and at most one past the last
    /// entry.
    /// </summary>
    public bool Reaches(LogIndex index) => index > Start.Index && index <= LastIndex.Next;

    /// <summary>The chained hash up to an index, which must be in [start, last].</summary>
    public ulong ChainAt(LogIndex index) =>
        index == Start.Index ? _startChain : _entries[(int)(index.Value - Start.Index.Value - 1)].Chain;

    /// <summary>The term at an index, which must be in [start, last].</summary>
    public Term TermAt(LogIndex index) => index == Start.Index
        ? Start.Term
        : new Term(_entries[(int)(index.Value - Start.Index.Value - 1)].Term);

    /// <summary>
    /// Whether the chained hash of the log's entries up to <c>index</c> equals <c>chain</c>. Always true for an index
    /// before <c>Start</c>, because the snapshot has replaced those entries.
    /// </summary>
    public bool Has(LogIndex index, ulong chain) =>
        index < Start.Index || (index <= LastIndex && ChainAt(index) == chain);

    /// <summary>Whether the entry is in the log or equals <see cref="Start"/>.</summary>
    public bool Contains(EntryId id) =>
        id.Index >= Start.Index && id.Index <= LastIndex && TermAt(id.Index) == id.Term;

    public void CopyFrom(LogImage other)
    {
        Reset(other.Start, other._startChain);
        if (_entries.Length < other._count)
        {
            Array.Resize(ref _entries, other._entries.Length);
        }

        Array.Copy(other._entries, _entries, other._count);
        _count = other._count;
    }
}
