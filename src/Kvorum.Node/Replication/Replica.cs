using Kvorum.Kv;
using Kvorum.Raft;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// The loop: takes what waits in the inbox, lets the core decide, and carries out its effects in order. It never waits:
/// disk, peers and state machine report back as further inputs. The file to read first.
/// </summary>
internal sealed class Replica
{
    /// <summary>A status is at most this old, in ticks: not all it tells of comes from the replica.</summary>
    private const int StatusTicksMax = 10;

    /// <summary>The room in the log below which renewals count as refused.</summary>
    private const int RenewalBytes = 256;

    private readonly RaftNode _raft;
    private readonly ReplicaInbox _inbox;
    private readonly Outbox _outbox;
    private readonly LogWriter _writer;
    private readonly IWorker _writerWorker;
    private readonly Applier _applier;
    private readonly IWorker _applierWorker;
    private readonly SnapshotWorker _snapshots;
    private readonly IWorker _snapshotWorker;
    private readonly Proposals _proposals;
    private readonly ReadDesk _reads;
    private readonly LogCompactor _compactor;
    private readonly LogRoom _room;
    private readonly DiskUpkeep _upkeep;
    private readonly LeaderUpkeep _placement;
    private readonly PeerLedger _ledger;
    private readonly AdminDesk _admin;
    private readonly ITransport _transport;
    private readonly IReadOnlyList<MemberRecord> _contacts;
    private readonly TickClock _clock;
    private readonly SessionClock _sessions;
    private readonly StateUpkeep _state;
    private readonly RoundTrips? _roundTrips;
    private readonly LeaseClock _leases;
    private readonly List<LeaseExpire> _expiredLeases = [];
    private readonly FlightRecorder _recorder;
    private readonly NodeMetrics _metrics;
    private readonly ILogger _logger;
    private readonly ReplicaObserver? _observer;
    private readonly ReplicaRecorder? _events;

    /// <summary>No snapshot is begun while the log is replayed from disk, whose reads would wait behind it.</summary>
    private readonly LogIndex _replayEnd;

    private List<Input> _inputs = [];
    private List<PendingRead> _newReads = [];
    private IReadOnlyList<MemberRecord>? _reachable;
    private Membership _published;
    private bool _hasNews;
    private long _statusAt;
    private NodeId? _leader;
    private ulong _incarnation;
    private long _now;

    public Replica(ReplicaParts parts)
    {
        Parts = parts;
        _raft = parts.Raft;
        _published = _raft.Membership;
        _replayEnd = _raft.RecoveredLogBytes > parts.Options.Memory.LogCacheBytes ? _raft.LastEntry.Index : default;
        _inbox = parts.Inbox;
        _outbox = parts.Outbox;
        _writer = parts.Writer;
        _writerWorker = parts.WriterWorker;
        _applier = parts.Applier;
        _applierWorker = parts.ApplierWorker;
        _snapshots = parts.Snapshots;
        _snapshotWorker = parts.SnapshotsWorker;
        _proposals = parts.Proposals;
        _reads = parts.Reads;
        _compactor = parts.Compactor;
        _room = parts.Room;
        _upkeep = new DiskUpkeep(parts, RequestSnapshot);
        _placement = new LeaderUpkeep(parts, input => Step(input));
        _ledger = parts.Ledger;
        _incarnation = parts.MetAs;
        _admin = parts.Admin;
        _transport = parts.Transport;
        _contacts = parts.Contacts;
        _clock = parts.Clock;
        _now = parts.Now;
        _sessions = parts.Sessions;
        _state = new StateUpkeep(parts);
        _roundTrips = parts.RoundTrips;
        _leases = parts.Leases;
        _recorder = parts.Recorder;
        _metrics = parts.Metrics;
        _logger = parts.Logger;
        _observer = parts.Observer;
        _events = parts.EventRecorder;
    }

    public ReplicaParts Parts { get; }

    /// <summary>Ticks since the start: the node's logical time. Any thread.</summary>
    public long Now => Volatile.Read(ref _now);

