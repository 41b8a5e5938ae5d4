using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>Counts how often a run reaches each interesting state, to reveal gaps in coverage.</summary>
internal sealed class CoverageCounters(SimSettings settings) : WorldObserver
{
    private readonly SimCounters _counts = new();
    private readonly Role[] _roles = new Role[SimSettings.NodeSlotsMax + 1];
    private readonly LogIndex[] _membershipAt = new LogIndex[SimSettings.NodeSlotsMax + 1];
    private readonly bool[] _hasRun = new bool[SimSettings.NodeSlotsMax + 1];

    public IReadOnlyDictionary<string, long> ToDictionary() => _counts.ToDictionary();

    /// <summary>
    /// Increments the named counter if the condition holds. This is for states that the caller must detect, because a
    /// single Raft step does not show them.
    /// </summary>
    public void ReachIf(bool isReached, string name) => CountIf(isReached, name);

    public override void WriteWaits(Node.LoadResource resource) =>
        CountIf(true, resource is Node.LoadResource.Log ? "write.waited" : "write.waited.for.room");

    public override void RenewalAnswered(LogIndex index, long ttlSeconds) => CountIf(true, "lease.renewed.early");

    public override void WriteRefused(CommandStatus status)
    {
        CountIf(status is CommandStatus.QuotaExceeded, "write.refused.by.quota");
        CountIf(status is CommandStatus.PermissionDenied, "write.refused.by.permission");
        CountIf(status is CommandStatus.SpaceExceeded, "write.refused.for.space");
    }

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        _membershipAt[node] = LogIndex.Zero;
        if (!_hasRun[node])
        {
            _hasRun[node] = true;
            return;
        }

