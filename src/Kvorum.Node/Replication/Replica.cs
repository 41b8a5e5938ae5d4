using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// The event loop that connects the Raft algorithm (<see cref="RaftNode"/>), which does no I/O, to the network, the
/// disk and the state machine. Each iteration, <see cref="Turn"/>, feeds Raft the queued messages, ticks and client
/// requests. <see cref="Step"/> passes in one input and carries out the effects that Raft returns.
/// </summary>
/// <remarks>
/// The loop does not wait for those effects. The transport sends messages, <see cref="LogWriter"/> makes entries
/// durable, and <see cref="Applier"/> applies committed entries. Their results return through the inbox as further
/// inputs. <see cref="KvorumNode"/> creates these parts and never runs two iterations at once.
/// </remarks>
internal sealed class Replica
{
    /// <summary>
    /// The maximum number of ticks between status updates. The status is also updated periodically, because some of its
    /// fields change without any input to the replica.
    /// </summary>
    private const int StatusTicksMax = 10;

    /// <summary>
    /// The log space that one lease renewal needs. A leader with less space does not expire leases, since clients could
    /// not renew them.
    /// </summary>
    private const int RenewalBytes = 256;

    /// <summary>
    /// If applying entries has stalled for this fraction of the election timeout (4 means a quarter), committed lease
    /// renewals are acknowledged without waiting for them to be applied.
    /// </summary>
    private const int EarlyRenewalDivisor = 4;

    private readonly NodeOptions _options;
    private readonly RaftNode _raft;
    private readonly TickClock _clock;
    private readonly ReplicaLog _log;
    private readonly ReplicaState _state;
    private readonly ReplicaRequests _requests;
    private readonly ReplicaPeers _peers;
    private readonly ReplicaDiagnostics _diagnostics;
    private readonly Outbox _outbox;
    private readonly LeaderBalancer _balancer;
    private readonly StateMaintenance _maintenance;
    private readonly DiskRelief _relief;
    private readonly FullMajority _fullMajority;
    private readonly RestoreCompletion _restore;
    private readonly SessionExpiryTracker _sessions;
    private readonly RoundTrips? _roundTrips;
    private readonly List<LeaseExpire> _expiredLeases = [];
    private readonly ApplyRounds _applyRounds = new();

    /// <summary>The peers that a joining node contacts until it knows the membership.</summary>
    private readonly MemberRecord[] _contacts;

    /// <summary>
    /// The last index of the log to replay at startup, or 0 if that log fits in memory. Until this index is applied, no
    /// snapshot is taken because of log growth, since writing a snapshot would delay the replay's disk reads.
    /// </summary>
    private readonly LogIndex _replayEnd;

    private List<Input> _inputs = [];
    private List<PendingRead> _newReads = [];
    private IReadOnlyList<MemberRecord>? _reachable;
    private Membership _published;
    private bool _hasActivity;
    private long _statusAt;
    private NodeId? _leader;
    private ulong _incarnation;
    private long _now;

    /// <param name="now">
    /// The initial logical time, in ticks. It is 0 unless a log repair ran at startup, in which case it is the repair's
    /// duration.
    /// </param>
    /// <param name="incarnation">The id of the data directory that this node has presented in its handshakes.</param>
    public Replica(
        NodeOptions options, RaftNode raft, TimeProvider time, TickClock clock, long now, ulong incarnation,
        ReplicaLog log, ReplicaState state, ReplicaRequests requests, ReplicaPeers peers,
        ReplicaDiagnostics diagnostics)
    {
        _options = options;
        _raft = raft;
        _clock = clock;
        _now = now;
        _incarnation = incarnation;
        _log = log;
        _state = state;
        _requests = requests;
        _peers = peers;
        _diagnostics = diagnostics;
        _published = raft.Membership;
        _replayEnd = raft.RecoveredLogBytes > options.Memory.LogCacheBytes ? raft.LastEntry.Index : default;
        _outbox = new Outbox(peers.Transport, peers.Fence.Withholds);
        _contacts = [.. options.Initial.Where(member => member.Node != options.Node).Select(peer => peer.ToRecord())];
        var ticksPerSecond = Math.Max(1, TimeSpan.TicksPerSecond / options.TickInterval.Ticks);
        _sessions = new SessionExpiryTracker((long)(options.SessionIdleMax.TotalSeconds * ticksPerSecond));
        _roundTrips = options.RoundTripInterval is { } interval
            ? new RoundTrips(time, diagnostics.Metrics, Math.Max(1, interval.Ticks / options.TickInterval.Ticks))
            : null;
        _balancer = new LeaderBalancer(options, raft, state.Machine, log, peers, diagnostics, input => Step(input));
        _maintenance = new StateMaintenance(options, log, state, requests, diagnostics);
        _relief = new DiskRelief(options, raft, log, state, input => Step(input), RequestSnapshot);
        _fullMajority = new FullMajority(options, raft, log.Space, peers.Fitness);
        _restore = new RestoreCompletion(options, state.Machine, requests.Proposals, time);
    }

