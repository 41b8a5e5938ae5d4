namespace Kvorum.Raft;

/// <summary>
/// The cluster configuration: its voters and learners. While the voters change there are two sets of them, and every
/// decision needs a majority of both (joint consensus, thesis §4.3). It is immutable, and members are sorted by id.
/// </summary>
public sealed partial class Membership : IEquatable<Membership>
{
    /// <summary>The most nodes one group may have, voters and learners together.</summary>
    public const int NodesMax = 16;

    /// <summary>The most ids of removed nodes that a membership records. Beyond that, the oldest is dropped.</summary>
    public const int RemovedMax = 256;

    private readonly NodeId[] _voters;
    private readonly NodeId[] _outgoing;
    private readonly NodeId[] _learners;
    private readonly NodeId[] _learnersNext;
    private readonly MemberRecord[] _members;
    private readonly NodeId[] _removed;

    /// <summary>Creates a membership from ids alone, without names or addresses.</summary>
    public Membership(IEnumerable<NodeId> voters, IEnumerable<NodeId> learners)
        : this(voters, [], learners, [], [], [])
    {
    }

    internal Membership(
        IEnumerable<NodeId> voters, IEnumerable<NodeId> outgoing, IEnumerable<NodeId> learners,
        IEnumerable<NodeId> learnersNext, IEnumerable<MemberRecord> records, IEnumerable<NodeId> removed)
    {
        _voters = Sorted(voters);
        _outgoing = Sorted(outgoing);
        _learners = Sorted(learners);
        _learnersNext = Sorted(learnersNext);
        _removed = [.. removed];
        _members = Complete(records);
        var problem = Problem();
        Invariant.Holds(problem is null, problem ?? "");
    }

    /// <summary>The membership without members, with which a node starts when it joins an existing cluster.</summary>
    public static Membership Empty { get; } = new([], []);

    /// <summary>The voters. In a joint membership, these are the voters after the change.</summary>
    public ReadOnlySpan<NodeId> Voters => _voters;

    /// <summary>
    /// In a joint membership, the voters before the change, whose majority is also needed. Otherwise empty.
    /// </summary>
    public ReadOnlySpan<NodeId> OutgoingVoters => _outgoing;

    public ReadOnlySpan<NodeId> Learners => _learners;

    /// <summary>
    /// In a joint membership, the outgoing voters that become learners afterwards. They have lost data, so their votes
    /// and acknowledgements are already ignored.
    /// </summary>
    public ReadOnlySpan<NodeId> LearnersNext => _learnersNext;

    /// <summary>All voters and learners, each listed once, sorted by id.</summary>
    public IReadOnlyList<MemberRecord> Members => _members;

    /// <summary>Ids that must not be used again, in the order of their removal.</summary>
    public ReadOnlySpan<NodeId> Removed => _removed;

    /// <summary>
    /// Whether the voters are changing, so that decisions need a majority of both the old and the new set.
    /// </summary>
    public bool IsJoint => _outgoing.Length > 0;

    /// <summary>Creates the membership of a new cluster, in which every member is a voter.</summary>
    public static Membership Initial(IEnumerable<MemberRecord> voters)
    {
        MemberRecord[] records = [.. voters];
        return new Membership(records.Select(record => record.Node), [], [], [], records, []);
    }

    /// <summary>Whether the node is a voter. In a joint membership, either set of voters counts.</summary>
    public bool IsVoter(NodeId node) => IsIncoming(node) || IsOutgoing(node);

    public bool IsLearner(NodeId node) => IsIn(_learners, node);

    public bool Contains(NodeId node) => IsVoter(node) || IsLearner(node);

    public bool WasRemoved(NodeId node) => Array.IndexOf(_removed, node) >= 0;

    /// <summary>Returns the node's record, or null if it is not a member.</summary>
    public MemberRecord? Find(NodeId node)
    {
        foreach (var member in _members)
        {
            if (member.Node == node)
            {
                return member;
            }
        }

        return null;
    }

    public bool Equals(Membership? other) =>
        other is not null && Voters.SequenceEqual(other.Voters) && OutgoingVoters.SequenceEqual(other.OutgoingVoters)
        && Learners.SequenceEqual(other.Learners) && LearnersNext.SequenceEqual(other.LearnersNext)
        && Removed.SequenceEqual(other.Removed) && _members.AsSpan().SequenceEqual(other._members);

    public override bool Equals(object? obj) => Equals(obj as Membership);

