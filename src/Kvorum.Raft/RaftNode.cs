using System.Diagnostics;

namespace Kvorum.Raft;

/// <summary>
/// The Raft algorithm for one replica, as a deterministic state machine. <see cref="Step"/> takes one input, such as a
/// tick, a message or a proposal, and returns the <see cref="Effects"/>: messages to send, entries to write and entries
/// to apply. The host (<c>Replica</c> in Kvorum.Node) performs them and reports their completion as further inputs.
/// </summary>
/// <remarks>
/// This file holds the shared state and dispatches inputs to the other files of this partial class. Read the files for
/// Election, Forwarding, Replication and Applying first: they implement Figure 2 of the Raft paper, and DESIGN.md maps
/// each of its rules to the code. The files for Reads, Snapshots and Membership follow Ongaro's thesis. Those for
/// Connections, Reachable and Mending (log repair) implement features that neither source describes. State that only a
/// leader has is in <see cref="LeaderState"/>.
/// </remarks>
public sealed partial class RaftNode
{
    private readonly RaftOptions _options;
    private readonly LogIndex _recoveredCommit;
    private readonly RaftLog _log;
    private readonly DurablePrefixTracker _writes;
    private Effects _effects = new();
    private SplitMixRandom _random;
    private ulong _now;

    private Peer[] _peers = [];
    private bool _mayVote;

    private Role _role;
    private Term _term;
    private NodeId? _votedFor;
    private NodeId? _leader;
    private LeaderState? _lead;
    private IReadOnlyList<(NodeId Node, int Rank)> _ranks = [];

    private LogIndex _commit;
    private LogIndex _handedOut;
    private LogIndex _applied;
    private WriteId _lastWrite;

    /// <summary>
    /// A new start of the log that has not been written to disk yet. It is set during recovery if the node crashed
    /// between installing a snapshot and resetting its log. The first <c>Step</c> call then requests the write.
    /// </summary>
    private EntryId? _unwrittenStart;