    /// <summary>The node's logical time: the ticks since startup. Thread-safe.</summary>
    public long Now => Volatile.Read(ref _now);

    private StartProgress Start => _state.Applier.Start;

    private bool MayRefuse => _log.Space.IsFull || _log.Space.IsMajorityFull;

    /// <summary>Runs one iteration of the loop. Returns whether the caller should publish a new status.</summary>
    public bool Turn()
    {
        _balancer.BeginTurn();
        _requests.Inbox.Drain(ref _inputs, ref _newReads);
        var ticks = _clock.TakeTicks();
        var role = _raft.Role;
        var leader = _raft.Leader;

        _options.Sizing?.Follow(_options, _state.Machine, _raft, Start.Current.Phase is StartPhase.Warm);
        UpdateCommitInterest();
        ProcessInputs(); // Inputs precede ticks, so that after a pause a queued heartbeat prevents an election.
        ProcessTicks(ticks);
        CollectRequests();
        SubmitProposals();
        SubmitReads();
        SubmitAdminRequests();
        _requests.Admin.Check(_raft);
        UpdatePeers();

        _requests.Inbox.HoldReads(_requests.Reads.Count);
        _balancer.EndTurn();
        return IsStatusDue(ticks, role != _raft.Role || leader != _raft.Leader);
    }

    /// <summary>Publishes the current status and updates the transport's peer list.</summary>
    public void Publish()
    {
        _published = _raft.Membership;
        UpdatePeers();
        _diagnostics.Status.Update(_raft, _state.Applier.StateHash);
    }

    /// <summary>Reports to Raft whether this node has watchers, which need the commit index without delay.</summary>
    private void UpdateCommitInterest()
    {
        var hasWatchers = Volatile.Read(ref _diagnostics.Metrics.Watchers) > 0;
        if (_options.DefersCommitNotices && _raft.AwaitsCommits != hasWatchers)
        {
            Step(new CommitInterest(hasWatchers));
        }
    }

    /// <summary>Passes the peers' messages and the workers' results to Raft.</summary>
    private void ProcessInputs()
    {
        foreach (var input in _inputs)
        {
            if (input is Receive received)
            {
                _diagnostics.Detector.OnReceived(received.Message);
                _state.Applier.OnReceived(received.Message, _raft);
            }

            if (!MayRefuse)
            {
                Step(input);
            }
            else if (!MustDrop(input))
            {
                Step(input is Receive { Message: ForwardProposals proposals } forward && MustRefuse(proposals.Commands)
                    ? forward with { HasRoom = false }
                    : input);
            }
        }
    }

    /// <summary>Runs the timers once for each elapsed tick.</summary>
    private void ProcessTicks(int ticks)
    {
        for (var i = 0; i < ticks; i++)
        {
            OnTick();
        }
    }

    /// <summary>
    /// Collects the writes, reads and admin requests that clients have queued since the last iteration.
    /// </summary>
    private void CollectRequests()
    {
        _requests.Proposals.TakeSubmitted();
        _requests.Reads.Add(_newReads);
        _requests.Admin.Add(_requests.Inbox.DrainAdmins());
    }

    /// <summary>Passes pending membership changes and leadership transfers to Raft.</summary>
    private void SubmitAdminRequests()
    {
        while (CanReachLeader() && _requests.Admin.Next(_raft, _now) is { } request)
        {
            Step(request);
        }
    }

