namespace Kvorum.Raft;

/// <summary>
/// Leader election (paper §5.2, thesis §3.4): timers, votes and all changes of role. A follower whose timer expires
/// runs a pre-vote (thesis §9.6), then becomes a candidate, and with a majority the leader. Voters reject candidates
/// while they have a live leader (§4.2.3), and a leader without a responding majority steps down (check-quorum, §6.2).
/// </summary>
public sealed partial class RaftNode
{
    private int _electionElapsed;
    private int _electionTimeout;

    /// <summary>
    /// The peers that granted their vote in this campaign, as one bit per peer, so that a duplicate reply counts once.
    /// </summary>
    private uint _granted;
    private uint _refused;
    private bool _ownVoteCounts;
    private WriteId _ownVoteWrite;

    private bool CanCampaign =>
        _mayVote && IsElectable && !_membership.IsLearnerNext(_options.Node) && !IsRemoved && _installing is null;

    /// <summary>
    /// Whether the membership lets this node campaign. A voter whose removal is not yet committed still campaigns,
    /// without counting its own vote, because it may be the only node whose log is up to date enough to win (thesis
    /// §4.2.2).
    /// </summary>
    private bool IsElectable =>
        _membership.IsVoter(_options.Node) || (_memberships.IsChanging && _memberships.IsVoterInAny(_options.Node));

    private bool IsLoneVoter =>
        _membership is { IsJoint: false, Voters.Length: 1 } && _membership.IsVoter(_options.Node);

    /// <summary>How long a pre-vote takes part in ties. It must cover the round trip to a distant voter.</summary>
    private int TieTicks => Math.Max(_options.HeartbeatTicks, _options.ElectionTicks / 2);

    private bool IsPreVoteRecent => _role == Role.PreCandidate && _electionElapsed <= TieTicks;

    private void OnTick()
    {
        _now++;
        if (_lead is { } lead)
        {
            TickLeader(lead);
            return;
        }

        _electionElapsed++;
        RetryFollowerReads();
        if (_role == Role.Candidate && !_ownVoteCounts)
        {
            // Do not time out before this node's own vote is durable, or a slow disk would cause endless campaigns.
            return;
        }

        var isFastElectionDue = _fastElection.Tick();
        if (isFastElectionDue && CanCampaign)
        {
            PreCampaign("connection lost");
        }
        else if (_electionElapsed - GraceTicksOf(_awaited) >= _electionTimeout)
        {
            OnElectionTimeout();
        }
        else if (IsPreVoteRecent && _refused != 0 && _electionElapsed % _options.HeartbeatTicks == 0)
        {
            // Ask again, because a voter whose timer is slightly behind refuses only for a moment.
            _refused = 0;
            RequestVotes(_term.Next, isPreVote: true, isTransfer: false);
        }
    }

    private void OnElectionTimeout()
    {
        _fastElection.Stop();
        if (CanCampaign)
        {
            PreCampaign("timeout");
        }
        else
        {
            ResetElectionTimer();
            SetLeader(null);
        }
    }

    /// <summary>
    /// Forces an election timeout. As with the real timer, a candidate whose own vote is not durable keeps waiting.
    /// </summary>
    private void OnElectionDue(bool skipsPreVote)
    {
        if (_lead is not null || (_role == Role.Candidate && !_ownVoteCounts))
        {
            return;
        }

        if (skipsPreVote && CanCampaign)
        {
            _fastElection.Stop();
            Campaign("at once", isTransfer: false);
        }
        else
        {
            OnElectionTimeout();
        }
    }

    private void TickLeader(LeaderState lead)
    {
        if (!HasActiveQuorum(lead))
        {
            _effects.AddEvent(new QuorumLost(_term));
            BecomeFollower(_term, leader: null);
            return;
        }

        if (lead.Transferee is not null
            && _now - lead.TransferBegunAt >= (ulong)_options.ElectionTicks + (ulong)GraceTicksOf(lead.Transferee))
        {
            lead.Transferee = null;
        }

        ReplaceSilentTransferee(lead);
        TickPeers(lead);
    }

