using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Measures this node's fitness to lead (disk, scheduling and network latency) and reports it to the other members. On
/// a leader, it also starts the transfers that <see cref="LeaderChoice"/> decides on. Times are in microseconds. Used
/// on the replica's thread.
/// </summary>
internal sealed class LeaderBalancer(
    NodeOptions options, RaftNode raft, KvMachine machine, ReplicaLog log, ReplicaPeers peers,
    ReplicaDiagnostics diagnostics, Action<Input> step)
{
    /// <summary>
    /// If the leader's backlog exceeds this many bytes, measured round-trip times reflect queueing on the leader rather
    /// than network latency.
    /// </summary>
    private const long BacklogBytesMax = 512 * 1024;

    private readonly PeerFitnessTable _table = peers.Fitness;
    private readonly StallMeter _meter = new(options.TickInterval.Ticks / TimeSpan.TicksPerMicrosecond);
    private readonly SortedDictionary<NodeId, AckTimer> _acks = [];
    private readonly LeaderChoice _choice = new(
        options.Node, options.ElectionMicroseconds, options.MovesLeaderForLatency && !options.HasStableLeadership);

    private (NodeId Node, int Rank)[] _ranks = [];
    private Term _ledTerm;
    private Term _transferTerm;
    private LogIndex _reportedCommit;
    private LogIndex _timedUpTo;
    private long _roundAt;
    private bool _hasBacklog;
    private bool _hasReportedFull;

    public void BeginTurn() => _meter.BeginTurn(_table.Now);

    public void EndTurn() => _meter.EndTurn(_table.Now);

    public void OnCampaign(CampaignStarted campaign) =>
        _transferTerm = campaign.Reason == "transfer" ? campaign.Term : _transferTerm;

    public void OnTick(long tick)
    {
        var now = _table.Now;
        var isRound = now >= _roundAt || (log.Space.IsFull && !_hasReportedFull);
        if (isRound)
        {
            _roundAt = now + (options.ElectionMicroseconds / 2);
            _hasReportedFull = log.Space.IsFull;
            _meter.EndRound(now);
            Report(now);
        }

        if (raft.Role is not Role.Leader)
        {
            return;
        }

        if (_ledTerm != raft.Term)
        {
            _ledTerm = raft.Term;
            _timedUpTo = default;
            _acks.Clear();
            _choice.Begin(now, isByTransfer: _transferTerm == raft.Term);
        }

        TimeAcks(now);
        _hasBacklog |= raft.UnsettledBytes > BacklogBytesMax;
        var isUrgent = tick % options.HeartbeatTicks == 0
            && (options.LeaderPriority == 0 || log.Space.IsFull || IsDiskSlow);
        if (isRound || isUrgent)
        {
            Decide(now);
            _hasBacklog = false;
        }
    }

    private bool IsDiskSlow => !options.HasStableLeadership && log.Syncs.IsSlowerThan(ReplicaLog.SlowLimitOf(options));

    private int Priority => _table.DeclinesLeadership ? 0 : options.LeaderPriority;

    private Fitness Own(Func<SampleWindow, long> statistic) =>
        new(Priority, log.Syncs.Microseconds, statistic(_meter.Stalls), _table.RoundTrips(statistic))
        {
            IsDiskFull = log.Space.IsFull,
            IsDiskSlow = IsDiskSlow,
            IsBehind = raft.AppliedIndex < _reportedCommit || _table.DeclinesLeadership,
        };

    private void Report(long now)
    {
        if (machine.ClusterVersion < ClusterVersion.Unattended)
        {
            return;
        }

        var own = Own(static window => window.High);
        _reportedCommit = raft.CommitIndex;
        _table.Keep(node => raft.Membership.Find(new NodeId(node)) is not null);
        foreach (var node in peers.Ledger.Reachable)
        {
            if (peers.Fence.SupportedBy(node) >= ClusterVersion.Unattended)
            {
                peers.Transport.Send(node, _table.NoticeTo(node, own).Encode());
            }
        }

        _choice.Observe(now, Candidates(now));
    }

    /// <summary>
    /// Measures how long each peer takes to acknowledge log entries. The leader measures this itself, so it also works
    /// for peers with older builds, which do not report their own latencies.
    /// </summary>
    private void TimeAcks(long now)
    {
        var last = raft.LastEntry.Index;
        if (_timedUpTo == last)
        {
            return;
        }

        _timedUpTo = last;
        foreach (var peer in raft.Peers)
        {
            AcksOf(peer.Node).Follow(now, peer.Match, last);
            _timedUpTo = peer.Match < _timedUpTo && peer.IsActive ? peer.Match : _timedUpTo;
        }
    }

    private AckTimer AcksOf(NodeId node) => _acks.TryGetValue(node, out var acks) ? acks : _acks[node] = new();

    private TransferCandidate[] Candidates(long now)
    {
        var statuses = raft.Peers;
        return [.. raft.Membership.Voters.ToArray().Where(node => node != raft.Node).Select(CandidateOf)];

        TransferCandidate CandidateOf(NodeId node)
        {
            var peer = statuses.FirstOrDefault(peer => peer.Node == node);
            var acks = AcksOf(node);
            acks.Follow(now, peer.Match, peer.IsActive ? raft.LastEntry.Index : default);
            var isCaughtUp = peer is { IsActive: true, MayVote: true, Match.Value: > 0 }
                && (peer.Match >= raft.CommitIndex || acks.Recent(now) < options.ElectionMicroseconds / 2);
            return new TransferCandidate(node.Value, _table.Of(node.Value), isCaughtUp, acks.Usual(now));
        }
    }

    private void Decide(long now)
    {
        var own = Own(static window => window.Lowest);
        var voters = Candidates(now);
        var ranks = Array.ConvertAll(voters, voter => (new NodeId(voter.Node), _choice.RankOf(voter, own, voters)));
        if (!ranks.AsSpan().SequenceEqual(_ranks))
        {
            _ranks = ranks;
            step(new RankSuccessors(ranks));
        }

        if (raft.IsTransferring || _choice.Decide(now, own, _hasBacklog || _meter.IsBusy, voters) is not { } move)
        {
            return;
        }

        step(new TransferLeadership(new NodeId(move.To)));
        if (raft.IsTransferring)
        {
            diagnostics.Metrics.CountLeaderMove(move.Reason);
            Explain(move, peers.Ledger.Names.NameOrId(move.To));
        }
    }

    private void Explain(LeaderMove move, string name)
    {
        var own = move.Own / 1000;
        var other = move.Other / 1000;
        switch (move.Reason)
        {
            case LeaderMoveReason.Priority:
                Log.HandsOverForPriority(diagnostics.Logger, name, move.Other, move.Own);
                break;
            case LeaderMoveReason.Latency: Log.HandsOverForLatency(diagnostics.Logger, name, other, own); break;
            default:
                var reason = move.Reason is LeaderMoveReason.FullDisk
                    ? $"its disk is full, so {name} takes over"
                    : $"its disk takes {own} ms to sync, and {name} acknowledges entries in {other} ms";
                Log.HandsOverForItsDisk(diagnostics.Logger, reason);
                break;
        }
    }

    /// <summary>How long a peer takes to acknowledge an entry, timed for one entry at a time.</summary>
    private sealed class AckTimer
    {
        private readonly SampleWindow _times = new(SyncLatencyTracker.SamplesMax);
        private LogIndex _index;
        private long? _since;

        public long Recent(long now) => Math.Max(_times.Last, now - _since ?? 0);

        public long Usual(long now) => Math.Max(_times.Median, Recent(now));

        public void Follow(long now, LogIndex match, LogIndex last)
        {
            Finish(now, match);
            if (_since is null && last > _index)
            {
                _index = last;
                _since = now;
                Finish(now, match);
            }
        }

        private void Finish(long now, LogIndex match)
        {
            if (_since is { } since && match >= _index)
            {
                _times.Add(now - since);
                _since = null;
            }
        }
    }
}
