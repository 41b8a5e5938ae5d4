namespace Kvorum.Raft;

/// <summary>
/// Manages peer addresses, which the Raft paper does not cover. This part of the class computes the nodes that the
/// host's transport must connect to. It also sends and handles <c>MembershipNotice</c> messages, which tell a node with
/// an outdated log about new addresses or about its own removal.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// How many <c>MembershipNotice</c> messages are sent to a removed node to tell it of its removal, at one per
    /// heartbeat interval.
    /// </summary>
    internal const int RemovalNoticesMax = 20;

    private readonly List<DepartingPeer> _departingPeers = [];

    /// <summary>
    /// The addresses that candidates sent in their vote requests, if the membership lacks the candidate or lists other
    /// addresses for it. The list holds at most <c>Membership.NodesMax</c> records.
    /// </summary>
    private readonly List<MemberRecord> _candidates = [];

    /// <summary>
    /// The newest membership received in a <c>MembershipNotice</c>. It is kept until that membership is committed in
    /// this node's own log.
    /// </summary>
    private (LogIndex Index, Membership Membership)? _notice;

    /// <summary>
    /// The nodes that the host should connect to. These are the members, removed nodes whose removal is not yet
    /// committed or who are still being told of it, and nodes known only from a <c>MembershipNotice</c> or a vote
    /// request. The list is replaced by a new instance whenever it changes.
    /// </summary>
    public IReadOnlyList<MemberRecord> Reachable { get; private set; } = [];

    /// <summary>
    /// Learns a candidate's address from its vote request, if its log is at least as up to date as this one. A
    /// candidate that joined while this node was offline may need this node's vote, and the request is the only source
    /// of its address.
    /// </summary>
    private void LearnCandidateAddress(RequestVote request)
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
    /// Called once a leader is known. For every member except the leader, discards the address that the member sent in
    /// a vote request, so that the address in the log is used again. A candidate that lost the election may have taken
    /// its address from a log entry that has since been overwritten, and would not be reachable at that address.
    /// </summary>
    private void RevertToLoggedAddresses(NodeId leader)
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
            .Select(member => _candidates.Find(candidate => candidate.Node == member.Node) ?? WithAddress(member))
            .ToList();
        foreach (var candidate in _candidates)
        {
            AddMissing(nodes, candidate);
        }

        foreach (var member in _memberships.Committed.Members)
        {
            // Stay connected to a member until its removal is committed. If the member is the leader, it needs this
            // node's replies to commit its own removal.
            AddMissing(nodes, member);
        }

        foreach (var departing in _departingPeers)
        {
            AddMissing(nodes, departing.Record);
        }

        if (_notice is { } notice)
        {
            var isNewer = notice.Index > _memberships.LastIndex;
            foreach (var member in notice.Membership.Members)
            {
                var position = isNewer ? nodes.FindIndex(known => known.Node == member.Node) : -1;
                if (position >= 0)
                {
                    nodes[position] = member; // The member's address may have changed while this node was offline.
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
    /// Returns the member's record with the address to connect to. When a member's address changes, the leader keeps
    /// using the old address until the change is committed, because the commit may need that member's acknowledgement.
    /// This applies only to a leader that has committed an entry of its own term, since only such a node knows exactly
    /// which entries are committed. All other nodes use the newest address.
    /// </summary>
    private MemberRecord WithAddress(MemberRecord member) =>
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
    /// Periodically sends the committed membership to a peer that is not responding, because the peer may not know this
    /// leader or the leader's address.
    /// </summary>
    private void NotifySilentPeer(PeerProgress peer)
    {
        var isSilent = !peer.HasResponded || !IsActive(peer);
        if (isSilent && (peer.NoticeSentAt == 0 || _now - peer.NoticeSentAt >= (ulong)_options.ElectionTicks / 2))
        {
            peer.NoticeSentAt = _now;
            SendNotice(peer.Node, _memberships.CommittedIndex, _memberships.Committed);
        }
    }

    private void NotifyDepartingPeers()
    {
        if (_departingPeers.Count == 0)
        {
            return;
        }

        foreach (var departing in _departingPeers)
        {
            departing.NoticesSent++;
            SendNotice(departing.Record.Node, departing.Index, departing.Membership);
        }

        if (_departingPeers.RemoveAll(departing => departing.NoticesSent >= RemovalNoticesMax) > 0)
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
            _hasRemovalNotice = true;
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
