namespace Kvorum.Raft;

/// <summary>
/// Log compaction and snapshot transfer (paper §7, thesis ch. 5). After the host takes a snapshot, this part truncates
/// the log. When replication needs a truncated entry, the leader streams the snapshot in chunks and the follower
/// installs it. The host does all file I/O.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>The maximum number of additional log entries retained for peers that are catching up.</summary>
    internal const ulong LaggardEntriesMax = 1_000_000;

    /// <summary>
    /// The maximum number of additional log bytes retained for peers that are catching up. If twice the snapshot's size
    /// is larger, that is the limit instead.
    /// </summary>
    private const long LaggardBytesMax = 1024L * 1024 * 1024;

    /// <summary>
    /// Determines how long the leader retains log entries for a peer that stops responding during a snapshot transfer.
    /// The time, in election timeouts, is the snapshot's size divided by this number.
    /// </summary>
    private const ulong BytesPerTimeoutAwaited = 4 << 20;

    private const ulong TimeoutsAwaitedMax = 600;

    private SnapshotDescriptor? _snapshot;

    /// <summary>
    /// The snapshot that this replica is receiving, and its sender. A chunk from another leader or of another snapshot
    /// starts a new transfer.
    /// </summary>
    private (NodeId Leader, SnapshotDescriptor Snapshot)? _incoming;

    /// <summary>
    /// The snapshot whose chunks the host (the code that does Raft's I/O) is writing to disk. Any chunk, even an empty
    /// one, may complete the file and make the host install the snapshot. So until the host has reported the result of
    /// every chunk, this replica applies no entries, starts no election, and accepts no other transfer.
    /// </summary>
    private SnapshotDescriptor? _installing;

    /// <summary>The number of chunk writes that the host has not completed.</summary>
    private int _chunksAtHost;

    private void OnSnapshotTaken(SnapshotTaken taken)
    {
        var last = taken.Snapshot.LastIncluded;
        if (_snapshot is { } old && last.Index < old.LastIncluded.Index)
        {
            // Ignore this snapshot, because a newer one has arrived from the leader meanwhile. A snapshot with the same
            // index as the current one must not be ignored, because its file has replaced the current one's file.
            return;
        }

        Invariant.Holds(last.Index <= _applied || last.Index <= _handedOut, "A snapshot holds only what was applied.");
        _snapshot = taken.Snapshot;
        var trailing = Math.Min(last.Index.Value, taken.DropsTrailingEntries ? 0 : _options.TrailingEntries);
        var upTo = LogIndex.Max(
            new(last.Index.Value - trailing), _log.Sizes.TruncationIndexFor(last.Index, _options.TrailingBytesMax));
        upTo = LogIndex.Min(KeepForLaggards(upTo, (long)taken.Snapshot.Length), Settled);
        if (upTo > _log.Start.Index)
        {
            _log.Compact(upTo);
        }
    }

    /// <summary>
    /// Lowers the index up to which the log is truncated, to retain the entries that lagging but responsive peers still
    /// need. Otherwise such a peer could need one snapshot after another. The retention is limited, to bound disk
    /// usage.
    /// </summary>
    private LogIndex KeepForLaggards(LogIndex upTo, long snapshotBytes)
    {
        if (_lead is not { } lead)
        {
            return upTo;
        }

        var kept = upTo;
        foreach (var peer in lead.Peers)
        {
            var needed = peer.Snapshot?.LastIncluded.Index ?? peer.Match;
            if (IsAwaited(peer) && needed >= _log.Start.Index && needed < upTo)
            {
                kept = LogIndex.Min(kept, needed);
                // Also base the retention limit on the size of the snapshot that was sent to the peer. The new local
                // snapshot may be tiny, if the storage engine keeps the state in its own files.
                snapshotBytes = Math.Max(snapshotBytes, (long)peer.SnapshotBytes);
            }
        }

        var floor = _log.Sizes.TruncationIndexFor(upTo, Math.Max(LaggardBytesMax, 2 * snapshotBytes));
        return LogIndex.Max(kept, LogIndex.Max(floor, new(upTo.Value - Math.Min(upTo.Value, LaggardEntriesMax))));
    }

    /// <summary>
    /// Whether the peer responded recently enough for the leader to retain the log for it. A peer that is receiving a
    /// larger snapshot gets more time, because that transfer is more expensive to repeat and the peer may take longer
    /// to restart.
    /// </summary>
    private bool IsAwaited(PeerProgress peer) => _now - peer.LastContactAt < (ulong)_options.ElectionTicks
        * Math.Clamp((peer.Snapshot?.Length ?? 0) / BytesPerTimeoutAwaited, 1, TimeoutsAwaitedMax);

    private void OfferSnapshot(PeerProgress peer)
    {
        Invariant.Holds(_snapshot is not null, "Truncation needs a snapshot.");
        if (!IsActive(peer))
        {
            peer.IsPaused = true; // The peer is unresponsive. Its next heartbeat reply triggers another attempt.
            return;
        }

        peer.BecomeSnapshot(_snapshot, _now);
        _effects.AddEvent(new SnapshotTransfer(peer.Node, _snapshot.LastIncluded, IsSending: true, IsDone: false));
        ProbeSnapshotOffset(peer);
    }

    /// <summary>
    /// Sends an empty chunk, which asks the peer how much of the snapshot it has stored. This is done at the start of a
    /// transfer and whenever chunks may have been lost.
    /// </summary>
    private void ProbeSnapshotOffset(PeerProgress peer)
    {
        peer.Stream.OnProbeSent();
        SendChunk(peer, peer.Stream.Stored, ReadOnlyMemory<byte>.Empty);
    }

    private void SendChunk(PeerProgress peer, ulong offset, ReadOnlyMemory<byte> data)
    {
        if (peer.Snapshot is not { } snapshot)
        {
            return;
        }

        peer.LastProgressAt = _now;
        _effects.AddSend(new InstallSnapshot(_options.Group, _options.Node, peer.Node, _term, snapshot, offset, data));
    }

    private void RepeatSnapshotProbe(PeerProgress peer)
    {
        if (peer.State == ProgressState.Snapshot && peer.StalledTicks(_now) >= peer.Resend.Ticks(heartbeatsMin: 2))
        {
            ProbeSnapshotOffset(peer);
        }
    }

    private void OnInstallSnapshotReply(InstallSnapshotReply reply)
    {
        if (_lead is not { } lead || lead.Find(reply.From) is not { } peer)
        {
            return;
        }

        if (reply.IsProgressReport)
        {
            peer.OnLinkBusy(_now);
        }
        else if (reply.Installed)
        {
            FinishSnapshot(lead, peer, reply.LastIncluded.Index);
        }
        else if (peer.Snapshot is { } snapshot && snapshot.LastIncluded == reply.LastIncluded
            && reply.NextOffset < snapshot.Length)
        {
            peer.LastProgressAt = _now;
            peer.Stream.OnStored(reply.NextOffset);
            ReadChunks(peer, snapshot);
        }
    }

    private void ReadChunks(PeerProgress peer, SnapshotDescriptor snapshot)
    {
        while (peer.Stream.Next() is { } offset)
        {
            _effects.AddChunkRead(new ReadChunk(peer.Node, snapshot, offset, _options.SnapshotChunkBytesMax));
        }
    }

    private void FinishSnapshot(LeaderState lead, PeerProgress peer, LogIndex installed)
    {
        Invariant.Holds(installed <= _log.Last.Index, "A snapshot holds only committed entries, and a leader has them all.");
        lead.MayCommit |= peer.Acknowledge(installed, _now);
        if (peer.Snapshot is not null)
        {
            EndSnapshot(peer);
            peer.BecomeProbe(peer.Match.Next);
        }
    }

    private void EndSnapshot(PeerProgress peer)
    {
        if (peer.Snapshot is { } snapshot)
        {
            _effects.AddEvent(new SnapshotTransfer(peer.Node, snapshot.LastIncluded, IsSending: true, IsDone: true));
        }
    }

    private void OnChunkRead(ChunkRead read)
    {
        if (_lead is not { } lead || lead.Find(read.Peer) is not { } peer
            || read.Snapshot != peer.Snapshot || !peer.Stream.IsDue(read.Offset))
        {
            return; // The transfer has ended or moved to another offset.
        }

        if (!read.Data.IsEmpty)
        {
            peer.Stream.OnSent(read.Data.Length);
            SendChunk(peer, read.Offset, read.Data);
            return;
        }

        if (_snapshot is { } newest && newest != peer.Snapshot)
        {
            EndSnapshot(peer);
            OfferSnapshot(peer);
        }
    }

    private void OnInstallSnapshot(InstallSnapshot install)
    {
        OnLeaderContact(install.From);
        var last = install.Snapshot.LastIncluded;
        if (_installing is not null
            && (_installing != install.Snapshot || _incoming?.Leader != install.From
                || _chunksAtHost >= _options.SnapshotChunksInflightMax))
        {
            return; // The host is busy. The leader will detect the dropped chunk and resend it.
        }

        if (last.Index <= _commit || _log.Contains(last))
        {
            if (_installing is not null)
            {
                return; // Reply only after the host has completed its pending chunk writes.
            }

            // The log already has every entry that the snapshot covers, so keep the log (paper §7, Fig. 13 rule 6) and
            // do not install the snapshot. A snapshot covers only committed entries, so advancing the commit index has
            // the same effect.
            AdvanceCommit(last.Index);
            _incoming = null;
            _effects.AddSendAfterSync(Installed(install.From, last, install.Snapshot.Length));
            return;
        }

        if (_incoming is not { } current || current.Leader != install.From || current.Snapshot != install.Snapshot)
        {
            _incoming = (install.From, install.Snapshot);
            _effects.AddEvent(new SnapshotTransfer(install.From, last, IsSending: false, IsDone: false));
        }

        _installing = install.Snapshot;
        _chunksAtHost++;
        _effects.AddChunkWrite(new WriteChunk(install.From, install.Snapshot, install.Offset, install.Data));
    }

    private InstallSnapshotReply Installed(NodeId leader, EntryId last, ulong length) =>
        new(_options.Group, _options.Node, leader, _term, last, length, true);

    private void OnChunkWritten(ChunkWritten written)
    {
        if (_installing == written.Snapshot)
        {
            _chunksAtHost--;
            if (_chunksAtHost == 0)
            {
                _installing = null; // Nothing was installed: the file is incomplete, or its checksum did not match.
            }
        }

        if (_incoming is { } current && current.Leader == written.From && current.Snapshot == written.Snapshot
            && _leader == written.From)
        {
            _effects.AddSend(new InstallSnapshotReply(
                _options.Group, _options.Node, written.From, _term, written.Snapshot.LastIncluded, written.NextOffset, false));
        }
    }

    private void OnSnapshotInstalled(SnapshotInstalled installed)
    {
        var last = installed.Snapshot.LastIncluded;
        Invariant.Holds(_lead is null, "A leader never installs a snapshot.");
        if (_installing != installed.Snapshot)
        {
            return; // This is a duplicate report, caused by a chunk that arrived after the file was complete.
        }

        Invariant.Holds(last.Index >= _handedOut, "A snapshot never rolls back the state machine.");
        _installing = null;
        _chunksAtHost = 0; // Any pending chunk writes belong to the completed file.
        _snapshot = installed.Snapshot;
        if (!_log.Contains(last))
        {
            _log.Reset(last);
            _writes.Reset(last.Index);
            _effects.LogStart = last;
            RequestWrite();
        }

        _commit = LogIndex.Max(_commit, last.Index);
        _handedOut = last.Index;
        OnApplied(last.Index);
        var membership = installed.Snapshot.Membership;
        _memberships.Install(last.Index, membership, isLogReplaced: _log.Last == last);
        _memberships.Commit(_commit);
        OnMembershipChanged();

        if (_incoming is { } current && current.Snapshot == installed.Snapshot)
        {
            _incoming = null;
            _effects.AddEvent(new SnapshotTransfer(current.Leader, last, IsSending: false, IsDone: true));
        }

        if (_leader is { } leader)
        {
            _effects.AddSendAfterSync(Installed(leader, last, installed.Snapshot.Length));
        }
    }
}
