namespace Kvorum.Raft;

/// <summary>The mode in which a leader replicates to a peer.</summary>
internal enum ProgressState : byte
{
    /// <summary>The last matching index is unknown, so the leader sends one message at a time.</summary>
    Probe = 0,

    /// <summary>The logs match, so the leader pipelines messages up to the in-flight window.</summary>
    Replicate = 1,

    /// <summary>The peer needs entries the log no longer has: a snapshot is on its way.</summary>
    Snapshot = 2,
}

/// <summary>
/// The leader's replication state for one peer: nextIndex and matchIndex (paper Fig. 2), and the flow control for
/// messages to that peer.
/// </summary>
internal sealed class PeerProgress(Peer peer, LogIndex next, ulong now, RaftOptions options)
{
    /// <summary>
    /// Until this tick, nothing is retransmitted, because a large message is delaying the peer's responses.
    /// </summary>
    private ulong _busyUntil;

    public Peer Peer { get; set; } = peer;

    public NodeId Node => Peer.Node;

    public ProgressState State { get; private set; } = ProgressState.Probe;

    public string StateName => State switch
    {
        ProgressState.Probe => "probe",
        ProgressState.Replicate => "replicate",
        _ => "snapshot",
    };

    /// <summary>
    /// The last index known to be durable on the peer and to match the leader's log (matchIndex in the paper).
    /// </summary>
    public LogIndex Match { get; private set; }

    /// <summary>The next index to send (paper: nextIndex); ahead of acknowledgements while replicating.</summary>
    public LogIndex Next { get; private set; } = next;

    public InflightWindow Inflight { get; } =
        new(options.InflightMessagesMax, options.InflightBytesMax, options.HeartbeatTicks);

    public ResendTimeout Resend { get; } = new(options);

    /// <summary>Whether sending is paused, usually because a probe has not been acknowledged yet.</summary>
    public bool IsPaused { get; set; }

    /// <summary>The payload of the last probe, in bytes.</summary>
    public int ProbeBytes { get; private set; }

    /// <summary>Whether entries for this peer are being read from disk.</summary>
    public bool IsFetching { get; set; }

    /// <summary>The tick of the peer's last message in this term.</summary>
    public ulong LastContactAt { get; set; } = now;

    /// <summary>Whether any message from the peer has arrived in this term.</summary>
    public bool HasResponded { get; set; }

    public bool CanSend => State switch
    {
        ProgressState.Probe => !IsPaused && !IsFetching,
        ProgressState.Replicate => !Inflight.IsFull && !IsFetching && !IsPaused,
        _ => false,
    };

    /// <summary>
    /// The tick at which the leader last sent a <see cref="MembershipNotice"/> to the peer because it did not respond;
    /// 0 for never.
    /// </summary>
    public ulong NoticeSentAt { get; set; }

    /// <summary>For a learner, the index that it must reach to complete its current catch-up round.</summary>
    public LogIndex RoundTarget { get; set; } = next;

    /// <summary>For a learner, the tick at which its current catch-up round started.</summary>
    public ulong RoundStartedAt { get; set; } = now;

    /// <summary>
    /// For a learner, the number of consecutive catch-up rounds that each took no longer than an election timeout.
    /// </summary>
    public int TimelyRounds { get; set; }

    /// <summary>
    /// The tick at which the retransmission timer was last restarted. It restarts when the peer makes progress, and
    /// when the leader sends a message while no other message is in flight.
    /// </summary>
    public ulong LastProgressAt { get; set; } = now;

    /// <summary>
    /// The number of the latest read round (a heartbeat that confirms leadership for a batch of reads) that the peer
    /// has acknowledged.
    /// </summary>
    public ulong ReadRound { get; set; }

    /// <summary>
    /// The highest commit index that was sent to the peer. It never exceeds the index of the last entry that was sent
    /// to the peer.
    /// </summary>
    public LogIndex CommitSent { get; set; }

    /// <summary>
    /// The log index that the peer's clients are waiting to see committed. Until the commit index reaches it, each new
    /// commit index is sent to the peer without delay.
    /// </summary>
    public LogIndex CommitWanted { get; set; }

    /// <summary>
    /// Whether the peer's last acknowledgement asked to be told of each new commit index immediately
    /// (<see cref="CommitInterest"/>).
    /// </summary>
    public bool AwaitsCommits { get; set; } = true;