    /// <summary>Works off everything that waits. Returns whether the caller should publish a new status.</summary>
    public bool Turn()
    {
        _placement.BeginTurn();
        _inbox.Drain(ref _inputs, ref _newReads);
        var ticks = _clock.TakeTicks();
        var role = _raft.Role;
        var leader = _raft.Leader;
        if (Parts.Options.DefersCommitNotices && _raft.AwaitsCommits != Volatile.Read(ref _metrics.Watchers) > 0)
        {
            Step(new CommitInterest(!_raft.AwaitsCommits));
        }

        // Messages before ticks: after a pause a leader's sign of life is read before the timeout is believed.
        foreach (var input in _inputs)
        {
            if (input is Receive received)
            {
                Parts.Judge.OnReceived(received.Message);
            }

            if (!_room.IsFull)
            {
                Step(input);
            }
            else if (!IsLost(input))
            {
                Step(input is Receive { Message: ForwardProposals } forward && !_room.Admits(0)
                    ? forward with { HasRoom = false }
                    : input);
            }
        }

        for (var i = 0; i < ticks; i++)
        {
            OnTick();
        }

        _proposals.TakeSubmitted();
        _reads.Add(_newReads);
        _admin.Add(_inbox.DrainAdmins());
        SubmitProposals();
        SubmitReads();
        while (_admin.Next(_raft, _now) is { } wish)
        {
            Step(wish);
        }

        _admin.Check(_raft);
        FollowMembers();
        _inbox.HoldReads(_reads.Count);
        _placement.EndTurn();
        return IsStatusDue(ticks, role != _raft.Role || leader != _raft.Leader);
    }

    /// <summary>Shows the transport and the status board the current state.</summary>
    public void Publish()
    {
        _published = _raft.Membership;
        FollowMembers();
        Parts.Board.Update(_raft, _applier.StateHash);
    }

    /// <summary>
    /// At once when who leads has changed, else at most once a tick: when something happened, or now and then.
    /// </summary>
    private bool IsStatusDue(long ticks, bool hasOtherLeader)
    {
        var isDue = hasOtherLeader || (ticks > 0 && (_hasNews || _now - _statusAt >= StatusTicksMax));
        if (isDue)
        {
            _hasNews = false;
            _statusAt = _now;
        }

        return isDue;
    }

    /// <summary>Which directories peers have and what these promised; that this one began anew.</summary>
    private void FollowDirectories(Input input)
    {
        if (input is Receive { Message: var message })
        {
            _roundTrips?.OnReceived(message);
            _applier.Auth.OnReceived(message, _raft);
            _ledger.Promises.Note(message, _raft);
            if (message is RequestVote { Candidate.PeerUrl: var url })
            {
                _transport.SuggestPeerUrl(message.From.Value, url); // A member that moved hears no leader.
            }
        }
        else if (input is Standing standing && standing.Peer != _raft.Node)
        {
            _ledger.Promises.Begin(standing.Peer, standing.Incarnation);
        }
        else if (input is Standing own && own.Incarnation != _incarnation)
        {
            _incarnation = own.Incarnation;
            _reachable = null; // The peers must see the new incarnation.
            _transport.SetPeers([]);
        }
    }

    /// <summary>Lets the transport and the ledger know whom to talk to, when that changed.</summary>
    private void FollowMembers()
    {
        if (!ReferenceEquals(_reachable, _raft.Reachable))
        {
            _reachable = _raft.Reachable;
            MemberRecord[] peers = _raft.Membership.Members.Count > 0 ? [.. _reachable]
                : [.. _reachable, .. _contacts.Where(contact => _reachable.All(peer => peer.Node != contact.Node))];
            _ledger.SetMembership(_raft.Membership, peers);
            _transport.SetPeers([.. peers.Select(MemberAddress.Of)]);
        }

        _ledger.HasLeader = _raft.Leader is not null;
        if (_raft.Role is Role.Leader)
        {
            _applier.Auth.OnLeading(_raft.Term);
        }

        if (_ledger.Awaited.Count > 0 && _raft.LastEntry.Term != NodeRecovery.InitialTerm)
        {
            _ledger.NoteBegun();
        }
    }

    private void OnTick()
    {
        Volatile.Write(ref _now, _now + 1);
        Step(Tick.Instance);
        _upkeep.OnTick();
        _placement.OnTick(_now);
        JudgeImpairment();
        _proposals.Expire(_now);
        _reads.Expire(_now);
        _admin.Expire(_now);
        if (_sessions.Tick(_now, _raft.Role is Role.Leader, _applier.StateHash) is { } expire)
        {
            _proposals.Add(expire);
        }

        TimeLeases();
        _state.OnTick(_now, _raft);
        if (_roundTrips is not null && _raft.Role is Role.Leader && _roundTrips.IsProbeDue(_now))
        {
            Step(_reads.Probe());
        }
    }

    private void TimeLeases()
    {
        // A follower cannot see how much room the leader has left, but disks tend to fill up together.
        var isLeader = _raft.Role is Role.Leader;
        var isRenewable = isLeader ? _room.Admits(RenewalBytes) : _raft.Leader is not null && !_room.IsFull;
        if (isRenewable)
        {
            _leases.NoteRenewable();
        }

        _expiredLeases.Clear();
        var term = isLeader && isRenewable ? _raft.Term.Value : 0;
        _leases.Tick(term, _expiredLeases);
        foreach (var expired in _expiredLeases)
        {
            _proposals.Add(expired);
        }

        if (Parts.Checkpoints.Tick(_now, term) is { } checkpoint)
        {
            _proposals.Add(checkpoint);
        }
    }

