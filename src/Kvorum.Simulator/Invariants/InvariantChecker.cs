using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks the invariants after each event, for the affected node. Most invariants have their own class. This one holds
/// their shared state: a copy of each node's log and of its synced part, and the list of committed entries.
/// </summary>
internal sealed class InvariantChecker(SimSettings settings) : WorldObserver
{
    private readonly List<NodeRecord> _nodes = [];
    private readonly LeaderPerTerm _leaders = new();
    private readonly LogMatchingInvariant _entries = new();
    private readonly CommittedList _committed = new();
    private readonly VoteLedger _votes = new();
    private readonly StateLedger _state = new();
    private readonly FrameRoundTrip _frames = new();
    private readonly QueueLimits _limits = new(settings);
    private readonly StableLeaderInvariant _quiet = new();
    private readonly FreshReads _reads = new();
    private (LogIndex Index, Membership Membership) _members = (
        LogIndex.Zero, new(Enumerable.Range(1, settings.Voters).Select(voter => new NodeId((ulong)voter)), []));

    public override bool SeesFrames => true;

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        var record = RecordOf(node);
        record.Machine = machine;
        Check("Q1", _limits.CheckMemory(node, raft));
        Started(node, ReplicaView.Of(raft), recovered);
    }

    public override void Synced(int node, WriteId last) => RecordOf(node).Sync(last);

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        var view = ReplicaView.Of(raft);
        if (input is Tick && HasNoEffects(effects) && view == RecordOf(node).View)
        {
            return;
        }

        Stepped(node, view, input, effects);
        Check("Q1", _limits.CheckMemory(node, raft));
        for (var i = 0; i < effects.Events.Count; i++)
        {
            if (effects.Events[i] is MembershipCommitted committed && committed.Index > _members.Index)
            {
                _members = (committed.Index, committed.Membership);
            }
        }

        var record = RecordOf(node);
        if (!ReferenceEquals(raft.Membership, record.Seen) || !ReferenceEquals(record.Membership, record.Expected))
        {
            record.Seen = raft.Membership;
            record.Expected = record.Membership;
            Check("R8", raft.Membership.Equals(record.Membership)
                ? null
                : $"Node {node} acts on the membership [{raft.Membership}]; the newest in its log is "
                    + $"[{record.Membership}], at index {record.MembershipIndex}.");
        }

        if (raft.Lead is { } lead && input is Receive or Standing)
        {
            CheckPeers(node, lead, input);
        }
    }

    /// <summary>Whether the Raft node's output for one input contains nothing that an invariant checks.</summary>
    private static bool HasNoEffects(Effects effects) =>
        effects.Write == WriteId.None && effects.Send.Count == 0 && effects.SendAfterSync.Count == 0
        && effects.Apply.Count == 0 && effects.Reads.Count == 0 && effects.Events.Count == 0;

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        var record = RecordOf(node);
        for (var i = 0; i < entries.Length; i++)
        {
            if (entries[i].Index > _committed.Last || entries[i].Term != _committed.TermAt(entries[i].Index))
            {
                Report("R4", $"Node {node} applied {entries[i].Id}, which is not committed.");
                return;
            }

            if (entries[i].Index != record.Applied.Next)
            {
                Report("R4", $"Node {node} applied index {entries[i].Index} after {record.Applied}.");
                return;
            }

            record.Applied = entries[i].Index;
            if (_state.Applied(node, entries[i], results[i]) is { } problem)
            {
                Report(problem.Rule, problem.Text);
                return;
            }
        }

        Check("R11", _state.Hashed(node, record.Applied, stateHash));
        CompareRestored(node, record);
    }

    public override void Restored(int node, SnapshotDescriptor snapshot, ulong stateHash)
    {
        var record = RecordOf(node);
        record.Applied = snapshot.LastIncluded.Index;
        record.IsRestored = true;
        Check("R12", _state.Hashed(node, record.Applied, stateHash));
        CompareRestored(node, record);
    }

    public override void FrameSent(int from, int to, Message message, ReadOnlyMemory<byte> frame)
    {
        Check("R7", _votes.Sent(from, message));
        Check("R13", _frames.Sent(from, message, frame.Span));
        Check("Q1", _limits.CheckSent(from, message));
    }

    public override void Stopped(int node, bool losesPower) => RecordOf(node).IsRunning = false;

    public override void FaultInjected(Fault fault)
    {
        if (fault.Kind is >= FaultKind.BitRot and <= FaultKind.RottenCopies && !LossPlan.IsLoss(fault.Kind))
        {
            foreach (var node in fault.Nodes)
            {
                RecordOf(node).Damage(fault);
            }
        }
    }

    public override void Lost(int node, Fault fault) => RecordOf(node).Damage(fault);

    public override void PhaseBegan(SimPhase phase)
    {
        // In the liveness phase, a majority of the nodes is healthy again and has a fixed time to elect a leader.
        // Require the leadership to be stable once about half of that time has passed.
        var settles = 5L * settings.ElectionTicks * settings.TickMicroseconds + 5_000_000;
        _quiet.Begin(phase is SimPhase.Liveness ? Now + settles : long.MaxValue);
        if (phase is not SimPhase.Ended)
        {
            return;
        }

        for (var node = 1; node <= _nodes.Count; node++)
        {
            if (!_members.Membership.Contains(new NodeId((ulong)node)))
            {
                continue; // The run does not wait for non-members to catch up.
            }

            if (RecordOf(node) is { IsRunning: true, Machine: { } machine })
            {
                Check("R10", _state.CheckKept(node, machine.Revision));
            }
        }
    }

    public override void OperationEnded(Operation operation) => Check("R10", _state.Acknowledged(operation));

    /// <summary>
    /// Checks the log that a starting node recovered from its disk, and rebuilds the copy of that log.
    /// </summary>
    internal void Started(int node, in ReplicaView view, RecoveredState recovered)
    {
        var record = RecordOf(node);
        record.Begin(view, recovered);
        if (!_entries.TryFind(recovered.LogStart, out var chain))
        {
            Report("R2", $"Node {node} starts with a log after {recovered.LogStart}, an entry that never existed.");
            return;
        }

        var (synced, syncedChain) = record.SurelySynced(withoutNewest: record.IsDamagedOnce);
        var wasReplaced = IsReplacedBy(record.Durable, recovered.LogStart, chain);
        record.Log.Reset(recovered.LogStart, chain);
        for (var i = 0; i < recovered.Entries.Count; i++)
        {
            var entry = recovered.Entries[i];
            chain = LogImage.Link(chain, entry);
            Check("R2", _entries.Add(node, entry.Id, chain));
            record.Log.Append(entry.Id, chain);
            if (entry.Kind is EntryKind.Membership && entry.Index > recovered.Applied
                && MembershipCodec.TryDecode(entry.Payload, out var membership, out _))
            {
                record.AddMembership(entry.Index, membership);
            }
        }

        record.Durable.CopyFrom(record.Log);
        if (MustHaveKept(record, recovered) && !wasReplaced && !record.Log.Has(synced, syncedChain))
        {
            Report("R6", $"Node {node} had synced its log up to index {synced} and starts with one that ends at "
                + $"{record.Log.Last}, or with another entry there.");
        }

        if (view.Last != record.Log.Last && _entries.TryFind(view.LogStart, out chain))
        {
            // The node crashed after saving a received snapshot but before resetting its log, so Raft discarded the
            // recovered log. Reset the checker's copy of the log too.
            record.Log.Reset(view.LogStart, chain);
        }

        Check("R4", _committed.Compare(node, record.Log, recovered.Applied));
        CompareRestored(node, record);
    }

    /// <summary>
    /// Whether a restarted node is required to still have the entries that it had synced. This is true if its disk was
    /// not damaged. It is also true if the disk was damaged in only one place and the node may still vote, because a
    /// node that has lost entries must detect the loss, and then stop voting or refuse to start. Only the loss of the
    /// newest write cannot be detected.
    /// </summary>
    private static bool MustHaveKept(NodeRecord record, RecoveredState recovered) =>
        !record.IsDamaged || (record.IsDamagedOnce && recovered.MayVote);

    /// <summary>
    /// Whether a received snapshot's last entry is committed, and the node's durable log has a different entry at that
    /// index. The log's entries from that index on can never be committed, so recovery may discard them to finish an
    /// interrupted snapshot installation (Raft paper §7).
    /// </summary>
    private bool IsReplacedBy(LogImage durable, EntryId start, ulong chain) =>
        start.Index > durable.Start.Index && start.Index <= durable.Last.Index
        && durable.ChainAt(start.Index) != chain
        && start.Index <= _committed.Last && _committed.ChainAt(start.Index) == chain;

    /// <summary>Checks the Raft invariants after one step of a replica.</summary>
    internal void Stepped(int node, in ReplicaView view, Input input, Effects effects)
    {
        var record = RecordOf(node);
        var before = record.View;
        var inForce = record.Membership;
        FollowLog(node, record, view, input, effects);
        Check("R5", MonotonicityInvariant.Check(node, before, view));
        Check("R9", LogKeepsCommitted.CheckEnds(node, record.Log, view));
        if (input is SnapshotTaken { Snapshot: var taken })
        {
            Check("R9", LogKeepsCommitted.CheckSnapshot(node, record.Log, view.Commit, taken.LastIncluded));
        }
        else if (input is SnapshotInstalled { Snapshot: var installed })
        {
            Check("R9", LogKeepsCommitted.CheckSnapshot(node, record.Log, view.Commit, installed.LastIncluded));
        }

        CheckVotes(node, before, input, effects);
        Check("R3", VotesForNewerLogs.CheckCommit(node, before, view, record.Log));
        if (input is ReadBarrier barrier)
        {
            _reads.Asked(node, barrier.RequestId, _committed.Last);
        }

        record.View = view;
        if (view.Role is Role.Leader && record.LedTerm != view.Term)
        {
            OnElected(node, record, view);
        }

        if (view.Commit > before.Commit)
        {
            // Choose the membership whose quorum decided this commit. If the input requested a membership change, the
            // leader appended it before counting acknowledgements, so the new membership applies. A leader appends an
            // automatic change only after counting them, so in that case the previous membership applies.
            var isAsked = input is ChangeMembers or Receive { Message: ChangeRequest };
            OnCommitted(node, record, view, isAsked ? record.Membership : inForce);
        }

        for (var i = 0; i < effects.Apply.Count; i++)
        {
            var entry = effects.Apply[i];
            if (entry.Index > _committed.Last || entry.Term != _committed.TermAt(entry.Index))
            {
                Report("R4", $"Node {node} schedules uncommitted entry {entry.Id} to be applied.");
            }
        }

        for (var i = 0; i < effects.Reads.Count; i++)
        {
            Check("K1", _reads.Answered(node, effects.Reads[i]));
        }

        if (view.Role is Role.Leader)
        {
            Check("K1", record.Reads.Check(
                node, record.StartCount, view.Term, record.Membership, record.MembershipBefore?.Membership, input,
                effects));
        }
    }

    private void CheckVotes(int node, in ReplicaView before, Input input, Effects effects)
    {
        if (input is not Receive { Message: RequestVote { IsPreVote: false } request })
        {
            return;
        }

        for (var i = 0; i < effects.SendAfterSync.Count; i++)
        {
            if (effects.SendAfterSync[i] is VoteReply { Granted: true, IsPreVote: false })
            {
                Check("R3", VotesForNewerLogs.CheckVote(node, request, before.Last));
            }
        }
    }

    private void FollowLog(int node, NodeRecord record, in ReplicaView view, Input input, Effects effects)
    {
        var log = record.Log;
        if (effects.LogStart is { } start)
        {
            // Skip the check if the log already starts at this entry. That happens after a crash between saving a
            // snapshot and resetting the log: the checker records the reset when the node restarts, and the Raft node
            // then requests the same reset again.
            Check("R9", log.Start == start ? null : LogKeepsCommitted.CheckReset(node, log, record.View.Commit, start));
            if (!_entries.TryFind(start, out var startChain))
            {
                Report("R2", $"Node {node} resets its log to start after {start}, an entry that never existed.");
            }

            log.Reset(start, startChain);
            record.QueueWrite(effects.Write, true, start, startChain);
            if (input is SnapshotInstalled)
            {
                // Treat the reset as durable at once: the snapshot is already on disk, and recovery prefers it to an
                // older log.
                record.Durable.Reset(start, startChain);
            }
        }

        if (input is SnapshotInstalled { Snapshot: var snapshot } && log.Last.Index <= snapshot.LastIncluded.Index)
        {
            record.ResetMemberships(snapshot.LastIncluded.Index, snapshot.Membership);
        }

        if (effects.Append.Count == 0)
        {
            return;
        }

        var first = effects.Append[0];
        var problem = LogKeepsCommitted.CheckAppend(node, log, record.View.Commit, first.Id);
        Check("R9", problem);
        Check("R5", MonotonicityInvariant.CheckAppend(node, record.View, view, first.Id));
        if (!log.Reaches(first.Index))
        {
            return; // The append does not connect to the log, which the R9 check above has already reported.
        }

        record.TruncateMemberships(first.Index);
        var chain = log.ChainAt(first.Index.Previous);
        for (var i = 0; i < effects.Append.Count; i++)
        {
            var entry = effects.Append[i];
            chain = LogImage.Link(chain, entry);
            Check("R2", _entries.Add(node, entry.Id, chain));
            log.Append(entry.Id, chain);
            record.QueueWrite(effects.Write, false, entry.Id, chain);
            if (entry.Kind is EntryKind.Membership)
            {
                OnMembership(node, record, view, entry);
            }
        }
    }

    private void OnMembership(int node, NodeRecord record, in ReplicaView view, in LogEntry entry)
    {
        if (!MembershipCodec.TryDecode(entry.Payload, out var membership, out var error))
        {
            Report("R13", $"Node {node} has an unreadable membership at index {entry.Index}: {error}");
            return;
        }

        if (view.Role is Role.Leader && entry.Term == view.Term)
        {
            var commitTerm = record.Log.Reaches(view.Commit) ? record.Log.TermAt(view.Commit) : Term.Zero;
            Check("R8", MembershipSteps.Check(
                node, view.Term, entry.Index, (record.MembershipIndex, record.Membership), membership, view.Commit,
                commitTerm));
        }

        record.AddMembership(entry.Index, membership);
    }

    private void OnElected(int node, NodeRecord record, in ReplicaView view)
    {
        record.LedTerm = view.Term;
        record.Matches.Clear();
        Check("R1", _leaders.Led(node, record.StartCount, view.Term));
        Check("R1", _votes.CheckElection(node, view.Term, record.Membership));
        Check("R3", _committed.CheckLeader(node, view.Term, record.Log));
        Check("V2", _quiet.Elected(node, view.Term.Value, Now, settings.PriorityOf(node)));
    }

    private void OnCommitted(int node, NodeRecord record, in ReplicaView view, Membership inForce)
    {
        var log = record.Log;
        Check("R4", _committed.Compare(node, log, view.Commit));
        if (view.Commit <= _committed.Last)
        {
            return;
        }

        if (log.Start.Index > _committed.Last || log.Last.Index < view.Commit)
        {
            Report("R9", $"Node {node} committed up to {view.Commit}; its log has ({log.Start}, {log.Last}].");
            return;
        }

        for (var index = _committed.Last.Next; index <= view.Commit; index = index.Next)
        {
            _committed.Add(log.TermAt(index), log.ChainAt(index), view.Term);
        }

        var commit = view.Commit;
        var chain = log.ChainAt(commit);
        Check("R6", SyncedOnQuorum.Check(
            node, commit, inForce, voter => RecordOf((int)voter.Value).HasSynced(commit, chain)));

        // Any current leader of a later term must also have the newly committed entries.
        for (var other = 1; other <= _nodes.Count; other++)
        {
            var leader = RecordOf(other);
            if (leader is { IsRunning: true, View.Role: Role.Leader } && leader.View.Term > view.Term)
            {
                Check("R3", _committed.CheckLeader(other, leader.View.Term, leader.Log));
            }
        }
    }

    private void CheckPeers(int node, LeaderState lead, Input input)
    {
        var record = RecordOf(node);
        var matches = record.Matches;
        foreach (var peer in lead.Peers)
        {
            matches.TryGetValue(peer.Node.Value, out var before);
            // A peer's match index may go back to 0 if its data directory was replaced, even if the peer may vote.
            var mayForget = !peer.Peer.MayVote || (input is Standing standing && standing.Peer == peer.Node);
            Check("R5", MonotonicityInvariant.CheckMatch(
                node, peer.Node.Value, before, peer.Match, peer.Next, mayForget));
            Check("R6", MonotonicityInvariant.CheckClaimTerm(
                node, peer.Node.Value, before, peer.Match, record.View.Term, input));
            matches[peer.Node.Value] = peer.Match;
            CheckClaim(node, record, peer);
        }

        Check("Q1", _limits.CheckLeader(node, lead));
    }

    /// <summary>
    /// Checks invariant R6: a peer has synced to disk the entries that it acknowledged in the leader's term.
    /// </summary>
    private void CheckClaim(int node, NodeRecord leader, PeerProgress peer)
    {
        var other = RecordOf((int)peer.Node.Value);
        if (peer.Match <= leader.Log.Start.Index || other.View.Term != leader.View.Term || other.IsDamaged
            || !peer.Peer.MayVote || !leader.Log.Reaches(peer.Match))
        {
            return;
        }

        if (!other.Durable.Has(peer.Match, leader.Log.ChainAt(peer.Match)))
        {
            Report("R6", $"Node {node} leads term {leader.View.Term} and counts index {peer.Match} on node "
                + $"{peer.Node}, which has synced its log up to {other.Durable.Last}.");
        }
    }

    /// <summary>
    /// Compares a node's restored state machine with the checker's own replay of the committed log, once both have
    /// applied up to the same index.
    /// </summary>
    private void CompareRestored(int node, NodeRecord record)
    {
        if (record is { IsRestored: true, Machine: { } machine } && machine.Applied == record.Applied
            && _state.IsAt(record.Applied))
        {
            record.IsRestored = false;
            Check("R12", _state.CompareContent(node, machine));
        }
    }

    private NodeRecord RecordOf(int node)
    {
        while (_nodes.Count < node)
        {
            _nodes.Add(new NodeRecord());
        }

        return _nodes[node - 1];
    }

    private void Check(string rule, string? problem)
    {
        if (problem is not null)
        {
            Report(rule, problem);
        }
    }
}