    /// <summary>The snapshot being sent in state <see cref="ProgressState.Snapshot"/>.</summary>
    public SnapshotDescriptor? Snapshot { get; private set; }

    /// <summary>
    /// The size of the last snapshot that was offered to the peer. It stays set after the transfer, because it affects
    /// how much of the log the leader keeps while the peer catches up.
    /// </summary>
    public ulong SnapshotBytes { get; private set; }

    /// <summary>The progress of the transfer of <see cref="Snapshot"/>.</summary>
    public SnapshotStream Stream { get; } = new(options.SnapshotChunksInflightMax, options.SnapshotChunkBytesMax);

    /// <summary>
    /// Records that the peer's log matches up to <paramref name="match"/>, and returns whether the match index
    /// advanced.
    /// </summary>
    public bool Acknowledge(LogIndex match, ulong now)
    {
        if (match <= Match)
        {
            return false;
        }

        Match = match;
        Next = LogIndex.Max(Next, match.Next);
        Inflight.FreeTo(match);
        LastProgressAt = now;
        return true;
    }

    /// <summary>Records that the entries up to <paramref name="last"/> were sent.</summary>
    public void Sent(LogIndex last, int bytes, ulong now)
    {
        if (State == ProgressState.Probe)
        {
            IsPaused = true;
            ProbeBytes = bytes;
            LastProgressAt = now;
            return;
        }

        if (Inflight.Count == 0)
        {
            LastProgressAt = now;
        }

        Next = last.Next;
        Inflight.Add(last, bytes, now);
    }

    /// <summary>
    /// Counts the peer as active and suspends retransmission, because a large message is occupying the link.
    /// </summary>
    public void OnLinkBusy(ulong now)
    {
        LastContactAt = now;
        _busyUntil = now + (ulong)options.ElectionTicks;
    }

    /// <summary>Returns the ticks since the last progress, or 0 while a large message is occupying the link.</summary>
    public ulong StalledTicks(ulong now) => now < _busyUntil ? 0 : now - LastProgressAt;

    /// <summary>
    /// Probes a live peer again if its acknowledgement is overdue: a message was lost, or its link or disk is slow.
    /// </summary>
    public void ResendIfOverdue(ulong now)
    {
        if (IsPaused && StalledTicks(now) >= Resend.Ticks(heartbeatsMin: 1, ProbeBytes))
        {
            IsPaused = false;
        }
        else if (State == ProgressState.Replicate && Inflight.Count > 0
            && StalledTicks(now) >= Resend.Ticks(heartbeatsMin: 2, Inflight.OldestBytes))
        {
            BecomeProbe(Match.Next);
        }
    }

    public void BecomeProbe(LogIndex next)
    {
        State = ProgressState.Probe;
        Next = LogIndex.Max(next, Match.Next);
        IsPaused = false;
        Snapshot = null;
        Inflight.Clear();
    }

    /// <summary>
    /// Returns to the probe state, because the messages in flight may have been lost. Probing normally restarts at the
    /// entry after <see cref="Match"/>. However, if the peer is already being probed and the entry at <c>Match</c> has
    /// been compacted, probing continues at the current index. On a new leader <c>Match</c> is still zero, so
    /// restarting there would needlessly send a snapshot to a peer that is up to date.
    /// </summary>
    public void ProbeAgain(LogIndex logStart) =>
        BecomeProbe(State == ProgressState.Probe && Match < logStart ? Next : Match.Next);

    /// <summary>
    /// Forgets which entries the peer has acknowledged, and starts probing it again. The peer's first rejection will
    /// reveal where its log ends.
    /// </summary>
    public void Forget()
    {
        Match = LogIndex.Zero;
        CommitSent = LogIndex.Zero;
        TimelyRounds = 0;
        RoundTarget = Next;
        BecomeProbe(Next);
    }

    public void BecomeReplicate()
    {
        State = ProgressState.Replicate;
        Next = Match.Next;
        IsPaused = false;
        ProbeBytes = 0;
        Snapshot = null;
        Inflight.Clear();
    }

    public void BecomeSnapshot(SnapshotDescriptor snapshot, ulong now)
    {
        State = ProgressState.Snapshot;
        Snapshot = snapshot;
        SnapshotBytes = snapshot.Length;
        Stream.Begin(snapshot.Length);
        LastProgressAt = now;
        Inflight.Clear();
    }
}