    /// <summary>
    /// Whether to publish a new status. One is published immediately after a change of leader or role. Otherwise one is
    /// published on a tick, if there has been activity or the previous status is too old.
    /// </summary>
    private bool IsStatusDue(long ticks, bool hasOtherLeader)
    {
        var isDue = hasOtherLeader || (ticks > 0 && (_hasActivity || _now - _statusAt >= StatusTicksMax));
        if (isDue)
        {
            _hasActivity = false;
            _statusAt = _now;
        }

        return isDue;
    }

    /// <summary>
    /// Updates what this node knows about its peers, such as the ids of their data directories (incarnations) and their
    /// durable progress, before Raft handles an input. Also reconnects if this node's own incarnation has changed.
    /// </summary>
    private void TrackPeers(Input input)
    {
        if (input is Receive { Message: var message })
        {
            _roundTrips?.OnReceived(message);
            Start.OnReceived(message, _raft);
            _peers.Ledger.Promises.Record(message, _raft);
            if (message is RequestVote { Candidate.PeerUrl: var url })
            {
                // Learn the candidate's address from its vote request. A member whose address has changed receives no
                // heartbeats, so it starts an election, and its request carries the new address.
                _peers.Transport.SuggestPeerUrl(message.From.Value, url);
            }
        }
        else if (input is Standing standing && standing.Peer != _raft.Node)
        {
            _peers.Ledger.Promises.Begin(standing.Peer, standing.Incarnation);
        }
        else if (input is Standing own && own.Incarnation != _incarnation)
        {
            _incarnation = own.Incarnation;
            _reachable = null; // Reconnect, so that peers see the new data directory id.
            _peers.Transport.SetPeers([]);
        }
    }

    /// <summary>
    /// Passes changes of the peer list and of leadership to the transport and the other components that track them.
    /// </summary>
    private void UpdatePeers()
    {
        if (!ReferenceEquals(_reachable, _raft.Reachable))
        {
            _reachable = _raft.Reachable;
            MemberRecord[] peers = _raft.Membership.Members.Count > 0 ? [.. _reachable]
                : [.. _reachable, .. _contacts.Where(contact => _reachable.All(peer => peer.Node != contact.Node))];
            _peers.Ledger.SetMembership(_raft.Membership, peers);
            _peers.Transport.SetPeers([.. peers.Select(MemberAddress.Of)]);
        }

        _peers.Ledger.HasLeader = _raft.Leader is not null;
        if (_raft.Role is Role.Leader)
        {
            Start.OnLeading(_raft.Term);
        }

        if (_peers.Ledger.Awaited.Count > 0 && _raft.LastEntry.Term != NodeRecovery.InitialTerm)
        {
            _peers.Ledger.RecordClusterStarted();
        }
    }

    /// <summary>
    /// Advances logical time by one tick: first for Raft, then for request deadlines, sessions, leases and maintenance.
    /// </summary>
    private void OnTick()
    {
        Volatile.Write(ref _now, _now + 1);
        Step(Tick.Instance);
        _log.OnTick();
        _relief.OnTick(_now);
        _fullMajority.OnTick();
        if (_log.Compactor.IsRetryDue())
        {
            RequestSnapshot();
        }

        _balancer.OnTick(_now);
        DetectImpairment();
        _requests.Proposals.Expire(_now);
        _requests.Reads.Expire(_now);
        _requests.Admin.Expire(_now);
        if (_sessions.Tick(_now, _raft.Role is Role.Leader, _state.Applier.StateHash) is { } expire)
        {
            _requests.Proposals.Add(expire);
        }

        TimeLeases();
        _maintenance.OnTick(_now, _raft);
        _restore.OnTick(_now, _raft);
        if (Start.Tick(_now, _raft.Leader is not null)
            || (_roundTrips is not null && _raft.Role is Role.Leader && _roundTrips.IsProbeDue(_now))
            || (Start.LacksDataTarget && _raft.Leader is not null && _now % _options.HeartbeatTicks == 0))
        {
            Step(_requests.Reads.Probe());
        }
    }

