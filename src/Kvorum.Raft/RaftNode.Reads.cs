namespace Kvorum.Raft;

/// <summary>
/// Linearizable reads that append nothing to the log (read index, thesis §6.4). The leader records its commit index and
/// confirms its leadership with a round of heartbeats. The host serves the reads once it has applied that index. A
/// follower requests the index from the leader.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// The maximum number of read rounds (heartbeat rounds that confirm leadership) in flight. A read cannot join a
    /// round that has already started, so with a limit of 1 it would first have to wait for that round to end. A much
    /// higher limit would only spread the same reads over more messages.
    /// </summary>
    internal const int ReadRoundsMax = 4;

    /// <summary>This follower's read index requests that await the leader's reply, oldest first.</summary>
    private readonly List<(ulong RequestId, ulong AskedAt)> _followerReads = [];

    /// <summary>The tick at which a read index request was last sent.</summary>
    private ulong _readRequestedAt;

    /// <summary>
    /// The number of the newest read round. It need not be durable, because a restarted node is never leader of the
    /// same term again.
    /// </summary>
    private ulong _lastReadRound;

    private void OnReadBarrier(ReadBarrier barrier)
    {
        if (_lead is { } lead)
        {
            Gather(lead, new WaitingRead(null, barrier.RequestId));
        }
        else if (ConnectedLeader is { } leader && _followerReads.Count < _options.ReadsMax)
        {
            _followerReads.Add((barrier.RequestId, _now));
            RequestReadIndex(leader);
        }
        else
        {
            _effects.AddRead(new ReadOutcome(barrier.RequestId, false, LogIndex.Zero));
        }
    }

    private void RequestReadIndex(NodeId leader)
    {
        _readRequestedAt = _now;
        _effects.AddSend(new ReadIndexRequest(
            _options.Group, _options.Node, leader, _term, _followerReads[^1].RequestId));
    }

    private void OnReadIndexRequest(ReadIndexRequest request)
    {
        var read = new WaitingRead(request.From, request.RequestId);
        if (_lead is { } lead)
        {
            Gather(lead, read);
        }
        else
        {
            CompleteRead(read, accepted: false, LogIndex.Zero);
        }
    }

    private void Gather(LeaderState lead, WaitingRead read)
    {
        if (lead.ReadsWaiting >= _options.ReadsMax)
        {
            CompleteRead(read, accepted: false, LogIndex.Zero);
            return;
        }

        lead.Gathering.Add(read);
        lead.ReadsWaiting++;
    }

    /// <summary>Starts one heartbeat round that confirms leadership for all reads since the previous round.</summary>
    private void StartReadRounds(LeaderState lead)
    {
        // Until an entry of its own term is committed a leader does not know what is committed (thesis §6.4, step 1).
        if (lead.Gathering.Count == 0 || lead.Rounds.Count >= ReadRoundsMax
            || _commit < lead.TermStart)
        {
            return;
        }

        // Space the rounds evenly over the round-trip time. If all allowed rounds started at once, the next read would
        // have to wait a full round trip before its round could start.
        if (lead.Rounds.Count > 0 && _now - lead.RoundStartedAt < lead.RoundTicks / ReadRoundsMax)
        {
            return;
        }

        _lastReadRound++;
        lead.RoundStartedAt = _now;
        lead.Rounds.Enqueue(new ReadRound(_lastReadRound, _commit, lead.Gathering, _now));
        lead.Gathering = [];
        foreach (var peer in lead.Peers)
        {
            if (peer.Peer.Counts)
            {
                SendHeartbeat(peer);
            }
        }

        CompleteReadRounds(lead); // A single voter is its own quorum.
    }

    private void CompleteReadRounds(LeaderState lead)
    {
        var confirmed = ConfirmedRound(lead);
        while (lead.Rounds.Count > 0 && lead.Rounds.Peek().Number <= confirmed)
        {
            var round = lead.Rounds.Dequeue();
            lead.RoundTicks = _now - round.StartedAt;
            lead.ReadsWaiting -= round.Reads.Count;
            foreach (var read in round.Reads)
            {
                CompleteRead(read, accepted: true, round.Index);
                if (read.Follower is { } node && lead.Find(node) is { } peer)
                {
                    peer.CommitWanted = LogIndex.Max(peer.CommitWanted, round.Index);
                }
            }
        }
    }

    private ulong ConfirmedRound(LeaderState lead) =>
        ReachedByVoters(lead, _lastReadRound, static peer => peer.ReadRound);

    private void CompleteRead(WaitingRead read, bool accepted, LogIndex index)
    {
        if (read.Follower is { } follower)
        {
            _effects.AddSend(new ReadIndexReply(
                _options.Group, _options.Node, follower, _term, read.RequestId, accepted, index));
        }
        else
        {
            _effects.AddRead(new ReadOutcome(read.RequestId, accepted, index));
        }
    }

    /// <summary>Rejects all unconfirmed reads when the leader steps down.</summary>
    private void RefuseReads(LeaderState lead)
    {
        while (lead.Rounds.TryDequeue(out var round))
        {
            foreach (var read in round.Reads)
            {
                CompleteRead(read, accepted: false, LogIndex.Zero);
            }
        }

        foreach (var read in lead.Gathering)
        {
            CompleteRead(read, accepted: false, LogIndex.Zero);
        }
    }

    /// <summary>
    /// Completes the read that the leader replied to. If the leader accepted it, all earlier pending reads are
    /// completed too, because the same read index is valid for them.
    /// </summary>
    private void OnReadIndexReply(ReadIndexReply reply)
    {
        for (var i = 0; i < _followerReads.Count; i++)
        {
            if (_followerReads[i].RequestId == reply.RequestId)
            {
                var first = reply.Accepted ? 0 : i;
                for (var done = first; done <= i; done++)
                {
                    _effects.AddRead(new ReadOutcome(_followerReads[done].RequestId, reply.Accepted, reply.Index));
                }

                _followerReads.RemoveRange(first, i - first + 1);
                return;
            }
        }
    }

    /// <summary>Rejects the pending reads when the leader is lost or changes, so that the host retries them.</summary>
    private void RefuseFollowerReads()
    {
        foreach (var (requestId, _) in _followerReads)
        {
            _effects.AddRead(new ReadOutcome(requestId, false, LogIndex.Zero));
        }

        _followerReads.Clear();
    }

    /// <summary>
    /// Fails the read index requests that have waited for two election timeouts, and resends the newest request in case
    /// a message was lost. The resent request keeps its id, so that a slow reply to the original still counts. A reply
    /// needs two round trips, each of which may take up to an election timeout.
    /// </summary>
    private void RetryFollowerReads()
    {
        var resendTicks = 2UL * (ulong)_options.HeartbeatTicks;
        var timeoutTicks = 2UL * (ulong)_options.ElectionTicks;
        var old = 0;
        while (old < _followerReads.Count && _now - _followerReads[old].AskedAt >= timeoutTicks)
        {
            _effects.AddRead(new ReadOutcome(_followerReads[old].RequestId, false, LogIndex.Zero));
            old++;
        }

        _followerReads.RemoveRange(0, old);
        if (_followerReads.Count > 0 && _now - _readRequestedAt >= resendTicks && ConnectedLeader is { } leader)
        {
            RequestReadIndex(leader);
        }
    }
}