    private void JudgeImpairment()
    {
        var vitals = new Vitals(
            _raft.LastEntry.Index, _raft.DurableIndex, _raft.CommitIndex, _raft.AppliedIndex, Parts.Syncs.Age,
            _room.IsRefusing, _raft.Leader is not null, _raft.Role is Role.Leader, _raft.Membership.Members.Count == 1);
        var judge = Parts.Judge;
        var hasChanged = judge.Tick(_now, vitals);
        _hasNews |= hasChanged;
        Parts.Relay.Tick(_now, _raft.Leader?.Value, judge.IsLagging);

        // Writes that wait for a slow state machine are committed: their results are worth the wait.
        if (judge.IsRefusing && (hasChanged || _now % Parts.Options.ElectionTicks == 0))
        {
            _reads.Expire(_now + judge.PatienceTicks, new NodeImpairedException(judge.Impairment));
            if (judge.Impairment is not Impairment.ApplyStalled)
            {
                _proposals.Refuse(_now + judge.PatienceTicks, judge.Impairment);
            }
        }
    }

    private void SubmitProposals()
    {
        while (_proposals.Next(_raft.Leader is not null) is { } propose)
        {
            if (_raft.Role is Role.Leader && !_room.Admits(_proposals.NextBytes))
            {
                _proposals.RefuseNext(new DiskFullException());
                continue;
            }

            var outcome = Step(propose);
            if (!_proposals.OnProposed(propose, outcome ?? default))
            {
                return;
            }
        }
    }

    /// <summary>
    /// Without room in the log nothing more is taken on: what a leader sends is lost as a network would lose it, until
    /// it is sent again.
    /// </summary>
    private bool IsLost(Input input) =>
        input is Receive { Message: AppendEntries { Entries.IsEmpty: false } append }
        && !_room.Admits(BytesOf(append.Entries.Span));

    private static long BytesOf(ReadOnlySpan<LogEntry> entries)
    {
        long bytes = 0;
        foreach (ref readonly var entry in entries)
        {
            bytes += EntryCodec.Size(entry);
        }

        return bytes;
    }

    private void SubmitReads()
    {
        while (_reads.Next(_raft.Leader is not null) is { } barrier)
        {
            Step(barrier);
        }
    }

    /// <summary>One step and its effects. Returns the answer to a proposal, if the input was one.</summary>
    private ProposeOutcome? Step(Input input)
    {
        _hasNews |= input is not Tick;
        _recorder.Record(_now, input);
        FollowDirectories(input);
        var effects = _raft.Step(input);
        _observer?.Stepped(_raft, input, effects);
        _events?.Stepped(_raft, input, effects);
        _proposals.Stepped(_raft, input, effects);
        GiveUpVote(effects);
        _outbox.Send(effects.Send);
        _roundTrips?.OnSent(effects.Send);
        if (effects.Write != WriteId.None || effects.SendAfterSync.Count > 0)
        {
            Write(effects);
        }

        // Who waits for an entry is known before the entry can be applied.
        var proposed = effects.Proposed;
        if (proposed is { Result: ProposeResult.Appended } appended)
        {
            _proposals.OnAppended(appended.First);
        }

        for (var i = 0; i < effects.Forwarded.Count; i++)
        {
            _proposals.OnForwarded(effects.Forwarded[i]);
        }

        // Before the entry can be applied, so that the status after a linearizable read has the current members.
        if (!ReferenceEquals(_published, _raft.Membership))
        {
            Publish();
        }

        if (input is SnapshotInstalled installed)
        {
            _reads.OnInstalled(installed.Snapshot.LastIncluded.Index);
        }

        if (effects.Apply.Count > 0)
        {
            _applier.Add(effects.Apply);
            _applierWorker.Wake(Handoff.AfterTurn);
        }

        for (var i = 0; i < effects.Reads.Count; i++)
        {
            _reads.OnOutcome(effects.Reads[i]);
        }

        for (var i = 0; i < effects.Admin.Count; i++)
        {
            _admin.OnOutcome(effects.Admin[i], _now);
        }

        RunFileWork(effects);
        for (var i = 0; i < effects.Events.Count; i++)
        {
            OnEvent(effects.Events[i], input);
        }

        Compact(input, effects);
        return proposed;
    }

    /// <summary>A follower syncs on the thread that received the entries; a leader's readers keep reading.</summary>
    private void Write(Effects effects)
    {
        _writer.Add(effects);
        if (_raft.Role is Role.Leader)
        {
            _writerWorker.Wake();
        }
        else
        {
            _writerWorker.Wake(Handoff.AfterTurn);
        }
    }

