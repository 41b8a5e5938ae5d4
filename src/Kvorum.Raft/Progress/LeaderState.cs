namespace Kvorum.Raft;

/// <summary>The leader's volatile state, created when it is elected and discarded when it steps down.</summary>
internal sealed class LeaderState(PeerProgress[] peers, LogIndex termStart)
{
    /// <summary>The replication progress of each peer, sorted by id like the replica's peers.</summary>
    public PeerProgress[] Peers { get; set; } = peers;

    /// <summary>
    /// The index of the no-op entry that the leader appended when it was elected. All entries from this index on belong
    /// to the leader's current term.
    /// </summary>
    public LogIndex TermStart { get; } = termStart;

    /// <summary>Payload bytes of entries that are not yet both applied and durable here.</summary>
    public long UnsettledBytes { get; set; }

    /// <summary>
    /// The log index up to which entries are both applied and durable on this node. <see cref="UnsettledBytes"/> counts
    /// only the entries after this index.
    /// </summary>
    public LogIndex Settled { get; set; }

    public int TicksSinceHeartbeat { get; set; }

    /// <summary>
    /// Whether the commit index must be recomputed, for example after an acknowledgement or a local sync.
    /// </summary>
    public bool MayCommit { get; set; }

    /// <summary>The target of the leadership transfer in progress; null if there is none.</summary>
    public NodeId? Transferee { get; set; }

    /// <summary>
    /// Whether the leadership transfer was requested without a target. If so, the leader may choose another target when
    /// the current one does not respond.
    /// </summary>
    public bool IsTransferToAnybody { get; set; }

    public ulong TransferBegunAt { get; set; }

    public bool IsTimeoutNowSent { get; set; }

    /// <summary>
    /// Whether the leader has been removed from the cluster and has started a leadership transfer. If the transfer
    /// fails, the leader steps down anyway.
    /// </summary>
    public bool IsResigning { get; set; }

    /// <summary>
    /// The reads that are waiting for the next read round to start. A read round is one exchange of heartbeats that
    /// confirms leadership for a batch of reads.
    /// </summary>
    public List<WaitingRead> Gathering { get; set; } = [];

    /// <summary>
    /// The heartbeat rounds in flight that confirm leadership for reads, oldest first. There are at most
    /// <see cref="RaftNode.ReadRoundsMax"/>.
    /// </summary>
    public Queue<ReadRound> Rounds { get; } = new();

    /// <summary>
    /// The tick at which the leader last started a round of heartbeats to confirm its leadership for reads.
    /// </summary>
    public ulong RoundStartedAt { get; set; }

    /// <summary>
    /// The number of ticks that the last completed round of heartbeats took to confirm leadership for reads.
    /// </summary>
    public ulong RoundTicks { get; set; }

    /// <summary>Reads in <see cref="Gathering"/> and <see cref="Rounds"/> together.</summary>
    public int ReadsWaiting { get; set; }

    public SeenForwards Forwards { get; } = new();

    public PeerProgress? Find(NodeId node)
    {
        foreach (var peer in Peers)
        {
            if (peer.Node == node)
            {
                return peer;
            }
        }

        return null;
    }
}

/// <summary>A read that waits for leadership to be confirmed.</summary>
/// <param name="Follower">The follower that requested the read; null for this node's own clients.</param>
internal readonly record struct WaitingRead(NodeId? Follower, ulong RequestId);

/// <summary>A round of heartbeats that confirms leadership once for a whole batch of reads (thesis §6.4).</summary>
/// <param name="Index">
/// The read index, which is the commit index at the start of the round. All reads in the batch arrived before the round
/// started.
/// </param>
internal readonly record struct ReadRound(ulong Number, LogIndex Index, List<WaitingRead> Reads, ulong StartedAt);