    private void ResetElectionTimer()
    {
        _electionElapsed = 0;
        _awaited = null;

        // A single voter cannot split the vote, so it needs no randomized timeout.
        _electionTimeout = IsLoneVoter
            ? 1
            : _random.Between(_options.ElectionTicks, (2 * _options.ElectionTicks) - 1)
                + (_options.CampaignsLate ? _options.ElectionTicks : 0);
    }

    /// <summary>
    /// Sets a shorter first timeout after startup, so that a cluster that starts together elects a leader quickly. If
    /// there already is a leader, its followers reject the pre-vote and nothing is disrupted (thesis §9.6).
    /// </summary>
    private void StartElectionTimer()
    {
        ResetElectionTimer();
        if (!IsLoneVoter && !_options.CampaignsLate)
        {
            var earliest = Math.Min(2 * _options.HeartbeatTicks, _options.ElectionTicks);
            _electionTimeout = _random.Between(earliest, _options.ElectionTicks);
        }
    }

    /// <summary>
    /// Starts a pre-vote, which tests whether this node could win without changing any node's term (thesis §9.6).
    /// </summary>
    private void PreCampaign(string reason)
    {
        _preVoteStartedAt = _role == Role.PreCandidate ? _preVoteStartedAt : _now;
        SetRole(Role.PreCandidate, leader: null);
        BeginCount();
        _effects.AddEvent(new CampaignStarted(_term.Next, IsPreVote: true, reason));
        _fastElection.RetryIn(_options.HurriedElectionTicksMax, ref _random);
        _ownVoteCounts = true;
        RequestVotes(_term.Next, isPreVote: true, isTransfer: false);
        Count();
    }

    /// <summary>
    /// Starts an election in a new term (paper §5.2). The candidate's own vote counts once it is durable.
    /// </summary>
    private void Campaign(string reason, bool isTransfer)
    {
        // Measure how long the pre-vote took, as an estimate for the real vote. The election retry that is scheduled
        // below waits at least twice that long, so that it does not abandon an election that is about to succeed.
        var preVoteTicks = (int)Math.Min(_now - _preVoteStartedAt, (ulong)_options.ElectionTicks);
        _term = _term.Next;
        _votedFor = _options.Node;
        SetRole(Role.Candidate, leader: null);
        SaveHardState();
        BeginCount();
        _ownVoteWrite = _effects.Write;
        _effects.AddEvent(new CampaignStarted(_term, IsPreVote: false, reason));
        _fastElection.RetryIn(2 * Math.Max(_options.HurriedElectionTicksMax, preVoteTicks), ref _random);

        // The vote requests are sent only after the disk sync, because they describe this node's log. Otherwise a crash
        // could lose the new term and the last entries. The node could then campaign in the same term again, and count
        // votes that were granted for the longer log that it had before the crash.
        RequestVotes(_term, isPreVote: false, isTransfer);
    }

    private void BeginCount()
    {
        _granted = 0;
        _refused = 0;
        _ownVoteCounts = false;
        ResetElectionTimer();
    }

    private void RequestVotes(Term term, bool isPreVote, bool isTransfer)
    {
        var self = _memberships.Find(_options.Node);
        if (self is not null && _options.PeerUrl is { } url)
        {
            self = self with { PeerUrl = url };
        }

        foreach (var peer in _peers)
        {
            if (!peer.Counts)
            {
                continue;
            }

            var request = new RequestVote(
                _options.Group, _options.Node, peer.Node, term, _log.Last, isPreVote,
                isPreVote ? _fastElection.LostLeader : null, isTransfer,
                self?.Incarnation ?? 0, self);
            if (isPreVote)
            {
                _effects.AddSend(request);
            }
            else
            {
                _effects.AddSendAfterSync(request);
            }
        }
    }