        _counts.Add(recovered.Entries.Count == 0 ? "restart.empty.log" : "restart.with.log");
        CountIf(recovered.Snapshot is not null, "restart.with.snapshot");
        CountIf(recovered.LogStart != EntryId.Start, "restart.with.cut.log");
        CountIf(!recovered.MayVote, "restart.without.vote");
        CountIf(recovered.HardState.VotedFor is not null, "restart.with.vote");
    }

    public override void Mended(int node, bool mayVote) =>
        _counts.Add(mayVote ? "log.mended" : "log.mending.given.up");

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        CountInput(raft, input);
        if (input is Tick && effects.Events.Count == 0)
        {
            return;
        }

        CountIf(input is Fetched && effects.Apply.Count > 0, "apply.from.disk");
        CountEffects(effects);
        for (var i = 0; i < effects.Events.Count; i++)
        {
            CountEvent(effects.Events[i]);
            CountMembership(node, raft, input, effects.Events[i]);
        }

        if (_roles[node] != raft.Role)
        {
            CountIf(_roles[node] is Role.Leader, "leader.stepped.down");
            CountIf(_roles[node] is Role.Candidate && raft.Role is Role.Follower, "candidate.gave.up");
            _roles[node] = raft.Role;
            CountIf(_roles.Count(role => role is Role.Leader) > 1, "leaders.two.at.once");
        }
    }

    public override void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        CountIf(entries.Length > 1, "apply.batch");
        for (var i = 0; i < results.Length; i++)
        {
            ref readonly var result = ref results[i];
            CountIf(result.Count > 0 && IsExpiry(entries[i]), "session.expired");
            CountIf(result.Status is CommandStatus.UnknownSession, "session.unknown");
            CountIf(result.Detail is TxnResult { Succeeded: false }, "compare.failed");
            CountIf(result.Detail is TxnResult { Succeeded: true, Results.Count: > 1 }, "transaction.of.several");
        }
    }

    private static bool IsExpiry(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command)
        && command is ExpireSessions;

    public override void Restored(int node, SnapshotDescriptor snapshot, ulong stateHash) =>
        _counts.Add("snapshot.restored");

    public override void Stopped(int node, bool losesPower)
    {
        CountIf(_roles[node] is Role.Leader, "leader.died");
        CountIf(_roles[node] is Role.Candidate, "candidate.died");
        CountIf(losesPower, "node.lost.power");
        _roles[node] = Role.Follower;
    }

    public override void OperationEnded(Operation operation)
    {
        CountIf(operation.Outcome is OperationOutcome.Unknown, "client.left.in.doubt");
        CountIf(operation.Outcome is OperationOutcome.NoEffect, "client.refused");
        CountIf(operation is { IsLocal: true, Outcome: OperationOutcome.Done }, "read.local");
        CountIf(operation.Returned - operation.Invoked > settings.RequestTimeout / 2, "client.waited.long");
    }

    private void CountInput(RaftNode raft, Input input)
    {
        switch (input)
        {
            case Receive { Message: var message }:
                CountMessage(raft, message);
                break;
            case SnapshotTaken:
                _counts.Add("snapshot.taken");
                break;
            case SnapshotInstalled:
                _counts.Add("snapshot.installed");
                break;
            case Fetched { Entries.Length: 0 }:
                _counts.Add("fetch.found.nothing");
                break;
            case Fetched:
                _counts.Add("fetch.from.disk");
                break;
            case ChunkRead { Data.Length: 0 }:
                _counts.Add("snapshot.gone.while.sent");
                break;
            case ChunkWritten { NextOffset: 0 }:
                _counts.Add("snapshot.chunk.from.start");
                break;
            case ConnectionLost lost:
                CountIf(raft.Leader == lost.Peer, "connection.to.leader.lost");
                CountIf(raft.Role is Role.Leader, "connection.of.leader.lost");
                break;
            case Standing { MayVote: false }:
                _counts.Add("standing.lost");
                break;
            case TransferLeadership:
                CountIf(raft.Role is Role.Leader, "transfer.asked");
                break;
            case ReadBarrier:
                CountIf(raft.Role is Role.Leader, "read.at.leader");
                break;
            default:
                break;
        }
    }

    private void CountMessage(RaftNode raft, Message message)
    {
        CountIf(message.Term < raft.Term, "message.of.older.term");
        switch (message)
        {
            case AppendReply { Accepted: false }:
                _counts.Add("append.refused");
                break;
            case AppendReply { Accepted: true }:
                CountIf(raft.Role is not Role.Leader, "append.reply.late");
                break;
            case AppendEntries append:
                CountIf(append.Entries.Length > 1, "append.batch");
                CountIf(append.Entries.Length > 0 && append.Previous.Index < raft.CommitIndex, "append.of.committed");
                break;
            case InstallSnapshot install:
                CountIf(install.Offset > 0, "snapshot.in.chunks");
                break;
            case RequestVote { IsTransfer: true }:
                _counts.Add("vote.for.transfer");
                break;
            case RequestVote { LostLeader: not null }:
                _counts.Add("prevote.hurried");
                break;
            case VoteReply { Granted: false, IsPreVote: true }:
                _counts.Add("prevote.refused");
                break;
            case VoteReply { Granted: false }:
                _counts.Add("vote.refused");
                break;
            default:
                break;
        }
    }

    private void CountEffects(Effects effects)
    {
        CountIf(effects.LogStart is not null, "log.reset");
        CountIf(effects.Apply.Count > 1, "commit.of.several");
        switch (effects.Proposed?.Result)
        {
            case ProposeResult.Forwarded:
                _counts.Add("propose.forwarded");
                break;
            case ProposeResult.Refused:
                _counts.Add("propose.refused");
                break;
            default:
                break;
        }

        for (var i = 0; i < effects.Forwarded.Count; i++)
        {
            CountIf(!effects.Forwarded[i].Accepted, "forward.refused");
        }

        for (var i = 0; i < effects.Admin.Count; i++)
        {
            CountIf(effects.Admin[i].Result is AdminResult.Busy, "members.change.while.busy");
            CountIf(effects.Admin[i].Result is AdminResult.Refused, "members.change.refused");
        }

        for (var i = 0; i < effects.Reads.Count; i++)
        {
            CountIf(!effects.Reads[i].Accepted, "read.refused");
        }
    }

    private void CountEvent(RaftEvent raftEvent)
    {
        switch (raftEvent)
        {
            case RoleChanged { Role: Role.Leader }:
                _counts.Add("leader.elected");
                break;
            case CampaignStarted { IsPreVote: true }:
                _counts.Add("prevote.started");
                break;
            case CampaignStarted:
                _counts.Add("campaign.started");
                break;
            case QuorumLost:
                _counts.Add("leader.lost.quorum");
                break;
            case TailReplaced:
                _counts.Add("follower.truncates.conflict");
                break;
            case RemovedFromCluster:
                _counts.Add("members.removed.node.was.told");
                break;
            case TailLost:
                _counts.Add("tail.lost");
                break;
            case PeerTailLost:
                _counts.Add("peer.tail.lost");
                break;
            case SnapshotTransfer { IsDone: true }:
                _counts.Add("snapshot.transferred");
                break;
            default:
                break;
        }
    }

    private void CountMembership(int node, RaftNode raft, Input input, RaftEvent raftEvent)
    {
        switch (raftEvent)
        {
            case MembershipChanged changed:
                CountIf(changed.Index < _membershipAt[node], "members.change.rolled.back");
                CountIf(input is SnapshotInstalled, "members.change.by.snapshot");
                var hasVote = changed.Membership.IsVoter(raft.Node);
                CountIf(raft.Role is Role.Leader && !hasVote, "members.leader.without.a.vote");
                _membershipAt[node] = changed.Index;
                break;
            case MembershipCommitted { Membership: var membership }:
                CountIf(membership.IsJoint, "members.joint");
                CountIf(membership.IsJoint && membership.LearnersNext.Length > 0, "members.voter.demoted");
                var isOneLeft = membership is { IsJoint: false, Voters.Length: 1, Removed.Length: > 0 };
                CountIf(isOneLeft, "members.one.voter.left");
                CountIf(membership.Learners.Length > 0, "members.learners");
                CountIf(
                    membership.OutgoingVoters.Length > 0 && membership.OutgoingVoters.Length < membership.Voters.Length,
                    "members.learner.promoted");
                CountIf(
                    membership.OutgoingVoters.Length == membership.Voters.Length, "members.voter.replaced");
                break;
            default:
                break;
        }
    }

    private void CountIf(bool isReached, string name)
    {
        if (isReached)
        {
            _counts.Add(name);
        }
    }
}