    /// <summary>
    /// Durable before anybody hears of it: once the leader has forgotten what this node acknowledged, nobody would
    /// remind a process that comes after this one.
    /// </summary>
    private void GiveUpVote(Effects effects)
    {
        for (var i = 0; i < effects.Events.Count; i++)
        {
            if (effects.Events[i] is TailLost lost)
            {
                Log.TailLost(_logger, lost.Acknowledged.Value, lost.Last.ToString());
                _ledger.GiveUpVote(
                    $"the log ended at {lost.Last}, before entry {lost.Acknowledged}, which had been acknowledged: the "
                    + "disk lost entries, or an older copy of the directory was put back.");
            }
        }
    }

    private void RunFileWork(Effects effects)
    {
        if (effects.Fetches.Count + effects.ChunkReads.Count + effects.ChunkWrites.Count == 0)
        {
            return;
        }

        for (var i = 0; i < effects.Fetches.Count; i++)
        {
            _snapshots.Fetch(effects.Fetches[i]);
        }

        for (var i = 0; i < effects.ChunkReads.Count; i++)
        {
            _snapshots.Read(effects.ChunkReads[i]);
        }

        for (var i = 0; i < effects.ChunkWrites.Count; i++)
        {
            _snapshots.Write(effects.ChunkWrites[i]);
        }

        _snapshotWorker.Wake();
    }

    private void Compact(Input input, Effects effects)
    {
        switch (input)
        {
            case SnapshotTaken or SnapshotInstalled:
                // The core has decided how much of the log to keep; the files follow.
                _writer.Cut(_raft.LogStart);
                _writerWorker.Wake();
                break;
            default:
                if (effects.Append.Count > 0 && _raft.AppliedIndex >= _replayEnd
                    && _compactor.OnAppended(effects.Append))
                {
                    _applier.RequestCapture(TakeSnapshot);
                    _applierWorker.Wake();
                }

                break;
        }
    }

    /// <summary>Begins a snapshot of what is published. Applier's thread.</summary>
    private void TakeSnapshot(EntryId lastIncluded, Membership membership)
    {
        _snapshots.Take(lastIncluded, membership);
        _snapshotWorker.Wake();
    }

    /// <summary>Asks for a snapshot now, whatever the log's size. Any thread.</summary>
    public void RequestSnapshot()
    {
        _applier.RequestCapture(TakeSnapshot);
        _applierWorker.Wake();
    }

    private void FollowLeader(LeaderChanged changed, Input input)
    {
        // Given up by this node's own clock it has fallen silent: what was sent there may still be on its way.
        if (input is Tick && _leader is { } silent && silent != _raft.Node
            && (_proposals.AwaitsLeader || _admin.AwaitsLeader))
        {
            _transport.Reset(silent.Value);
        }

        _leader = changed.Leader;
        if (input is Receive { Message: TimeoutNow or RequestVote { IsTransfer: true } or ForwardReply })
        {
            _proposals.OnHandOver(_now + Parts.Options.ElectionTicks);
        }

        _proposals.OnLeaderChanged();
        _admin.OnLeaderChanged(changed.Leader);
    }

    private void OnEvent(RaftEvent raftEvent, Input input)
    {
        switch (raftEvent)
        {
            case LeaderChanged changed:
                _metrics.LeaderChanges++;
                FollowLeader(changed, input);
                var leader = changed.Leader is { } id ? _ledger.Names.NameOrId(id.Value) : "none";
                Log.LeaderChanged(_logger, leader, changed.Term.Value);
                break;
            case RoleChanged changed: Log.RoleChanged(_logger, changed.Role, changed.Term.Value); break;
            case CampaignStarted campaign:
                _placement.OnCampaign(campaign);
                Log.CampaignStarted(_logger, campaign.IsPreVote ? "pre-vote" : "vote", campaign.Term.Value, campaign.Reason);
                break;
            case QuorumLost lost: Log.QuorumLost(_logger, lost.Term.Value); break;
            case TailReplaced replaced: Log.TailReplaced(_logger, replaced.From.Value, replaced.OldLast.Value); break;
            case TailLost: break; // Done before the messages left.
            case PeerTailLost lost:
                _ledger.DistrustVotes(lost.Peer, lost.Incarnation);
                break;
            case MembershipChanged changed:
                Log.MembershipInForce(_logger, changed.Index.Value, _ledger.Names.Describe(changed.Membership));
                break;
            case MembershipCommitted committed:
                Log.MembershipCommitted(_logger, committed.Index.Value, _ledger.Names.Describe(committed.Membership));
                break;
            case RemovedFromCluster: Log.Removed(_logger); break;
            case SnapshotTransfer transfer:
                Log.SnapshotTransfer(
                    _logger, transfer.IsSending ? "to" : "from", _ledger.Names.NameOrId(transfer.Peer.Value),
                    transfer.LastIncluded.ToString(), transfer.IsDone ? "done" : "begins");
                break;
            default: break;
        }
    }
}