    public RaftNode(RaftOptions options, RecoveredState recovered)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(recovered);
        _options = options;
        _random = new SplitMixRandom(options.Seed);
        _fastElection = new FastElection(options.HurriedElectionTicksMax);
        _incarnation = options.Incarnation;
        _ownMayVote = recovered.MayVote && !recovered.NonVoters.Contains(options.Node);
        _standings.AddRange(recovered.Standings);
        _standings.AddRange(recovered.NonVoters.Select(static node => new Standing(node, MayVote: false)));
        _term = recovered.HardState.Term;
        _votedFor = recovered.HardState.VotedFor;
        _snapshot = recovered.Snapshot;
        (_log, _memberships) = RecoverLog(recovered);
        RecoveredLogBytes = _log.Sizes.Total;
        _membership = _memberships.InForce;
        _writes = new DurablePrefixTracker(_log.Last.Index);
        _commit = recovered.Applied;
        _recoveredCommit = recovered.Committed;
        _applied = recovered.Applied;
        _handedOut = recovered.Applied;
        Invariant.Holds(_log.Start.Index <= _applied, "Every truncated entry must be applied.");
        Invariant.Holds(_applied <= _log.Last.Index, "Only entries of the log are applied.");
        Invariant.Holds(_log.Start.Index == LogIndex.Zero || _snapshot is not null, "Truncation needs a snapshot.");
        MakePeers();
        StartElectionTimer();
    }

    public NodeId Node => _options.Node;

    public Role Role => _role;

    public Term Term => _term;

    public NodeId? Leader => _leader;

    public LogIndex CommitIndex => _commit;

    /// <summary>Whether a snapshot that will replace this node's state is being received or installed.</summary>
    public bool IsReceivingSnapshot => _installing is not null || _incoming?.Snapshot.LastIncluded.Index > _commit;

    public EntryId LastEntry => _log.Last;

    /// <summary>The entry just before the first in the log.</summary>
    public EntryId LogStart => _log.Start;

    /// <summary>The encoded size of the log entries that this replica recovered at startup, in bytes.</summary>
    public long RecoveredLogBytes { get; }

    /// <summary>The last index that the host has reported as applied.</summary>
    public LogIndex AppliedIndex => _applied;

    /// <summary>The last entry that is on this node's disk.</summary>
    public LogIndex DurableIndex => _writes.Durable;

    /// <summary>
    /// On a follower, the last index received. On a leader, the last index that has been sent to a quorum; for a peer
    /// whose in-flight window is full, only acknowledged entries count as sent.
    /// </summary>
    public LogIndex SentIndex => _lead is { } lead
        ? new LogIndex(ReachedByVoters(
            lead, _log.Last.Index.Value, static peer => (peer.Inflight.IsFull ? peer.Match : peer.Next.Previous).Value))
        : _log.Last.Index;

    /// <summary>
    /// Whether any client of this node is waiting for writes that were proposed through other nodes. The host reports
    /// this with <see cref="CommitInterest"/>.
    /// </summary>
    public bool AwaitsCommits { get; private set; } = true;

    /// <summary>Whether this replica is the leader and is transferring leadership.</summary>
    public bool IsTransferring => _lead?.Transferee is not null;

    /// <summary>
    /// The total payload size of this leader's entries that are not yet applied or not yet on its disk; 0 if this
    /// replica is not the leader.
    /// </summary>
    public long UnsettledBytes => _lead?.UnsettledBytes ?? 0;

    /// <summary>The candidate that this replica voted for in <see cref="Term"/>.</summary>
    public NodeId? VotedFor => _votedFor;

    /// <summary>The current randomized election timeout, in ticks.</summary>
    public int ElectionTimeoutTicks => _electionTimeout;

    /// <summary>
    /// The number of ticks since this replica last heard from the leader, granted a vote or started a campaign.
    /// </summary>
    public int ElectionElapsedTicks => _electionElapsed;

    /// <summary>
    /// Whether the given node has voted for this replica in the election or pre-vote that this replica is currently
    /// running.
    /// </summary>
    public bool HasVoteOf(NodeId node) => _role is Role.PreCandidate or Role.Candidate
        && (node == _options.Node
            ? _ownVoteCounts
            : Array.FindIndex(_peers, peer => peer.Node == node) is >= 0 and var at && ((_granted >> at) & 1) != 0);

    /// <summary>Gets the entry at an index after <see cref="LogStart"/> and up to <see cref="LastEntry"/>.</summary>
    /// <returns>Whether the entry is in memory. If not, only its term and index are filled in.</returns>
    public bool TryGetEntry(LogIndex index, out LogEntry entry)
    {
        var isInMemory = index >= _log.MemoryFirst;
        entry = isInMemory ? _log.At(index) : new LogEntry(new EntryId(_log.TermOf(index), index), default, default);
        return isInMemory;
    }

    /// <summary>Whether the log has this entry; false for entries before <see cref="LogStart"/>.</summary>
    public bool Contains(EntryId entry) => _log.Contains(entry);

    /// <summary>
    /// Whether the peer is eligible to vote. A peer that has lost its data is not eligible. Returns true for an unknown
    /// node.
    /// </summary>
    public bool MayVoteOf(NodeId peer) => FindPeer(peer) is not { MayVote: false };

    /// <summary>The leader's state; null if this replica is not the leader.</summary>
    internal LeaderState? Lead => _lead;

    /// <summary>
    /// The replication progress of every peer, sorted by id; empty if this replica is not the leader.
    /// </summary>
    public IReadOnlyList<PeerStatus> Peers
    {
        get
        {
            if (_lead is not { } lead)
            {
                return [];
            }

            var peers = new PeerStatus[lead.Peers.Length];
            for (var i = 0; i < peers.Length; i++)
            {
                var peer = lead.Peers[i];
                var mayVote = peer.Peer.IsVoter ? peer.Peer.MayVote : CanBePromoted(peer.Node);
                peers[i] = new PeerStatus(
                    peer.Node, peer.Match, peer.Next, peer.StateName, IsActive(peer), mayVote,
                    FindStanding(peer.Node)?.Incarnation ?? 0);
            }

            return peers;
        }
    }

    /// <summary>Advances the replica by one input and returns what the host must now do.</summary>
    /// <remarks>
    /// This method uses no clock, file, socket or external randomness, so the same state and input always produce the
    /// same effects.
    /// </remarks>
    public Effects Step(Input input)
    {
        var before = (_term, _commit, _handedOut);
        BeginStep();

        switch (input)
        {
            case Tick: OnTick(); break;
            case ElectionDue due: OnElectionDue(due.SkipsPreVote); break;
            case Receive received: OnMessage(received.Message, received.HasRoom); break;
            case Propose propose: OnPropose(propose); break;
            case Persisted persisted: OnPersisted(persisted); break;
            case Applied applied: OnApplied(applied.Index); break;
            case CommitInterest interest: AwaitsCommits = interest.AwaitsCommits; break;
            case ReadBarrier barrier: OnReadBarrier(barrier); break;
            case Fetched { Before.Index.Value: > 0 } fetched: OnFetchedForRepair(fetched); break;
            case Fetched fetched when fetched.Peer == Node: OnFetchedToApply(fetched); break;
            case Fetched fetched: OnFetched(fetched); break;
            case SnapshotTaken taken: OnSnapshotTaken(taken); break;
            case SnapshotInstalled installed: OnSnapshotInstalled(installed); break;
            case ChunkRead read: OnChunkRead(read); break;
            case ChunkWritten written: OnChunkWritten(written); break;
            case ConnectionLost lost: OnConnectionLost(lost); break;
            case ConnectionMade made: OnConnectionMade(made); break;
            case ReceiveProgress progress: OnReceiveProgress(progress.Peer); break;
            case Standing standing: OnStanding(standing); break;
            case TransferLeadership transfer: OnTransferLeadership(transfer); break;
            case RankSuccessors successors: _ranks = successors.Ranks; break;
            case ChangeMembers change: OnChangeMembers(change); break;
            default: throw new UnreachableException($"No handler for {input?.GetType().Name}.");
        }

        EndStep();
        AssertInvariants(before);
        return _effects;
    }

    private void BeginStep()
    {
        _effects = _effects.ForNextStep();
        AdvanceCommit(_recoveredCommit);
        if (_unwrittenStart is { } start)
        {
            _unwrittenStart = null;
            _effects.LogStart = start;
            RequestWrite();
        }
    }

    /// <summary>
    /// Runs after every input has been processed. It does the leader's pending work, passes committed entries to the
    /// host for applying, and requests a disk write for any entries that were appended.
    /// </summary>
    private void EndStep()
    {
        if (_lead is { } lead)
        {
            FlushLeader(lead);
        }

        HandOut();
        if (_effects.Append.Count > 0)
        {
            _writes.Add(RequestWrite(), _log.Last.Index);
        }
    }

    /// <summary>
    /// Checks a peer's message for its sender and term, and passes it to its handler. A newer term makes this node a
    /// follower (paper §5.1).
    /// </summary>
    private void OnMessage(Message message, bool hasSpace)
    {
        if (message.Group != _options.Group || message.To != _options.Node || message.From == _options.Node)
        {
            return; // The message is for another group or node.
        }

        if (FindPeer(message.From) is { } peer)
        {
            peer.IsLinkLost = false;
        }
        else if (!IsAcceptedFromNonMembers(message)
            || (_memberships.Committed.WasRemoved(message.From) && !IsTransferFromLeader(message)))
        {
            return;
        }

        // These messages bypass the term check below. A vote may be rejected without adopting the candidate's term
        // (thesis §4.2.3), and replies to forwarded requests and log repair are valid in any term.
        switch (message)
        {
            case RequestVote request: OnRequestVote(request); return;
            case ForwardReply reply: EnterTerm(message); OnForwardReply(reply); return;
            case ReadIndexReply reply: EnterTerm(message); OnReadIndexReply(reply); return;
            case AdminReply reply: EnterTerm(message); OnAdminReply(reply); return;
            case MendRequest request: OnMendRequest(request); return;
            case MendReply: return; // Arrived too late: a log repair always ends before this class is created.
        }

        if (message.Term < _term
            && message is not (ForwardProposals or ReadIndexRequest or ChangeRequest or TransferRequest))
        {
            RefuseStale(message);
            return;
        }

        EnterTerm(message);
        Dispatch(message, hasSpace);
    }

    /// <summary>
    /// Whether this kind of message is accepted from a node that is not in this node's membership. Messages from
    /// leaders and candidates are accepted, because the sender may know a newer membership than this node's log
    /// contains (thesis §4.1). Messages from followers are accepted only from members.
    /// </summary>
    private static bool IsAcceptedFromNonMembers(Message message) => message
        is AppendEntries or Heartbeat or InstallSnapshot or RequestVote or TimeoutNow or MembershipNotice
        or ForwardReply or ReadIndexReply or AdminReply;

    /// <summary>
    /// Whether the message is a <see cref="TimeoutNow"/> from the current leader. That message is accepted even if the
    /// leader has been removed from the membership (thesis §4.2.2).
    /// </summary>
    private bool IsTransferFromLeader(Message message) =>
        message is TimeoutNow && message.From == _leader && message.Term == _term;

    /// <summary>Adopts the message's term and becomes a follower, if that term is newer (paper §5.1).</summary>
    private void EnterTerm(Message message)
    {
        if (message.Term > _term && !message.IsFromTheFuture)
        {
            BecomeFollower(message.Term, leader: null);
        }
    }

    private void Dispatch(Message message, bool hasSpace)
    {
        if (_lead is { } lead && lead.Find(message.From) is { } progress)
        {
            progress.LastContactAt = _now;
            progress.HasResponded = true;
        }

        switch (message)
        {
            case AppendEntries append: OnAppendEntries(append); break;
            case AppendReply reply: OnAppendReply(reply); break;
            case Heartbeat heartbeat: OnHeartbeat(heartbeat); break;
            case HeartbeatReply reply: OnHeartbeatReply(reply); break;
            case VoteReply reply: OnVoteReply(reply); break;
            case ForwardProposals forward: OnForwardProposals(forward, hasSpace); break;
            case ReadIndexRequest request: OnReadIndexRequest(request); break;
            case InstallSnapshot install: OnInstallSnapshot(install); break;
            case InstallSnapshotReply reply: OnInstallSnapshotReply(reply); break;
            case TimeoutNow timeout: OnTimeoutNow(timeout); break;
            case MembershipNotice notice: OnMembershipNotice(notice); break;
            case ChangeRequest request: OnChangeRequest(request); break;
            case TransferRequest request: OnTransferRequest(request); break;
            default: throw new UnreachableException($"No handler for {message.GetType().Name}.");
        }
    }

    /// <summary>
    /// Handles a message from an older term. A stale leader is sent the current term, so that it steps down (paper
    /// §5.1). Other messages are dropped, and the election timer is not reset.
    /// </summary>
    /// <remarks>
    /// The reply is always a <see cref="HeartbeatReply"/>, never a rejection. The sender may since have become leader
    /// of the current term, and would then mistake a rejection of its old entries or snapshot for a rejection of its
    /// current ones.
    /// </remarks>
    private void RefuseStale(Message message)
    {
        if (message is AppendEntries or Heartbeat or InstallSnapshot)
        {
            _effects.AddSend(new HeartbeatReply(_options.Group, _options.Node, message.From, _term, ReadRound: 0));
        }
    }

    /// <summary>
    /// Rebuilds the log and its memberships in one pass over the stored entries. Only the newest entries stay in
    /// memory, because the log may be larger than memory.
    /// </summary>
    private (RaftLog, MembershipHistory) RecoverLog(RecoveredState recovered)
    {
        var log = new RaftLog(recovered.LogStart, _options.LogBlockBits, _options.TrailingBytesMax / 16);
        var memberships = new MembershipHistory(recovered.Applied, recovered.Membership);
        foreach (var entry in recovered.Scan(first: 0))
        {
            log.Append(entry);
            log.Trim(entry.Index, _options.CacheBytesMax);
            if (entry.Kind is EntryKind.Membership && entry.Index > recovered.Applied)
            {
                memberships.Append(entry.Index, Decode(entry));
            }
        }

        // An installed snapshot becomes durable before the log is reset to start after it. After a crash between the
        // two, the log ends before the snapshot or conflicts with it. Discard that log, which is safe because none of
        // its entries beyond the snapshot was committed.
        if (recovered.Snapshot is { LastIncluded: var last } && last.Index >= log.Start.Index && !log.Contains(last))
        {
            log.Reset(last);
            memberships.Truncate(recovered.Applied.Next);
            _unwrittenStart = last;
        }

        log.Reload(recovered.Entries);
        return (log, memberships);
    }

    private Peer? FindPeer(NodeId node)
    {
        foreach (var peer in _peers)
        {
            if (peer.Node == node)
            {
                return peer;
            }
        }

        return null;
    }

    private WriteId RequestWrite()
    {
        if (_effects.Write == WriteId.None)
        {
            _lastWrite = new WriteId(_lastWrite.Value + 1);
            _effects.Write = _lastWrite;
        }

        return _effects.Write;
    }

    private void SaveHardState()
    {
        _effects.HardState = new HardState(_term, _votedFor);
        RequestWrite();
    }

    private void OnPersisted(Persisted persisted)
    {
        Invariant.Holds(persisted.Id <= _lastWrite, "Only a requested write can become durable.");
        _writes.Complete(persisted.Id);
        CountOwnVote(persisted.Id);
        if (_lead is { } lead)
        {
            lead.MayCommit = true;
        }

        Settle();
    }

    private void AssertInvariants((Term Term, LogIndex Commit, LogIndex HandedOut) before)
    {
        Invariant.Holds(_term >= before.Term, "The term never decreases (paper §5.1).");
        Invariant.Holds(_commit >= before.Commit, "A commit index never goes back (paper Fig. 2).");
        Invariant.Holds(_handedOut >= before.HandedOut, "Entries are handed out once.");
        Invariant.Holds(_applied <= _handedOut && _handedOut <= _commit, "Only committed entries are applied.");
        Invariant.Holds(_commit <= _log.Last.Index, "The log has every committed entry.");
        Invariant.Holds(_log.Start.Index <= _commit, "Only committed entries are compacted.");
        Invariant.Holds(_writes.Durable <= _log.Last.Index, "Only entries of the log are durable.");
        Invariant.Holds((_role == Role.Leader) == (_lead is not null), "Leader-only state lives as long as the role.");
        if (_lead is { } lead)
        {
            foreach (var peer in lead.Peers)
            {
                Invariant.Holds(peer.Next > peer.Match, "nextIndex must exceed matchIndex (paper Fig. 2).");
                Invariant.Holds(peer.Match <= _log.Last.Index, "A follower acknowledges only what the leader has.");
            }
        }
    }
}
