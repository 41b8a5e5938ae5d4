namespace Kvorum.Raft;

/// <summary>
/// Holds the committed membership and the uncommitted ones after it. The newest is in effect, committed or not (thesis
/// §4.1). If its entry is truncated, the previous one takes effect again.
/// </summary>
internal sealed class MembershipHistory
{
    private readonly List<(LogIndex Index, Membership Membership)> _known = [];

    public MembershipHistory(LogIndex index, Membership membership) => _known.Add((index, membership));

    /// <summary>The newest membership that is known to be committed.</summary>
    public Membership Committed => _known[0].Membership;

    public LogIndex CommittedIndex => _known[0].Index;

    public Membership InForce => _known[^1].Membership;

    /// <summary>The log index of the newest membership.</summary>
    public LogIndex LastIndex => _known[^1].Index;

    /// <summary>Returns the node's record from the newest membership that contains it, or null if none does.</summary>
    public MemberRecord? Find(NodeId node)
    {
        for (var i = _known.Count - 1; i >= 0; i--)
        {
            if (_known[i].Membership.Find(node) is { } record)
            {
                return record;
            }
        }

        return null;
    }

    /// <summary>Whether the newest membership is not yet known to be committed.</summary>
    public bool IsChanging => _known.Count > 1;

    /// <summary>
    /// Whether the node is a voter in the committed membership or in any later one. Checking only the committed one is
    /// not enough: after a restart the known commit index is low, so that membership may predate the node's promotion.
    /// </summary>
    public bool IsVoterInAny(NodeId node) => _known.Exists(known => known.Membership.IsVoter(node));

    public void Append(LogIndex index, Membership membership)
    {
        Invariant.Holds(index > LastIndex, "Membership indexes must increase.");
        _known.Add((index, membership));
    }

    /// <summary>Drops the uncommitted memberships at or after <paramref name="from"/>.</summary>
    public void Truncate(LogIndex from)
    {
        while (_known.Count > 1 && _known[^1].Index >= from)
        {
            _known.RemoveAt(_known.Count - 1);
        }
    }

    /// <summary>Advances the commit index and returns whether that committed a newer membership.</summary>
    public bool Commit(LogIndex commit)
    {
        var count = 0;
        while (count + 1 < _known.Count && _known[count + 1].Index <= commit)
        {
            count++;
        }

        _known.RemoveRange(0, count);
        return count > 0;
    }

    /// <summary>
    /// Sets the committed membership to that of an installed snapshot. Memberships from later log entries are kept,
    /// unless the snapshot replaced the whole log.
    /// </summary>
    public void Install(LogIndex index, Membership membership, bool isLogReplaced)
    {
        if (isLogReplaced)
        {
            _known.Clear();
        }
        else
        {
            _known.RemoveAll(known => known.Index <= index);
        }

        _known.Insert(0, (index, membership));
    }
}