    /// <summary>
    /// Handles a request for a vote or a pre-vote. A node that has a live leader rejects both, except during a
    /// leadership transfer.
    /// </summary>
    private void OnRequestVote(RequestVote request)
    {
        if (request.From == _leader && request.Term >= _term)
        {
            SetLeader(null); // A leader does not campaign, so the sender is no longer leader. It may have restarted.
        }

        if (!request.IsTransfer && HasLiveLeader(request))
        {
            // Reject the candidate while there is a live leader (thesis §4.2.3). Otherwise a replica that is cut off
            // from the leader would depose it repeatedly.
            Refuse(request);
            if (_lead is null && request.LastEntry.Index < _memberships.CommittedIndex)
            {
                // The candidate's log lacks the committed membership, so send it the members' current addresses. If the
                // candidate and the leader have both changed their address, they cannot otherwise find each other.
                SendNotice(request.From, _memberships.CommittedIndex, _memberships.Committed);
            }

            return;
        }

        LearnCandidateAddress(request);
        if (request.IsPreVote)
        {
            OnPreVote(request);
        }
        else
        {
            OnVote(request);
        }
    }

    private bool HasLiveLeader(RequestVote request)
    {
        if (_leader is not { } leader || _role != Role.Follower)
        {
            return _role == Role.Leader;
        }

        // Allow a fast election, before the election timeout, if this node's own connection to the leader has broken. A
        // pre-vote request must also report that same leader as lost. A real vote request has no such report, so only
        // this node's connection is checked.
        var isLost = FindPeer(leader) is { IsLinkLost: true } && (!request.IsPreVote || request.LostLeader == leader);
        return !isLost && _electionElapsed - GraceTicksOf(_awaited) < _options.ElectionTicks;
    }

    /// <summary>
    /// Replies whether this node would vote for the candidate, without changing its own term or vote (thesis §9.6).
    /// </summary>
    private void OnPreVote(RequestVote request)
    {
        var isOpen = request.Term > _term || (request.Term == _term && (_votedFor is null || _votedFor == request.From));
        if (!isOpen || !CanVoteFor(request) || WinsTieAgainst(request))
        {
            Refuse(request);
            return;
        }

        // The other node is likely to win, so postpone this node's own fast election.
        _fastElection.Reschedule(2 * _options.HurriedElectionTicksMax, ref _random);
        if (IsPreVoteRecent && request.LostLeader == _fastElection.LostLeader)
        {
            // The loser of a tie withdraws, or the other voters could split the vote. It tries again after half a
            // timeout, in case the winner receives no messages.
            SetRole(Role.Follower, leader: null);
            _electionTimeout = _options.CampaignsLate ? _electionTimeout : _electionElapsed + TieTicks;
        }

        _effects.AddSend(new VoteReply(_options.Group, _options.Node, request.From, request.Term, IsPreVote: true, Granted: true));
    }

    /// <summary>
    /// Breaks the tie between two pre-candidates: returns true if this node should reject the other node's pre-vote
    /// request. Otherwise each would grant the other's request, and they would split the real vote. The node with the
    /// more up-to-date log wins, then the one with the larger id. Unless this is a fast election after a lost leader,
    /// the rule applies only at the start of this node's pre-vote, so that a node whose outgoing messages are lost
    /// cannot block the other node forever.
    /// </summary>
    private bool WinsTieAgainst(RequestVote request) =>
        _role == Role.PreCandidate
        && request.LostLeader == _fastElection.LostLeader
        && (_fastElection.LostLeader is not null || IsPreVoteRecent)
        && (request.LastEntry == _log.Last
            ? _options.Node.CompareTo(request.From) > 0
            : _log.Last.IsAtLeastAsUpToDateAs(request.LastEntry));

