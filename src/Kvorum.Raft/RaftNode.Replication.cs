namespace Kvorum.Raft;

/// <summary>
/// Log replication (paper §5.3, thesis §3.5 and §3.6). At the end of each step, the leader commits the entries that a
/// majority has made durable and sends new ones, in parallel with its own disk write (§10.2.1). A follower checks each
/// message against its log, replaces a conflicting tail, and acknowledges after its sync.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// When old entries are read from disk for a peer, one read fetches enough to fill at most this many messages.
    /// </summary>
    private const int FetchedMessages = 16;

    private void AppendOwn(EntryKind kind, ReadOnlyMemory<byte> payload)
    {
        var entry = new LogEntry(new EntryId(_term, _log.Last.Index.Next), kind, payload);
        _log.Append(entry);
        _effects.AddAppend(entry);
        OnEntryAppended(entry);
    }

    /// <summary>
    /// Does the leader's work at the end of a step: commits, advances membership changes and reads, and sends entries.
    /// </summary>
    private void FlushLeader(LeaderState lead)
    {
        if (lead.MayCommit)
        {
            lead.MayCommit = false;
            CommitByCounting(lead);
        }

        AdvanceMembership(lead);
        if (_lead is null)
        {
            return; // The leader was removed and has stepped down.
        }

        CompleteReadRounds(lead);
        StartReadRounds(lead);

        // Send TimeoutNow before the new commit index. If this leader is being removed, peers ignore its messages once
        // they learn that the removal is committed.
        FinishTransfer(lead);

        // Send a peer the commit index in a separate heartbeat if its clients are waiting for that index. If the peer
        // has only watchers waiting, send the heartbeat only once the whole log is committed. In all other cases, the
        // next append or tick delivers the commit index.
        var isLast = _commit == _log.Last.Index;
        foreach (var peer in lead.Peers)
        {
            SendEntries(peer);
            if ((isLast && peer.AwaitsCommits) || peer.CommitSent < peer.CommitWanted)
            {
                SendCommitIndex(peer);
            }
        }
    }

    private void TickPeers(LeaderState lead)
    {
        lead.TicksSinceHeartbeat++;
        var isBeat = lead.TicksSinceHeartbeat >= _options.HeartbeatTicks;
        if (isBeat)
        {
            lead.TicksSinceHeartbeat = 0;
        }

        foreach (var peer in lead.Peers)
        {
            if (isBeat)
            {
                SendHeartbeat(peer);
                CountRound(peer);
                NotifySilentPeer(peer);
            }
            else
            {
                SendCommitIndex(peer); // Send any commit index that no append has carried yet.
            }

            RepeatSnapshotProbe(peer);
        }

        if (isBeat)
        {
            NotifyDepartingPeers();
        }
    }

    private void SendHeartbeat(PeerProgress peer)
    {
        // Cap the commit index at the match index: the rest of the follower's log may come from another leader.
        var commit = LogIndex.Min(peer.Match, _commit);
        peer.CommitSent = LogIndex.Max(peer.CommitSent, commit);
        var term = commit >= _log.Start.Index ? _log.TermOf(commit) : Term.Zero;
        peer.Resend.OnHeartbeat(_lastReadRound, _now);
        peer.Inflight.OnHeartbeat(_now);
        _effects.AddSend(new Heartbeat(
            _options.Group, _options.Node, peer.Node, _term, new EntryId(term, commit), _lastReadRound));
    }

    private void SendCommitIndex(PeerProgress peer)
    {
        if (LogIndex.Min(peer.Match, _commit) > peer.CommitSent)
        {
            SendHeartbeat(peer);
        }
    }

    /// <summary>
    /// Sends the peer its next entries, as far as its in-flight window allows. Entries that are not in memory are first
    /// read from disk, and a peer that needs compacted entries is offered the snapshot.
    /// </summary>
    private void SendEntries(PeerProgress peer)
    {
        while (peer.Next <= _log.Last.Index && peer.CanSend)
        {
            if (peer.Next <= _log.Start.Index)
            {
                OfferSnapshot(peer);
                return;
            }

            if (peer.Next < _log.MemoryFirst)
            {
                Fetch(peer);
                return;
            }

            var entries = _log.Slice(peer.Next, _options.AppendEntriesMax, _options.AppendBytesMax, out var bytes);
            SendAppend(peer, entries, bytes);
        }
    }

    private void SendAppend(PeerProgress peer, ReadOnlyMemory<LogEntry> entries, int bytes)
    {
        var previous = peer.Next.Previous;
        var last = previous.Plus((ulong)entries.Length);
        _effects.AddSend(new AppendEntries(
            _options.Group, _options.Node, peer.Node, _term, new EntryId(_log.TermOf(previous), previous), _commit, entries));
        if (peer.State == ProgressState.Replicate)
        {
            peer.CommitSent = LogIndex.Max(peer.CommitSent, LogIndex.Min(_commit, last));
        }

        peer.Sent(last, bytes, _now);
    }

    private void Fetch(PeerProgress peer)
    {
        var messages = peer.State == ProgressState.Probe ? 1 : FetchedMessages;

        // Read only as many bytes as fit the peer's in-flight window, because any more would have to be read again
        // later. Read at least BytesMin, to avoid tiny reads.
        var freeBytes = Math.Max(peer.Inflight.FreeBytes, LinkWindow.BytesMin);
        var bytes = (int)Math.Min(messages * _options.AppendBytesMax, freeBytes);
        peer.IsFetching = true;
        _effects.AddFetch(new FetchEntries(peer.Node, peer.Next, bytes));
    }

    private void OnFetched(Fetched fetched)
    {
        if (_lead is not { } lead || lead.Find(fetched.Peer) is not { } peer)
        {
            return;
        }

        peer.IsFetching = false;
        if (fetched.Entries.IsEmpty)
        {
            // The disk returned no entries. If they were compacted meanwhile, send the snapshot. Otherwise pause, and
            // retry after a later heartbeat reply.
            peer.IsPaused = true;
            peer.LastProgressAt = _now;
            if (_snapshot is { } snapshot && snapshot.LastIncluded.Index >= peer.Next && peer.State != ProgressState.Snapshot)
            {
                OfferSnapshot(peer);
            }

            return;
        }

        var entries = fetched.Entries;
        while (!entries.IsEmpty && peer.CanSend && peer.Next > _log.Start.Index)
        {
            var count = CountSendable(peer, entries.Span, out var bytes);
            if (count == 0)
            {
                return;
            }

            SendAppend(peer, entries[..count], bytes);
            entries = entries[count..];
        }
    }

    /// <summary>
    /// Returns how many of the entries read from disk fit into one message, or 0 if they do not start with the entry
    /// that the peer needs next.
    /// </summary>
    /// <remarks>
    /// Each entry's index and term are checked against the current log (paper §5.3), because the disk may still hold
    /// entries that have since been overwritten.
    /// </remarks>
    private int CountSendable(PeerProgress peer, ReadOnlySpan<LogEntry> entries, out int bytes)
    {
        bytes = 0;
        var count = 0;
        var next = peer.Next;
        while (count < entries.Length && count < _options.AppendEntriesMax)
        {
            var entry = entries[count];
            var isOver = count > 0 && bytes + entry.Payload.Length > _options.AppendBytesMax;
            if (isOver || entry.Index != next || !_log.Contains(entry.Id))
            {
                break;
            }

            bytes += entry.Payload.Length;
            next = next.Next;
            count++;
        }

        return count;
    }

    /// <summary>
    /// Checks that the entries continue this log, appends them and advances the commit index (paper Fig. 2,
    /// AppendEntries). New entries are acknowledged only once they are durable.
    /// </summary>
    private void OnAppendEntries(AppendEntries append)
    {
        OnLeaderContact(append.From);
        var previous = append.Previous;
        RequireCommittedKept(previous, append.Entries.Span);

        // Committed entries are in every later leader's log (paper §5.4.3), so they need no consistency check.
        if (previous.Index > _commit && !_log.Contains(previous))
        {
            var hint = _log.LastAtMost(previous.Index, previous.Term);
            _effects.AddSend(new AppendReply(
                _options.Group, _options.Node, append.From, _term, false, previous.Index, hint));
            return;
        }

        var last = previous.Index.Plus((ulong)append.Entries.Length);
        var isNew = AcceptEntries(previous.Index, append.Entries.Span);
        AdvanceCommit(LogIndex.Min(append.Commit, last));

        var match = LogIndex.Max(last, _commit);
        if (isNew)
        {
            _effects.AddSendAfterSync(Accept(append.From, match));
        }
        else
        {
            var durable = LogIndex.Min(match, _writes.Durable);
            _effects.AddSend(Accept(append.From, durable));
        }
    }

    /// <summary>
    /// Stops this node if the leader contradicts a committed entry, which is possible only if a majority lost durable
    /// data.
    /// </summary>
    private void RequireCommittedKept(EntryId previous, ReadOnlySpan<LogEntry> entries)
    {
        if (previous.Index > _commit)
        {
            return;
        }

        var committed = (int)Math.Min(_commit.CountSince(previous.Index), (ulong)entries.Length);
        var last = committed > 0 ? entries[committed - 1].Id : previous;
        Invariant.Holds(
            last.Index < _log.Start.Index ? last.Term <= _log.Start.Term : _log.Contains(last),
            "The leader lacks writes that this node knows to be committed, so most members were rolled back to older "
            + "copies of their disks. To keep those writes, stop the others and start this node with "
            + "--force-new-cluster. To give them up, move this node's data directory away.");
    }

    private AppendReply Accept(NodeId leader, LogIndex match) =>
        new(_options.Group, _options.Node, leader, _term, true, match, AwaitsCommits ? EntryId.Start : _log.Last);

    /// <summary>
    /// Skips entries that the log already has, truncates a conflicting tail and appends the rest (paper Fig. 2, steps 3
    /// and 4). Returns whether anything was appended.
    /// </summary>
    private bool AcceptEntries(LogIndex previous, ReadOnlySpan<LogEntry> entries)
    {
        var known = 0;
        if (previous < _log.Last.Index)
        {
            known = (int)Math.Min(_commit.CountSince(previous), (ulong)entries.Length);
            while (known < entries.Length && entries[known].Index <= _log.Last.Index
                && _log.TermOf(entries[known].Index) == entries[known].Term)
            {
                known++;
            }
        }

        if (known == entries.Length)
        {
            return false; // Keep any later entries: a delayed message must not truncate the log.
        }

        if (entries[known].Index <= _log.Last.Index)
        {
            TruncateTail(entries[known].Index);
        }

        for (var i = known; i < entries.Length; i++)
        {
            _log.Append(entries[i]);
            _effects.AddAppend(entries[i]);
            OnEntryAppended(entries[i]);
        }

        return true;
    }

    private void TruncateTail(LogIndex from)
    {
        Invariant.Holds(from > _commit, "A committed entry is never overwritten (paper §5.4.3).");
        _effects.AddEvent(new TailReplaced(from, _log.Last.Index));
        _log.Truncate(from);
        _writes.Truncate(from);
        _memberships.Truncate(from);
        OnMembershipChanged();
    }

    /// <summary>
    /// Advances the peer's match index after an accepted append, or lowers its next index after a rejected one (paper
    /// Fig. 2, leaders).
    /// </summary>
    private void OnAppendReply(AppendReply reply)
    {
        if (_lead is not { } lead || lead.Find(reply.From) is not { } peer)
        {
            return;
        }

        if (!reply.Accepted)
        {
            BackUp(peer, reply);
            return;
        }

        Invariant.Holds(reply.Match <= _log.Last.Index, "A follower acknowledges only what the leader has.");
        peer.AwaitsCommits = reply.Hint == EntryId.Start;
        lead.MayCommit |= peer.Acknowledge(reply.Match, _now);
        if (peer.State == ProgressState.Probe)
        {
            peer.BecomeReplicate(); // The probe succeeded: the logs agree up to the match index.
        }
        else if (peer.State == ProgressState.Snapshot && peer.Match >= _log.Start.Index && peer.Match > LogIndex.Zero)
        {
            EndSnapshot(peer);
            peer.BecomeReplicate();
        }
    }

    /// <summary>
    /// Handles a rejected append by lowering the peer's next index, to find the last entry on which the logs match
    /// (paper §5.3).
    /// </summary>
    private void BackUp(PeerProgress peer, AppendReply reply)
    {
        if (reply.HasLostTail)
        {
            var incarnation = FindStanding(peer.Node)?.Incarnation ?? 0;
            if (incarnation == 0 || reply.Incarnation == 0 || incarnation == reply.Incarnation)
            {
                OnStanding(new Standing(peer.Node, MayVote: false, incarnation, IsVoid: true));
                _effects.AddEvent(new PeerTailLost(peer.Node, incarnation));
            }
        }

        // Choose the next index to probe. The last entry on which the logs match is before the rejected index, and no
        // later than the entry in the follower's hint.
        var agree = LogIndex.Min(_log.LastAtMost(reply.Hint.Index, reply.Hint.Term).Index.Next, reply.Match);
        if (!peer.Peer.MayVote && reply.Match <= peer.Match)
        {
            peer.Forget(); // The peer has lost entries that it acknowledged earlier.
            peer.BecomeProbe(agree);
            return;
        }

        switch (peer.State)
        {
            case ProgressState.Replicate when reply.Match > peer.Match:
                peer.BecomeProbe(peer.Match.Next); // An append was lost, so the peer rejects the ones after it.
                break;
            case ProgressState.Probe when reply.Match == peer.Next.Previous:
                var refused = peer.Next;
                peer.BecomeProbe(agree);
                if (peer.Next == refused)
                {
                    // The peer has rejected an entry that it acknowledged earlier. Pause for a heartbeat interval, to
                    // avoid resending in a busy loop.
                    peer.IsPaused = true;
                    peer.LastProgressAt = _now;
                }

                break;
        }
    }

    private void OnHeartbeat(Heartbeat heartbeat)
    {
        OnLeaderContact(heartbeat.From);
        var commit = heartbeat.Commit;
        var isOther = commit.Term != Term.Zero && commit.Index >= _log.Start.Index && !_log.Contains(commit);
        if (isOther || commit.Index > _log.Last.Index)
        {
            if (_installing is null)
            {
                OnTailLost(heartbeat);
            }
        }
        else if (commit.Term != Term.Zero)
        {
            AdvanceCommit(commit.Index);
        }

        _effects.AddSend(new HeartbeatReply(_options.Group, _options.Node, heartbeat.From, _term, heartbeat.ReadRound));
    }

    /// <summary>
    /// Handles a heartbeat that shows that this node has lost durable entries. A heartbeat's commit index never exceeds
    /// what this node has acknowledged. So if the entry at that index is missing, the log's last record was corrupted
    /// or the disk was restored from an older copy. The node may have forgotten a vote too, so it stops voting until
    /// the leader promotes it again. The node's reply makes the leader repeat the consistency check on the remaining
    /// log.
    /// </summary>
    private void OnTailLost(Heartbeat heartbeat)
    {
        if (!_hasLostTail)
        {
            // The host reacts to the TailLost event by giving the data directory a new incarnation (id), under which
            // the leader can promote this node again.
            _hasLostTail = true;
            _lostIncarnation = _incarnation;
            _ownMayVote = false;
            _incarnation = 0;
            UpdateEligibility();
            _effects.AddEvent(new TailLost(heartbeat.Commit.Index, _log.Last));
        }

        _effects.AddSend(new AppendReply(
            _options.Group, _options.Node, heartbeat.From, _term, false, heartbeat.Commit.Index, _log.Last,
            HasLostTail: true, _lostIncarnation));
    }

    private void OnHeartbeatReply(HeartbeatReply reply)
    {
        if (_lead is not { } lead || lead.Find(reply.From) is not { } peer)
        {
            return;
        }

        peer.Resend.OnHeartbeatReply(reply.ReadRound, _now);
        peer.Inflight.OnHeartbeatReply(_now);
        if (reply.ReadRound > peer.ReadRound)
        {
            Invariant.Holds(reply.ReadRound <= _lastReadRound, "Only a started read round can be confirmed.");
            peer.ReadRound = reply.ReadRound;
            CompleteReadRounds(lead);
        }

        peer.ResendIfOverdue(_now);
    }

    private void PausePeer(LeaderState lead, Peer lost)
    {
        if (lead.Find(lost.Node) is { State: not ProgressState.Snapshot } peer)
        {
            peer.ProbeAgain(_log.Start.Index);
            peer.IsPaused = true;
        }
    }

    private void ResumePeer(LeaderState lead, Peer made)
    {
        if (lead.Find(made.Node) is not { } peer)
        {
            return;
        }

        SendHeartbeat(peer); // This lets a restarted peer learn the leader immediately.
        // Resend TimeoutNow, which may have been lost. A duplicate is ignored.
        lead.IsTimeoutNowSent &= lead.Transferee != made.Node;
        if (peer.State == ProgressState.Snapshot)
        {
            ProbeSnapshotOffset(peer);
        }
        else
        {
            peer.ProbeAgain(_log.Start.Index);
        }
    }

    /// <summary>
    /// Commits the highest index that is durable on a majority, if its entry is from the current term (paper §5.3,
    /// §5.4.2).
    /// </summary>
    private void CommitByCounting(LeaderState lead)
    {
        var reached = new LogIndex(ReachedByVoters(lead, _writes.Durable.Value, static peer => peer.Match.Value));
        if (reached > _commit && reached >= lead.TermStart)
        {
            AdvanceCommit(reached);
        }
    }

    private void AdvanceCommit(LogIndex commit)
    {
        if (commit > _commit)
        {
            Invariant.Holds(commit <= _log.Last.Index, "Only entries of the log are committed.");
            _commit = commit;
            CommitMemberships();
        }
    }

    private void FinishTransfer(LeaderState lead)
    {
        if (lead is { Transferee: { } target, IsTimeoutNowSent: false }
            && lead.Find(target) is { } peer && peer.Match == _log.Last.Index)
        {
            lead.IsTimeoutNowSent = true;
            _effects.AddSend(new TimeoutNow(_options.Group, _options.Node, target, _term));
        }
    }
}
