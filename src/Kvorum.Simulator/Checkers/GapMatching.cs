namespace Kvorum.Simulator;

/// <summary>
/// A bipartite matching (Kuhn's algorithm) between the revisions that no response accounts for, and the operations of
/// unknown outcome that may have created those revisions. It is used to reject assigning an operation to a revision if
/// that would leave another revision without an operation.
/// </summary>
internal sealed class GapMatching
{
    /// <summary>
    /// The maximum number of revision-operation pairs. Above it no matching is computed, which is safe because the
    /// matching only prunes the search.
    /// </summary>
    private const long PairsMax = 1_000_000;

    private readonly Dictionary<long, int> _gapOf = [];
    private readonly List<int>[] _candidates = [];
    private readonly bool[] _isOptional = [];
    private readonly bool[] _isTaken = [];
    private readonly int[] _match = [];
    private readonly Dictionary<int, int> _owner = [];

    /// <param name="gaps">
    /// The revisions for which no operation is known to be the writer. If an acknowledged delete may have created a
    /// revision, that revision is optional and need not be matched.
    /// </param>
    /// <param name="candidates">Returns the operations that may have created a revision, likeliest first.</param>
    public GapMatching(
        IReadOnlyList<(long Revision, bool IsOptional)> gaps, int unknowns, Func<long, IEnumerable<int>> candidates)
    {
        if ((long)gaps.Count * unknowns > PairsMax)
        {
            return;
        }

        _candidates = new List<int>[gaps.Count];
        _isOptional = new bool[gaps.Count];
        _isTaken = new bool[gaps.Count];
        _match = new int[gaps.Count];
        for (var gap = 0; gap < gaps.Count; gap++)
        {
            _gapOf.Add(gaps[gap].Revision, gap);
            _isOptional[gap] = gaps[gap].IsOptional;
            _candidates[gap] = [.. candidates(gaps[gap].Revision)];
            _match[gap] = -1;
        }

        for (var gap = 0; gap < gaps.Count; gap++)
        {
            if (!_isOptional[gap] && !TryAugment(gap, []))
            {
                Unmatched ??= gaps[gap].Revision;
            }
        }
    }

    /// <summary>A revision that a maximum matching leaves without an operation; null if there is none.</summary>
    public long? Unmatched { get; }

    /// <summary>The operation that is currently matched to a revision; −1 if there is none.</summary>
    public int MatchOf(long revision) => _gapOf.TryGetValue(revision, out var gap) ? _match[gap] : -1;

    /// <summary>
    /// Assigns an operation to a revision. Returns false and changes nothing if the assignment would leave another
    /// revision without a matching operation.
    /// </summary>
    public bool TryTake(long revision, int index)
    {
        if (!_gapOf.TryGetValue(revision, out var gap))
        {
            return true;
        }

        var before = _match[gap];
        if (before != index)
        {
            var hadOwner = _owner.TryGetValue(index, out var owner);
            if (hadOwner && _isTaken[owner])
            {
                return false;
            }

            Unmatch(gap);
            if (hadOwner)
            {
                Unmatch(owner);
            }

            Match(gap, index);
            _isTaken[gap] = true;
            if (hadOwner && !_isOptional[owner] && !TryAugment(owner, []))
            {
                _isTaken[gap] = false;
                Unmatch(gap);
                Match(owner, index);
                if (before >= 0)
                {
                    Match(gap, before);
                }

                return false;
            }
        }

        _isTaken[gap] = true;
        return true;
    }

    public void Release(long revision)
    {
        if (_gapOf.TryGetValue(revision, out var gap))
        {
            _isTaken[gap] = false;
            if (_isOptional[gap])
            {
                Unmatch(gap);
            }
        }
    }

    private bool TryAugment(int gap, HashSet<int> visited)
    {
        foreach (var index in _candidates[gap])
        {
            if (!visited.Add(index))
            {
                continue;
            }

            var hasOwner = _owner.TryGetValue(index, out var owner);
            if (hasOwner && (_isTaken[owner] || !TryAugment(owner, visited)))
            {
                continue;
            }

            Match(gap, index);
            return true;
        }

        return false;
    }

    private void Match(int gap, int index)
    {
        _match[gap] = index;
        _owner[index] = gap;
    }

    private void Unmatch(int gap)
    {
        if (_match[gap] >= 0 && _owner.TryGetValue(_match[gap], out var owner) && owner == gap)
        {
            _owner.Remove(_match[gap]);
        }

        _match[gap] = -1;
    }
}