    /// <summary>
    /// Grants at most one vote per term, and only to a candidate whose log is up to date (paper Fig. 2, RequestVote).
    /// The reply is sent once the vote is durable.
    /// </summary>
    private void OnVote(RequestVote request)
    {
        if (request.Term > _term)
        {
            BecomeFollower(request.Term, leader: null);
        }

        var isFree = _votedFor == request.From || (_votedFor is null && _leader is null);
        if (request.Term < _term || !isFree || !CanVoteFor(request))
        {
            Refuse(request);
            return;
        }

        if (_votedFor is null)
        {
            _votedFor = request.From;
            SaveHardState();
        }

        ResetElectionTimer(); // Granting a vote restarts the timer, to give the candidate time to win (paper §5.2).
        _awaited = request.From;
        _fastElection.Suspend();
        _effects.AddSendAfterSync(new VoteReply(_options.Group, _options.Node, request.From, _term, IsPreVote: false, Granted: true));
    }

    /// <summary>
    /// Whether this node may vote, the candidate has not lost data, and the candidate's log is up to date (paper
    /// §5.4.1). Membership is not checked: the candidate's may be newer than this node's (thesis §4.1), and a candidate
    /// asks only the nodes that are voters in its own membership.
    /// </summary>
    private bool CanVoteFor(RequestVote request) =>
        _mayVote && IsTrusted(request)
        && request.LastEntry.IsAtLeastAsUpToDateAs(_log.Last);

    /// <summary>
    /// Whether the candidate's log can be trusted. A candidate whose data directory was replaced may lack entries that
    /// it had acknowledged. It is trusted again once the membership in its own log records its current incarnation (the
    /// id of its data directory), which proves that a leader has readmitted it as a voter.
    /// </summary>
    private bool IsTrusted(RequestVote request)
    {
        var standing = FindStanding(request.From);
        var isReadmitted = request.Incarnation != 0
            && standing is { IsVoid: false } known && known.Incarnation == request.Incarnation;
        return isReadmitted || (FindPeer(request.From) is { } peer ? peer.MayVote : standing is not { MayVote: false });
    }

    /// <summary>
    /// Rejects a vote request with this node's term. Except in a pre-vote, the reply waits until that term is durable.
    /// </summary>
    private void Refuse(RequestVote request)
    {
        var refusal = new VoteReply(_options.Group, _options.Node, request.From, _term, request.IsPreVote, Granted: false);
        if (request.IsPreVote)
        {
            _effects.AddSend(refusal);
        }
        else
        {
            _effects.AddSendAfterSync(refusal);
        }
    }

    private void OnVoteReply(VoteReply reply)
    {
        var isMine = reply.IsPreVote
            ? _role == Role.PreCandidate && (!reply.Granted || reply.Term == _term.Next)
            : _role == Role.Candidate;
        if (!isMine)
        {
            return; // The reply belongs to an earlier campaign.
        }

        var bit = 1U << Array.FindIndex(_peers, peer => peer.Node == reply.From);
        if (((_granted | _refused) & bit) != 0)
        {
            return; // Only the first reply of each voter counts.
        }

        _granted |= reply.Granted ? bit : 0;
        _refused |= reply.Granted ? 0 : bit;
        Count();
    }

    private void CountOwnVote(WriteId persisted)
    {
        if (_role == Role.Candidate && !_ownVoteCounts && persisted >= _ownVoteWrite)
        {
            _ownVoteCounts = true;

            // The voters must sync their votes too, so allow them twice the time that this node's sync took.
            _fastElection.Postpone(2 * _electionElapsed);
            Count();
        }
    }