    public override int GetHashCode() => _voters.Length * 31 + _learners.Length;

    /// <summary>E.g. "1 2 4 (from 1 2 3), learners 5, removed 9".</summary>
    public override string ToString()
    {
        var text = _voters.Length == 0 ? "nobody" : string.Join(' ', _voters);
        text += IsJoint ? $" (from {string.Join(' ', _outgoing)})" : "";
        text += _learnersNext.Length > 0 ? $", to learn {string.Join(' ', _learnersNext)}" : "";
        text += _learners.Length > 0 ? $", learners {string.Join(' ', _learners)}" : "";
        return text + (_removed.Length > 0 ? $", removed {string.Join(' ', _removed)}" : "");
    }

    internal bool IsIncoming(NodeId node) => IsIn(_voters, node);

    internal bool IsOutgoing(NodeId node) => IsIn(_outgoing, node);

    internal bool IsLearnerNext(NodeId node) => IsIn(_learnersNext, node);

    /// <summary>
    /// Returns why the lists are not a valid membership, or null if they are. Also validates input from files and
    /// peers.
    /// </summary>
    internal static string? ProblemOf(
        NodeId[] voters, NodeId[] outgoing, NodeId[] learners, NodeId[] learnersNext, NodeId[] removed)
    {
        if (removed.Length > RemovedMax || !IsAscending(Sorted(removed)))
        {
            return "At most 256 removed ids are remembered, each once.";
        }

        if (!IsAscending(voters) || !IsAscending(outgoing) || !IsAscending(learners) || !IsAscending(learnersNext))
        {
            return "A voter or learner is listed once.";
        }

        var voting = Merged(voters, outgoing);
        if (voting.Length + learners.Length > NodesMax)
        {
            return "A group has at most 16 nodes.";
        }

        if (Overlap(learners, voting))
        {
            return "A node cannot be both voter and learner.";
        }

        if (!Array.TrueForAll(learnersNext, node => IsIn(outgoing, node)) || Overlap(learnersNext, voters))
        {
            return "Only an outgoing voter can be demoted to learner.";
        }

        if (outgoing.Length > 0 && voters.Length == 0)
        {
            return "A group needs at least one voter.";
        }

        return Overlap(removed, voting) || Overlap(removed, learners) ? "A node id cannot be reused." : null;
    }

    private string? Problem() => ProblemOf(_voters, _outgoing, _learners, _learnersNext, _removed);

    /// <summary>Returns the sorted union of two sorted lists.</summary>
    internal static NodeId[] Merged(NodeId[] left, NodeId[] right)
    {
        if (right.Length == 0)
        {
            return left;
        }

        var all = new List<NodeId>(left.Length + right.Length);
        all.AddRange(left);
        foreach (var node in right)
        {
            if (!IsIn(left, node))
            {
                all.Add(node);
            }
        }

        all.Sort();
        return [.. all];
    }

    // A group has few nodes, so a linear search is faster than a binary search.
    private static bool IsIn(NodeId[] nodes, NodeId wanted)
    {
        foreach (var node in nodes)
        {
            if (node.Value == wanted.Value)
            {
                return true;
            }
        }

        return false;
    }

    private static bool Overlap(NodeId[] some, NodeId[] others)
    {
        foreach (var node in some)
        {
            if (IsIn(others, node))
            {
                return true;
            }
        }

        return false;
    }

    private static NodeId[] Sorted(IEnumerable<NodeId> nodes)
    {
        NodeId[] sorted = [.. nodes];
        Array.Sort(sorted);
        return sorted;
    }

    private static bool IsAscending(NodeId[] nodes)
    {
        for (var i = 1; i < nodes.Length; i++)
        {
            if (nodes[i - 1].CompareTo(nodes[i]) >= 0)
            {
                return false;
            }
        }

        return true;
    }

    private MemberRecord[] Complete(IEnumerable<MemberRecord> records)
    {
        MemberRecord[] known = [.. records];
        var all = Merged(Merged(_voters, _outgoing), _learners);
        var members = new MemberRecord[all.Length];
        for (var i = 0; i < all.Length; i++)
        {
            // Fast path: records decoded from the log or from a peer are already in this order.
            members[i] = i < known.Length && known[i].Node == all[i] ? known[i]
                : Array.Find(known, record => record.Node == all[i]) ?? MemberRecord.Of(all[i]);
        }

        return members;
    }
}
