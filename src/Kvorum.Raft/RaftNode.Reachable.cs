namespace Kvorum.Raft;

/// <summary>
/// Peer addresses, which the paper takes as given. This part computes the nodes that the host's transport must connect
/// to. It also exchanges membership notices, so that a node with an outdated log learns of new addresses or of its own
/// removal.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>The number of notices that a removed node is sent, one per heartbeat interval.</summary>
    internal const int FarewellBeats = 20;

    private readonly List<Farewell> _farewells = [];

    /// <summary>
    /// Candidates that the membership lacks or lists with different addresses. The list is limited to the maximum size
    /// of a group.
    /// </summary>
    private readonly List<MemberRecord> _candidates = [];

    /// <summary>The newest membership received in a notice, kept until this log has committed it.</summary>
    private (LogIndex Index, Membership Membership)? _notice;

    /// <summary>
    /// The nodes that the host should connect to: members, nodes whose removal is uncommitted or still being announced,
    /// and nodes known only from a membership notice or a vote request. Each change creates a new list instance.
    /// </summary>
    public IReadOnlyList<MemberRecord> Reachable { get; private set; } = [];

    /// <summary>
    /// Learns a candidate's address from its vote request, if its log is at least as up to date as this one. A
    /// candidate that joined while this node was offline may need this node's vote, and the request is the only source
    /// of its address.
    /// </summary>
    private void Meet(RequestVote request)
    {
        if (request.Candidate is not { } candidate || candidate.Node != request.From
            || !request.LastEntry.IsAtLeastAsUpToDateAs(_log.Last))
        {
            return;
        }

        _candidates.RemoveAll(known => known.Node == candidate.Node);
        if (candidate != _membership.Find(candidate.Node))
        {
            if (_candidates.Count == Membership.NodesMax)
            {
                _candidates.RemoveAt(0);
            }

            _candidates.Add(candidate);
        }

        UpdateReachable();
    }

    /// <summary>
    /// Once a leader is known, reverts the other members to their addresses in the log. A losing candidate's address
    /// may come from an entry that is now truncated, and would leave it unreachable.
    /// </summary>
    private void BelieveLogOfMembers(NodeId leader)
    {
        if (_candidates.RemoveAll(known => known.Node != leader && _membership.Contains(known.Node)) > 0)
        {
            UpdateReachable();
        }
    }

    private void UpdateReachable()
    {
        _candidates.RemoveAll(candidate => _memberships.Committed.WasRemoved(candidate.Node));
        var nodes = _membership.Members
            .Select(member => _candidates.Find(candidate => candidate.Node == member.Node) ?? WhereItIs(member))
            .ToList();
        foreach (var candidate in _candidates)
        {
            AddMissing(nodes, candidate);
        }

        foreach (var member in _memberships.Committed.Members)
        {
            AddMissing(nodes, member); // A leader needs replies to commit its own removal.
        }

        foreach (var farewell in _farewells)
        {
            AddMissing(nodes, farewell.Record);
        }

        if (_notice is { } notice)
        {
            var isNewer = notice.Index > _memberships.LastIndex;
            foreach (var member in notice.Membership.Members)
            {
                var place = isNewer ? nodes.FindIndex(known => known.Node == member.Node) : -1;
                if (place >= 0)
                {
                    nodes[place] = member; // The member's address may have changed while this node was offline.
                }

                AddMissing(nodes, member);
            }
        }

        nodes.RemoveAll(member => member.Node == _options.Node);
        if (!nodes.SequenceEqual(Reachable))
        {
            Reachable = nodes;
        }
    }

    /// <summary>
    /// Returns the member with the address to use. A leader keeps the old address until the change is committed, since
    /// that may need the member's acknowledgement. Other nodes use the newest address, because only a leader that has
    /// committed in its term knows exactly which entries are committed.
    /// </summary>
    private MemberRecord WhereItIs(MemberRecord member) =>
        _lead is { } lead && _commit >= lead.TermStart && _memberships.Committed.Find(member.Node) is { } settled
            ? member with { PeerUrl = settled.PeerUrl }
            : member;

    private static void AddMissing(List<MemberRecord> nodes, MemberRecord record)
    {
        if (!nodes.Exists(known => known.Node == record.Node))
        {
            nodes.Add(record);
        }
    }

    /// <summary>
    /// Periodically sends the committed membership to a silent peer, which may not know this leader or its address.
    /// </summary>
    private void GiveNotice(PeerProgress peer)
    {
        var isSilent = !peer.HasAnswered || !IsActive(peer);
        if (isSilent && (peer.NoticedAt == 0 || _now - peer.NoticedAt >= (ulong)_options.ElectionTicks / 2))
        {
            peer.NoticedAt = _now;
            SendNotice(peer.Node, _memberships.CommittedIndex, _memberships.Committed);
        }
    }

    private void TickFarewells()
    {
        if (_farewells.Count == 0)
        {
            return;
        }

        foreach (var farewell in _farewells)
        {
            farewell.Beats++;
            SendNotice(farewell.Record.Node, farewell.Index, farewell.Membership);
        }

        if (_farewells.RemoveAll(farewell => farewell.Beats >= FarewellBeats) > 0)
        {
            UpdateReachable();
        }
    }

    private void SendNotice(NodeId to, LogIndex index, Membership membership) =>
        _effects.AddSend(new MembershipNotice(_options.Group, _options.Node, to, _term, index, membership));

    private void OnMembershipNotice(MembershipNotice notice)
    {
        if (notice.Membership.WasRemoved(_options.Node) && !IsRemoved)
        {
            // Node ids are never reused, so even an old notice proves the removal.
            _wasTold = true;
            _effects.AddEvent(new RemovedFromCluster());
            if (_role is not (Role.Follower or Role.Leader))
            {
                BecomeFollower(_term, leader: null);
            }
        }

        if (notice.Index > _memberships.CommittedIndex && (_notice is not { } known || notice.Index > known.Index))
        {
            _notice = (notice.Index, notice.Membership);
            UpdateReachable();
        }
    }
}