    /// <summary>
    /// Tallies the votes. Winning a pre-vote starts the real election, winning that makes this node the leader, and
    /// losing either makes it a follower.
    /// </summary>
    private void Count()
    {
        var incoming = new VoteCount(_membership.Voters.Length, 0, 0);
        var outgoing = new VoteCount(_membership.OutgoingVoters.Length, 0, 0);
        var me = _options.Node;
        Tally(_membership.IsIncoming(me), _membership.IsOutgoing(me), _ownVoteCounts, isRefused: false);
        for (var i = 0; i < _peers.Length; i++)
        {
            var peer = _peers[i];
            if (peer.Counts)
            {
                Tally(
                    peer.IsIncoming, peer.IsOutgoing,
                    ((_granted >> i) & 1) != 0, ((_refused >> i) & 1) != 0);
            }
        }

        switch (JointQuorum.Result(incoming, outgoing))
        {
            // Even a majority of other votes is not enough until this node's vote is durable: after a crash, it could
            // forget the term in which it was leader.
            case VoteResult.Won when _ownVoteCounts && _role == Role.PreCandidate:
                Campaign(_fastElection.LostLeader is null ? "timeout" : "connection lost", isTransfer: false);
                break;
            case VoteResult.Won when _ownVoteCounts:
                BecomeLeader();
                break;
            case VoteResult.Lost:
                SetRole(Role.Follower, leader: null);
                _fastElection.Reschedule(0, ref _random);
                break;
        }

        void Tally(bool isIncoming, bool isOutgoing, bool isGranted, bool isRefused)
        {
            var granted = isGranted ? 1 : 0;
            var refused = isRefused ? 1 : 0;
            if (isIncoming)
            {
                incoming.Granted += granted;
                incoming.Refused += refused;
            }

            if (isOutgoing)
            {
                outgoing.Granted += granted;
                outgoing.Refused += refused;
            }
        }
    }

    private void BecomeLeader()
    {
        _fastElection.Stop();
        var termStart = _log.Last.Index.Next;
        var progress = new PeerProgress[_peers.Length];
        for (var i = 0; i < progress.Length; i++)
        {
            progress[i] = new PeerProgress(_peers[i], termStart, _now, _options);
        }

        _lastLedTerm = _term;
        _lead = NewLead(progress, termStart);
        SetRole(Role.Leader, _options.Node);

        // Entries of earlier terms can be committed only through an entry of the current term (paper §5.4.2, §8).
        AppendOwn(EntryKind.NoOp, ReadOnlyMemory<byte>.Empty);
    }

    private void BecomeFollower(Term term, NodeId? leader)
    {
        Invariant.Holds(term >= _term, "The term never decreases (paper §5.1).");

        if (_lead is { } lead)
        {
            _lead = null;
            _formerForwards = lead.Forwards;
            _departingPeers.Clear();
            UpdateReachable();
            RefuseReads(lead);
            ResetElectionTimer();
        }

        if (term > _term)
        {
            _term = term;
            _votedFor = null;
            SaveHardState();
        }

        SetRole(Role.Follower, leader);
    }

    /// <summary>Follows the sender as this term's leader and resets the election timer (paper §5.2).</summary>
    private void OnLeaderContact(NodeId leader)
    {
        Invariant.Holds(_role != Role.Leader, "A term has at most one leader (paper §5.2).");
        Invariant.Holds(_leader is null || _leader == leader, "A term has at most one leader (paper §5.2).");
        if (_role != Role.Follower || _leader is null)
        {
            BecomeFollower(_term, leader);
            ResetElectionTimer();
        }

        _electionElapsed = 0;
        _fastElection.Stop();
        _awaited = leader;
    }

    private void SetRole(Role role, NodeId? leader)
    {
        var isNews = role != _role;
        _role = role;
        SetLeader(leader);
        if (isNews)
        {
            _effects.AddEvent(new RoleChanged(role, _term, leader));
        }
    }

    private void SetLeader(NodeId? leader)
    {
        if (_leader == leader)
        {
            return;
        }

        _leader = leader;
        _awaited = null;
        if (leader is not null)
        {
            RevertToLoggedAddresses(leader.Value);
        }

        RefuseFollowerReads();
        _effects.AddEvent(new LeaderChanged(leader, _term));
    }

    private bool HasActiveQuorum(LeaderState lead) =>
        ReachedByVoters(lead, own: 1, peer => IsActive(peer) ? 1UL : 0) > 0;

    private bool IsActive(PeerProgress peer) =>
        _now - peer.LastContactAt < (ulong)_options.ElectionTicks
            + (ulong)(peer.HasResponded ? GraceTicksOf(peer.Node) : 0);
}