    private void TimeLeases()
    {
        // Extend leases by any time during which clients could not renew them, for example because the leader's disk
        // was full. A follower cannot see the leader's disk, so it goes by its own, since the members' disks tend to
        // fill up together.
        var isLeader = _raft.Role is Role.Leader;
        var isRenewable = isLeader
            ? _log.Space.Admits(RenewalBytes)
            : _raft.Leader is not null && !_log.Space.LacksSegment;
        var applyTicks = _applyRounds.Tick(_raft.CommitIndex, _raft.AppliedIndex);
        if (isRenewable && applyTicks == 0)
        {
            _state.Leases.RecordRenewable();
        }

        if (applyTicks > _options.ElectionTicks / EarlyRenewalDivisor)
        {
            AcknowledgeRenewalsEarly();
        }

        _expiredLeases.Clear();
        var term = isLeader && isRenewable ? _raft.Term.Value : 0;
        _state.Leases.Tick(term, _expiredLeases, isStalled: applyTicks >= _options.ElectionTicks);
        foreach (var expired in _expiredLeases)
        {
            _diagnostics.Metrics.Operations.OnExpiryProposed(term);
            _requests.Proposals.Add(expired);
        }

        if (_state.Checkpoints.Tick(_now, term) is { } checkpoint)
        {
            _requests.Proposals.Add(checkpoint);
        }
    }

    private void AcknowledgeRenewalsEarly()
    {
        foreach (var (entry, seconds) in _state.Applier.Renewals.TakeCertain())
        {
            _options.Observer?.RenewalAnswered(entry.Index, seconds);
            _requests.Proposals.CompleteEarly(entry, new(CommandStatus.Ok, _state.Machine.Engine.Revision, seconds));
        }
    }

    private void DetectImpairment()
    {
        var vitals = new Vitals(
            _raft.LastEntry.Index, _raft.DurableIndex, _raft.CommitIndex, _raft.AppliedIndex, _log.Syncs.Age,
            _log.Space.IsRefusing, _raft.Leader is not null, _raft.Role is Role.Leader,
            _raft.Membership.Members.Count == 1);
        var detector = _diagnostics.Detector;
        var hasChanged = detector.Tick(_now, vitals);
        _hasActivity |= hasChanged;
        _requests.Relay.Tick(_now, _raft.Leader?.Value, detector.IsLagging);

        // If this node is impaired (for example, its disk has stalled), fail waiting requests early, so that clients
        // can try another member. Do not fail writes if only applying has stalled: they are committed, so their results
        // are worth waiting for.
        if (detector.IsRefusing && (hasChanged || _now % _options.ElectionTicks == 0))
        {
            _requests.Reads.Expire(_now + detector.PatienceTicks, new NodeImpairedException(detector.Impairment));
            if (detector.Impairment is not Impairment.ApplyStalled)
            {
                _requests.Proposals.Refuse(_now + detector.PatienceTicks, detector.Impairment);
            }
        }
    }

    /// <summary>
    /// Whether requests can be sent to the leader. A follower may learn of the leader before its own connection to the
    /// leader is up, and Raft cannot see that the connection is missing. A request forwarded during that time would be
    /// lost, because forwarded requests are never resent.
    /// </summary>
    private bool CanReachLeader() => _raft.Leader is { } leader
        && (leader == _raft.Node || _diagnostics.Status.IsConnected(leader.Value));

