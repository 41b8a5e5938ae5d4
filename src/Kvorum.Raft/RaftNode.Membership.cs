namespace Kvorum.Raft;

/// <summary>
/// Membership changes (thesis ch. 4) and leadership transfer (§3.10). The leader changes voters by joint consensus,
/// promotes learners that have caught up, and demotes voters that lost data. This part also decides which nodes count
/// in the quorums of elections, commits and reads.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// The number of consecutive catch-up rounds that a learner must complete in time to be promoted automatically.
    /// </summary>
    internal const int PromotionRounds = 3;

    /// <summary>A leadership transfer avoids a voter that has been silent for this many heartbeat intervals.</summary>
    private const int SilentHeartbeatsMax = 3;

    private readonly MembershipHistory _memberships;
    private readonly List<Standing> _standings = [];
    private readonly ForwardReplyCache _forwards = new();
    private Membership _membership;
    private bool _ownMayVote;
    private ulong _incarnation;
    private bool _hasLostTail;
    private ulong _lostIncarnation;
    private bool _hasRemovalNotice;

    /// <summary>
    /// The last term in which this process was leader. The node can recognize a duplicate of a forwarded request only
    /// if the request is from that term.
    /// </summary>
    private Term? _lastLedTerm;

    /// <summary>
    /// The membership in effect: the latest one in the log, whether or not it is committed (Raft thesis §4.1).
    /// </summary>
    public Membership Membership => _membership;

    /// <summary>The newest membership known to be committed.</summary>
    public Membership CommittedMembership => _memberships.Committed;

    /// <summary>Whether the newest membership is uncommitted or joint, so that a change is still in progress.</summary>
    public bool IsChanging => _memberships.IsChanging || _membership.IsJoint;

    /// <summary>Whether this node knows that it was removed from the cluster. It then never campaigns again.</summary>
    public bool IsRemoved => _hasRemovalNotice || _memberships.Committed.WasRemoved(_options.Node);

    /// <summary>
    /// Whether this node may vote. It may not if its data directory was replaced or has lost entries, until the leader
    /// has promoted it again.
    /// </summary>
    public bool MayVote => _mayVote;

    private void OnChangeMembers(ChangeMembers change)
    {
        if (_lead is { } lead)
        {
            var (result, entry, reason) = Change(lead, change.Change, change.IsDryRun);
            _effects.AddAdmin(new AdminOutcome(change.RequestId, result, entry, reason));
        }
        else if (ConnectedLeader is { } leader)
        {
            _effects.AddSend(new ChangeRequest(
                _options.Group, _options.Node, leader, _term, change.RequestId, change.IsDryRun, change.Change));
        }
        else
        {
            _effects.AddAdmin(new AdminOutcome(change.RequestId, AdminResult.NoLeader, EntryId.Start, ""));
        }
    }

    private void OnTransferLeadership(TransferLeadership transfer)
    {
        if (_lead is { } lead)
        {
            var (result, reason) = StartTransfer(lead, transfer.To);
            _effects.AddAdmin(new AdminOutcome(transfer.RequestId, result, EntryId.Start, reason));
        }
        else if (transfer.RequestId != 0 && ConnectedLeader is { } leader)
        {
            _effects.AddSend(new TransferRequest(
                _options.Group, _options.Node, leader, _term, transfer.RequestId, transfer.To));
        }
        else
        {
            _effects.AddAdmin(new AdminOutcome(transfer.RequestId, AdminResult.NoLeader, EntryId.Start, ""));
        }
    }

    private void OnTimeoutNow(TimeoutNow timeout)
    {
        if (_role == Role.Follower && _leader == timeout.From && CanCampaign)
        {
            // No pre-vote: the leader itself wants its term to end (thesis §3.10).
            Campaign("transfer", isTransfer: true);
        }
    }

    private void OnChangeRequest(ChangeRequest request) => ReplyToAdmin(request, request.RequestId, lead =>
        Change(lead, request.Change, request.IsDryRun));

    private void OnTransferRequest(TransferRequest request) => ReplyToAdmin(request, request.RequestId, lead =>
    {
        var (result, reason) = StartTransfer(lead, request.Target);
        return (result, EntryId.Start, reason);
    });

    private void ReplyToAdmin(
        Message request, ulong requestId, Func<LeaderState, (AdminResult Result, EntryId Entry, string Reason)> execute)
    {
        if (_forwards.Find(request.From, requestId, 0) is { } known)
        {
            _effects.AddSend(known);
        }
        else if (MayReply(request, requestId))
        {
            var (result, entry, reason) = _lead is { } lead && request.Term == _term
                ? execute(lead)
                : (AdminResult.NoLeader, EntryId.Start, "");
            var reply = new AdminReply(
                _options.Group, _options.Node, request.From, _term, requestId, result, entry, reason);
            _forwards.Remember(request.From, requestId, 0, reply);
            _effects.AddSend(reply);
        }
    }

    /// <summary>
    /// Whether this node is sure that it has not already executed a forwarded request that is missing from its cache of
    /// replies. It is sure only if this process was the leader in the request's term, and no reply to the request can
    /// have been evicted from the cache. If it is not sure, it sends no reply, and the sender eventually reports an
    /// unknown outcome.
    /// </summary>
    private bool MayReply(Message request, ulong requestId) =>
        request.Term == _lastLedTerm && !_forwards.MayBeEvicted(request.From, requestId);

    private void OnAdminReply(AdminReply reply) =>
        _effects.AddAdmin(new AdminOutcome(reply.RequestId, reply.Result, reply.Entry, reply.Reason));

    /// <summary>Validates the change and, unless it is refused or a dry run, appends its first entry.</summary>
    private (AdminResult Result, EntryId Entry, string Reason) Change(
        LeaderState lead, MembershipChange change, bool isDryRun)
    {
        if (!CanChange(lead) || lead.Transferee is not null)
        {
            var why = lead.Transferee is not null ? "leadership is being handed over."
                : _commit < lead.TermStart ? "the leader is new and has committed nothing yet."
                : "another change of the membership is under way.";
            return (AdminResult.Busy, EntryId.Start, why);
        }

        // Treat a learner that keeps up as having no lag. On a link with a long round trip, the entries in flight could
        // otherwise exceed the lag limit for a promotion.
        var last = lead.Find(change.Node) is { TimelyRounds: >= PromotionRounds } learner
            ? learner.Match
            : _log.Last.Index;
        var plan = change.Plan(_membership, Peers, _options.Node, last);
        if (plan.Next is null)
        {
            return (plan.IsBusy ? AdminResult.Busy : AdminResult.Refused, EntryId.Start, plan.Refusal ?? "");
        }

        if (!isDryRun)
        {
            AppendMembership(lead, plan.Next);
        }

        return (AdminResult.Accepted, isDryRun ? EntryId.Start : _log.Last, "");
    }

    /// <summary>
    /// Whether a membership change may start: the previous change and an entry of the current term must be committed.
    /// Otherwise two leaders could create memberships with disjoint majorities (thesis §4.1, and Ongaro's correction of
    /// 2015).
    /// </summary>
    private bool CanChange(LeaderState lead) =>
        !_memberships.IsChanging && _commit >= lead.TermStart;

    /// <summary>
    /// Performs the leader's next automatic step: leaving joint consensus, resigning after its own removal, or demoting
    /// or promoting a peer.
    /// </summary>
    private void AdvanceMembership(LeaderState lead)
    {
        if (!CanChange(lead))
        {
            return;
        }

        if (_membership.IsJoint)
        {
            AppendMembership(lead, _membership.LeaveJoint());
        }
        else if (!_membership.IsVoter(_options.Node))
        {
            Resign(lead);
        }
        else if (lead.Transferee is null && NextAutomaticChange(lead) is { } next)
        {
            AppendMembership(lead, next);
        }
    }

    private Membership? NextAutomaticChange(LeaderState lead)
    {
        foreach (var peer in _peers)
        {
            if (peer.IsIncoming && peer.HasLostData && _membership.Voters.Length > 1)
            {
                return _membership.WithDemoted(peer.Node);
            }
        }

        foreach (var peer in lead.Peers)
        {
            if (peer.TimelyRounds >= PromotionRounds && _membership.Find(peer.Node) is { JoinsByItself: true }
                && _membership.IsLearner(peer.Node) && CanBePromoted(peer.Node))
            {
                var next = _membership.WithPromoted(peer.Node, FindStanding(peer.Node)?.Incarnation ?? 0);
                return next;
            }
        }

        return null;
    }

    /// <summary>
    /// Whether the learner may be promoted. It may not if it is known to have lost data and has not yet reconnected
    /// with a new incarnation (the id of its data directory).
    /// </summary>
    private bool CanBePromoted(NodeId node) =>
        FindStanding(node) is not { } standing
        || (!standing.IsVoid && (standing.MayVote || standing.Incarnation != 0));

    /// <summary>
    /// Transfers leadership after the leader's own removal is committed, or steps down if that fails (thesis §4.2.2).
    /// </summary>
    private void Resign(LeaderState lead)
    {
        if (lead.Transferee is not null)
        {
            return;
        }

        if (lead.IsResigning || StartTransfer(lead, to: null).Result != AdminResult.Accepted)
        {
            BecomeFollower(_term, leader: null);
            return;
        }

        lead.IsResigning = true;
    }

    private void AppendMembership(LeaderState lead, Membership membership)
    {
        AppendOwn(EntryKind.Membership, MembershipCodec.Encode(membership));
        lead.UnsettledBytes += _log.At(_log.Last.Index).Payload.Length;
        lead.MayCommit = true;
    }

    /// <summary>Called for every appended entry. A membership entry takes effect immediately.</summary>
    private void OnEntryAppended(in LogEntry entry)
    {
        if (entry.Kind == EntryKind.Membership)
        {
            _memberships.Append(entry.Index, Decode(entry));
            OnMembershipChanged();
        }
    }

    private static Membership Decode(in LogEntry entry)
    {
        var isValid = MembershipCodec.TryDecode(entry.Payload, out var membership, out var error);
        Invariant.Holds(isValid && membership is not null, $"A membership entry holds a membership: {error}");
        return membership;
    }

    /// <summary>Handles any membership that the new commit index has committed.</summary>
    private void CommitMemberships()
    {
        var before = _memberships.Committed;
        if (!_memberships.Commit(_commit))
        {
            return;
        }

        var now = _memberships.Committed;
        if (_lead is not null)
        {
            foreach (var node in now.Removed)
            {
                if (!before.WasRemoved(node) && node != _options.Node && before.Find(node) is { } record)
                {
                    _departingPeers.Add(new DepartingPeer(record, _memberships.CommittedIndex, now));
                }
            }
        }

        if (_notice is { } notice && notice.Index <= _memberships.CommittedIndex)
        {
            _notice = null;
        }

        _effects.AddEvent(new MembershipCommitted(_memberships.CommittedIndex, now));
        OnMembershipChanged();
        UpdateReachable();
    }

    private void OnMembershipChanged()
    {
        if (ReferenceEquals(_membership, _memberships.InForce))
        {
            return;
        }

        _membership = _memberships.InForce;
        _candidates.RemoveAll(candidate => _membership.Contains(candidate.Node));
        _effects.AddEvent(new MembershipChanged(_memberships.LastIndex, _membership));
        MakePeers();
        if (_lead is { } lead)
        {
            RebuildProgress(lead);
        }
    }

    /// <summary>
    /// Rebuilds the leader's replication progress list after a membership change, keeping the state of existing peers.
    /// A new peer is first sent the log's last entry, so that its rejection tells the leader where the peer's log ends,
    /// even if no new entries are written.
    /// </summary>
    private void RebuildProgress(LeaderState lead)
    {
        var progress = new PeerProgress[_peers.Length];
        for (var i = 0; i < progress.Length; i++)
        {
            progress[i] = lead.Find(_peers[i].Node)
                ?? new PeerProgress(_peers[i], _log.Last.Index, _now, _options);
            progress[i].Peer = _peers[i];
        }

        lead.Peers = progress;
        lead.MayCommit = true;
        if (lead.Transferee is { } target && !_membership.IsVoter(target))
        {
            lead.Transferee = null;
        }
    }

    private void MakePeers()
    {
        var old = _peers;
        var made = new List<Peer>(Membership.NodesMax);
        foreach (var member in _membership.Members)
        {
            if (member.Node != _options.Node)
            {
                var known = Array.Find(old, other => other.Node == member.Node);
                made.Add(new Peer(member.Node, _membership)
                {
                    IsLinkLost = known is { IsLinkLost: true },
                    IsUnconnected = known is { IsUnconnected: true },
                });
            }
        }

        _peers = [.. made];
        UpdateEligibility();
        UpdateReachable();
    }

    /// <summary>
    /// Recomputes which nodes may vote. A node's incarnation (the id of its data directory) must be the one that the
    /// membership records for it. The membership records none for a voter of the initial cluster, which must instead
    /// still have the incarnation with which it was first seen.
    /// </summary>
    private void UpdateEligibility()
    {
        foreach (var peer in _peers)
        {
            var named = _membership.Find(peer.Node)?.Incarnation ?? 0;
            var standing = FindStanding(peer.Node);
            peer.MayVote = named == 0
                ? standing is not { MayVote: false }
                : standing is { IsVoid: false } known && known.Incarnation == named;
            peer.HasLostData = standing is { } judged && !peer.MayVote
                && (judged.IsVoid || !judged.MayVote || judged.Incarnation != 0);
        }

        // Decide whether this node may vote. Search all known memberships for its record, not only the latest, because
        // its vote may be needed to commit its own removal.
        //
        // If the record has no incarnation and this node joined an existing cluster, it may vote only while it is
        // listed as a learner: it may already have been promoted by an entry that it has not received. If it is instead
        // listed as a voter, it is an initial voter that lost its data and rejoined, because every promotion records an
        // incarnation.
        var mine = _memberships.Find(_options.Node)?.Incarnation ?? 0;
        var mayBeUnnamed = !_options.IsJoining || _membership.IsLearner(_options.Node);
        _mayVote = mine == 0 ? _ownMayVote && mayBeUnnamed : mine == _incarnation;

        // Keep reporting that this node has lost the end of its log, until the membership lists it as a voter with its
        // new incarnation (the id of its data directory). The first report may not have arrived, and a new incarnation
        // alone does not tell the leader that entries are missing.
        _hasLostTail &= mine == 0 || mine != _incarnation;
    }

    private Standing? FindStanding(NodeId node)
    {
        foreach (var standing in _standings)
        {
            if (standing.Peer == node)
            {
                return standing;
            }
        }

        return null;
    }

    private void OnStanding(Standing standing)
    {
        if (standing.Peer == _options.Node)
        {
            _ownMayVote = standing.MayVote;
            _incarnation = standing.Incarnation == 0 ? _incarnation : standing.Incarnation;
            UpdateEligibility();
            if (!_mayVote && _role != Role.Follower)
            {
                BecomeFollower(_term, leader: null);
            }

            return;
        }

        var before = FindStanding(standing.Peer);
        _standings.RemoveAll(known => known.Peer == standing.Peer);
        _standings.Add(standing);
        UpdateEligibility();
        if (_lead is not { } lead)
        {
            return;
        }

        lead.MayCommit = true;
        var isAnother = before is { } known && known.Incarnation != 0 && known.Incarnation != standing.Incarnation;
        var isFirstDoubt = !standing.MayVote && before is not { MayVote: false };
        if ((isAnother || isFirstDoubt || standing.IsVoid) && lead.Find(standing.Peer) is { } progress)
        {
            // The peer no longer has the log that it acknowledged, so find the matching index again.
            progress.Forget();
            if (_membership.IsLearner(standing.Peer))
            {
                // Send the learner the last entry again, so that its response shows where its log ends even if no new
                // entry is written. A voter does not need this, because it is about to be sent the entry that demotes
                // it.
                progress.BecomeProbe(LogIndex.Min(progress.Next, _log.Last.Index));
            }
        }
    }

    /// <summary>
    /// Counts a learner's consecutive timely catch-up rounds (thesis §4.2.1). A round replicates the entries that the
    /// log held when the round started, and is timely if it takes less than an election timeout.
    /// </summary>
    private void CountRound(PeerProgress peer)
    {
        if (!_membership.IsLearner(peer.Node))
        {
            return;
        }

        if (peer.Match < peer.RoundTarget && _now - peer.RoundStartedAt < (ulong)_options.ElectionTicks)
        {
            return;
        }

        var isKept = peer.Match >= peer.RoundTarget && peer.Match > LogIndex.Zero && IsActive(peer);
        peer.TimelyRounds = isKept ? peer.TimelyRounds + 1 : 0;
        peer.RoundTarget = _log.Last.Index;
        peer.RoundStartedAt = _now;
    }

    private (AdminResult Result, string Reason) StartTransfer(LeaderState lead, NodeId? to)
    {
        if (lead.Transferee is { } under)
        {
            // A transfer is already in progress. If this request accepts any target, allow that transfer to switch to
            // another voter, because a leader that is shutting down does not repeat its request.
            lead.IsTransferToAnybody |= to is null;
            return (AdminResult.Busy, $"leadership is being handed to node {under}.");
        }

        if (to == _options.Node)
        {
            return (AdminResult.Refused, $"node {to} leads already.");
        }

        if (to is { } wanted && !_membership.IsIncoming(wanted))
        {
            return (AdminResult.Refused, $"node {wanted} is no voter.");
        }

        if (BestSuccessor(lead, to) is not { } best)
        {
            return (AdminResult.Refused, to is null ? "no other voter answers." : $"node {to} does not answer.");
        }

        lead.Transferee = best.Node;
        lead.IsTransferToAnybody = to is null;
        lead.TransferBegunAt = _now;
        lead.IsTimeoutNowSent = false;
        return (AdminResult.Accepted, "");
    }

    /// <summary>
    /// Chooses another transferee if the current one is unresponsive and the transfer has no fixed target. The
    /// transfer's deadline is not extended, because writes are blocked until it ends. If both the old and the new
    /// transferee campaign, the election decides between them.
    /// </summary>
    private void ReplaceSilentTransferee(LeaderState lead)
    {
        if (lead is { Transferee: { } target, IsTransferToAnybody: true }
            && lead.Find(target) is { } chosen && !IsAnswering(chosen)
            && BestSuccessor(lead, to: null) is { } next && IsAnswering(next))
        {
            lead.Transferee = next.Node;
            lead.IsTimeoutNowSent = false;
        }
    }

    private PeerProgress? BestSuccessor(LeaderState lead, NodeId? to)
    {
        PeerProgress? best = null;
        foreach (var peer in lead.Peers)
        {
            // Check IsUnconnected rather than IsLinkLost. Any message from the peer clears IsLinkLost, even a delayed
            // message from a peer that has stopped.
            if ((to is null || peer.Node == to) && peer.Peer is { IsIncoming: true, Counts: true, IsUnconnected: false }
                && IsActive(peer) && (best is null || MeritOf(peer).CompareTo(MeritOf(best)) > 0))
            {
                best = peer;
            }
        }

        return best;
    }

    private (bool IsAnswering, int Rank, ulong Match) MeritOf(PeerProgress peer) =>
        (IsAnswering(peer), _ranks.FirstOrDefault(rank => rank.Node == peer.Node).Rank, peer.Match.Value);

    private bool IsAnswering(PeerProgress peer) =>
        !peer.Peer.IsUnconnected && _now - peer.LastContactAt < (ulong)(SilentHeartbeatsMax * _options.HeartbeatTicks);

    /// <summary>
    /// Returns the largest value, such as a match index, that a majority of the voters has reached. A joint membership
    /// needs a majority of both the old and the new voters.
    /// </summary>
    private ulong ReachedByVoters(LeaderState lead, ulong own, Func<PeerProgress, ulong> valueOf)
    {
        Span<ulong> incoming = stackalloc ulong[Membership.NodesMax + 1];
        Span<ulong> outgoing = stackalloc ulong[Membership.NodesMax + 1];
        var values = new JointValues(incoming, outgoing);
        var isIncoming = _membership.IsIncoming(_options.Node);
        values.Add(isIncoming, _membership.IsOutgoing(_options.Node), _mayVote ? own : 0);
        foreach (var peer in lead.Peers)
        {
            var counts = peer.Peer.Counts;
            values.Add(
                peer.Peer.IsIncoming, peer.Peer.IsOutgoing, counts ? valueOf(peer) : 0);
        }

        return values.Reached();
    }
}
