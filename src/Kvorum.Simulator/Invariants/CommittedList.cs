using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// The reference copy of the committed log. The first commit of an index defines its entry, and later commits must
/// agree (invariant R4). The term of each commit is kept for the check of leader completeness (invariant R3).
/// </summary>
internal sealed class CommittedList
{
    private readonly List<Item> _items = [];

    public LogIndex Last => new((ulong)_items.Count);

    public ulong ChainAt(LogIndex index) => index == LogIndex.Zero ? 0 : _items[(int)index.Value - 1].Chain;

    public Term TermAt(LogIndex index) => _items[(int)index.Value - 1].Term;

    /// <summary>Records an entry the first time that any node commits it.</summary>
    public void Add(Term term, ulong chain, Term commitTerm) => _items.Add(new Item(term, chain, commitTerm));

    /// <summary>
    /// Checks invariant R4: the log prefix that a node commits must match the entries that were committed earlier.
    /// </summary>
    public string? Compare(int node, LogImage log, LogIndex commit)
    {
        var index = LogIndex.Min(commit, Last);
        if (log.Has(index, ChainAt(index)))
        {
            return null;
        }

        while (index > log.Start.Index.Next && !log.Has(index.Previous, ChainAt(index.Previous)))
        {
            index = index.Previous;
        }

        var found = index <= log.Last.Index ? $"an entry of term {log.TermAt(index)}" : "nothing";
        return $"Node {node} committed {found} at index {index}, where an entry of term {TermAt(index)} was committed "
            + "before.";
    }

    /// <summary>
    /// Checks invariant R3, leader completeness (paper §5.4.3): a leader has every entry that was committed in an
    /// earlier term. It may lack entries that were committed in its own or a later term.
    /// </summary>
    public string? CheckLeader(int node, Term term, LogImage log)
    {
        var index = Last;
        while (index > LogIndex.Zero && _items[(int)index.Value - 1].CommitTerm >= term)
        {
            index = index.Previous;
        }

        if (index == LogIndex.Zero || log.Has(index, ChainAt(index)))
        {
            return null;
        }

        return $"Node {node} leads term {term} without the entry at index {index}, which was committed in term "
            + $"{_items[(int)index.Value - 1].CommitTerm}; its log ends at {log.Last}.";
    }

    private readonly record struct Item(Term Term, ulong Chain, Term CommitTerm);
}