    /// <summary>
    /// Passes the queued writes to Raft in batches. Raft appends them on a leader, and forwards them on a follower.
    /// </summary>
    private void SubmitProposals()
    {
        while (_requests.Proposals.Next(CanReachLeader()) is { } propose)
        {
            if (_raft.Role is Role.Leader && MustRefuse(propose.Commands))
            {
                _requests.Proposals.RefuseNext(new DiskFullException());
                continue;
            }

            var outcome = Step(propose);
            if (!_requests.Proposals.OnProposed(propose, outcome ?? default))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Whether to drop an append because the log has no space for it. The leader treats that as message loss and
    /// retransmits.
    /// </summary>
    private bool MustDrop(Input input) =>
        input is Receive { Message: AppendEntries { Entries.IsEmpty: false } append }
        && !_log.Space.FollowerAdmits(SpaceUses.Of(append.Entries.Span));

    private bool MustRefuse(ReadOnlyMemory<ReadOnlyMemory<byte>> commands) =>
        MayRefuse && !_log.Space.LeaderAdmits(SpaceUses.Of(commands.Span));

    /// <summary>Asks Raft for one read index that serves all queued linearizable reads (thesis §6.4).</summary>
    private void SubmitReads()
    {
        while (_requests.Reads.Next(_raft.Leader is not null && !RevisionJump.IsPending(_state.Machine)) is { } barrier)
        {
            Step(barrier);
        }
    }

    /// <summary>
    /// Passes one input to Raft and carries out its effects. Returns the outcome if the input was a proposal.
    /// </summary>
    private ProposeOutcome? Step(Input input)
    {
        _hasActivity |= input is not Tick;
        _diagnostics.Recorder.Record(_now, input);
        TrackPeers(input);
        var effects = StepCore(input);
        _options.Observer?.Stepped(_raft, input, effects);
        _diagnostics.Events?.Stepped(_raft, input, effects);
        _requests.Proposals.Stepped(_raft, input, effects);
        GiveUpVote(effects);
        _outbox.Send(effects.Send);
        _roundTrips?.OnSent(effects.Send);
        if (effects.Write != WriteId.None || effects.SendAfterSync.Count > 0)
        {
            _log.Write(effects, _raft.Role);
        }

        // Register the waiting callers before their entries can be applied.
        var proposed = effects.Proposed;
        if (proposed is { Result: ProposeResult.Appended } appended)
        {
            _requests.Proposals.OnAppended(appended.First);
        }

        for (var i = 0; i < effects.Forwarded.Count; i++)
        {
            _requests.Proposals.OnForwarded(effects.Forwarded[i]);
        }

        // Publish a status with the new membership before the membership entry can be applied. A caller that checks the
        // status after a linearizable read then sees the new membership.
        if (!ReferenceEquals(_published, _raft.Membership))
        {
            Publish();
        }

        if (input is SnapshotInstalled installed)
        {
            _requests.Reads.OnInstalled(installed.Snapshot.LastIncluded.Index);
        }

        if (effects.Apply.Count > 0)
        {
            _state.Applier.Add(effects.Apply);
            _state.Worker.Wake(Handoff.AfterTurn);
        }

        for (var i = 0; i < effects.Reads.Count; i++)
        {
            OnReadOutcome(effects.Reads[i]);
        }

        for (var i = 0; i < effects.Admin.Count; i++)
        {
            _requests.Admin.OnOutcome(effects.Admin[i], _now);
        }

        _log.RunFileWork(effects);
        for (var i = 0; i < effects.Events.Count; i++)
        {
            OnEvent(effects.Events[i], input);
        }

        Compact(input, effects);
        return proposed;
    }

    /// <summary>
    /// Passes one input to Raft. When a leader advances its commit index, this also sets the index that the node must
    /// apply after a restart before it serves serializable reads. The leader's first commit is a safe choice for that
    /// index, because it covers all entries committed before the election (paper §8).
    /// </summary>
    private Effects StepCore(Input input)
    {
        var commit = _raft.CommitIndex;
        if (input is Receive { Message: InstallSnapshotReply reply } received && _log.Snapshots.Sender is { } sender)
        {
            input = received with { Message = sender.OnReply(reply) };
        }

        var effects = _raft.Step(input);
        if (_raft.Role is Role.Leader && _raft.CommitIndex > commit)
        {
            Start.OnCommitted(_raft.CommitIndex);
        }

        return effects;
    }

    private void OnReadOutcome(ReadOutcome outcome)
    {
        if (outcome.Accepted)
        {
            Start.OnReadIndex(outcome.Index);
        }

        _requests.Reads.OnOutcome(outcome);
    }

    /// <summary>
    /// Durably records that this node may not vote, if Raft has found that the node lost entries it had acknowledged.
    /// This must happen before the loss is reported to the leader. Once told, the leader forgets those
    /// acknowledgements, so this node could not detect the loss again after a restart.
    /// </summary>
    private void GiveUpVote(Effects effects)
    {
        for (var i = 0; i < effects.Events.Count; i++)
        {
            if (effects.Events[i] is TailLost lost)
            {
                Log.TailLost(_diagnostics.Logger, lost.Acknowledged.Value, lost.Last.ToString());
                _peers.Ledger.GiveUpVote(
                    $"the log ended at {lost.Last}, before entry {lost.Acknowledged}, which had been acknowledged: the "
                    + "disk lost entries, or an older copy of the directory was put back.");
            }
        }
    }

    /// <summary>
    /// Truncates the log's files after a snapshot, or requests a snapshot once the log has grown enough (paper §7).
    /// </summary>
    private void Compact(Input input, Effects effects)
    {
        switch (input)
        {
            case SnapshotTaken { DropsTrailingEntries: false } taken:
                // Delete the part of the on-disk log that precedes the first index Raft still keeps.
                _log.Truncate(_raft.LogStart, isUrgent: false);
                _relief.OnSnapshot(_now, taken.Snapshot);
                break;
            case SnapshotInstalled installed:
                _log.Truncate(_raft.LogStart, isUrgent: true);
                _relief.OnSnapshot(_now, installed.Snapshot);
                if (_log.Snapshots.NeedsSuccessor(installed.Snapshot))
                {
                    RequestSnapshot();
                }

                break;
            default:
                if (effects.Append.Count > 0 && _raft.AppliedIndex >= _replayEnd
                    && _log.Compactor.OnAppended(effects.Append))
                {
                    RequestSnapshot();
                }

                break;
        }
    }

    /// <summary>Requests a snapshot now, whatever the log's size. Thread-safe.</summary>
    public void RequestSnapshot()
    {
        _state.Applier.RequestCapture(_log.TakeSnapshot);
        _state.Worker.Wake();
    }

    private void OnLeaderChanged(LeaderChanged changed, Input input)
    {
        // If the old leader timed out while forwarded requests were pending, reset its connection. That discards
        // requests still in flight, which could otherwise be executed long after their callers have given up.
        if (input is Tick && _leader is { } silent && silent != _raft.Node
            && (_requests.Proposals.AwaitsLeader || _requests.Admin.AwaitsLeader))
        {
            _peers.Transport.Reset(silent.Value);
        }

        _leader = changed.Leader;
        if (input is Receive { Message: TimeoutNow or RequestVote { IsTransfer: true } or ForwardReply })
        {
            _requests.Proposals.OnTransfer(_now + _options.ElectionTicks);
        }

        _requests.Proposals.OnLeaderChanged();
        _requests.Admin.OnLeaderChanged(changed.Leader);
    }

    private void OnEvent(RaftEvent raftEvent, Input input)
    {
        var logger = _diagnostics.Logger;
        var names = _peers.Ledger.Names;
        switch (raftEvent)
        {
            case LeaderChanged changed:
                _diagnostics.Metrics.LeaderChanges++;
                OnLeaderChanged(changed, input);
                var leader = changed.Leader is { } id ? names.NameOrId(id.Value) : "none";
                Log.LeaderChanged(logger, leader, changed.Term.Value);
                break;
            case RoleChanged changed: Log.RoleChanged(logger, changed.Role, changed.Term.Value); break;
            case CampaignStarted campaign:
                _balancer.OnCampaign(campaign);
                Log.CampaignStarted(
                    logger, campaign.IsPreVote ? "pre-vote" : "vote", campaign.Term.Value, campaign.Reason);
                break;
            case QuorumLost lost: Log.QuorumLost(logger, lost.Term.Value); break;
            case TailReplaced replaced: Log.TailReplaced(logger, replaced.From.Value, replaced.OldLast.Value); break;
            case TailLost: break; // GiveUpVote handled this before the messages were sent.
            case PeerTailLost lost:
                _peers.Ledger.DistrustVotes(lost.Peer, lost.Incarnation);
                break;
            case MembershipChanged changed:
                Log.MembershipInForce(logger, changed.Index.Value, names.Describe(changed.Membership));
                break;
            case MembershipCommitted committed:
                Log.MembershipCommitted(logger, committed.Index.Value, names.Describe(committed.Membership));
                break;
            case RemovedFromCluster: Log.Removed(logger); break;
            case SnapshotTransfer transfer:
                Log.SnapshotTransfer(
                    logger, transfer.IsSending ? "to" : "from", names.NameOrId(transfer.Peer.Value),
                    $"{transfer.LastIncluded}", !transfer.IsDone ? "begins" : transfer.IsSending ? "ends" : "done");
                if (transfer is { IsSending: true, IsDone: true })
                {
                    _log.Snapshots.OnSent(transfer.LastIncluded);
                    _log.SnapshotsWorker.Wake();
                }

                break;
            default: break;
        }
    }
}
