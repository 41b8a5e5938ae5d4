namespace Kvorum.Raft;

/// <summary>The leader's volatile state, created when it is elected and discarded when it steps down.</summary>
internal sealed class LeaderState(PeerProgress[] peers, LogIndex termStart)
{
    /// <summary>The replication progress of each peer, sorted by id like the replica's peers.</summary>
    public PeerProgress[] Peers { get; set; } = peers;

    /// <summary>
    /// The index of the no-op that opened the term: everything from here on is of the leader's own term.
    /// </summary>
    public LogIndex TermStart { get; } = termStart;

    /// <summary>Payload bytes of entries that are not yet both applied and durable here.</summary>
    public long UnsettledBytes { get; set; }

    /// <summary>The last index that is not counted in <see cref="UnsettledBytes"/>.</summary>
    public LogIndex Settled { get; set; }

    public int TicksSinceHeartbeat { get; set; }

    /// <summary>
    /// Whether the commit index must be recomputed, for example after an acknowledgement or a local sync.
    /// </summary>
    public bool MayCommit { get; set; }

    /// <summary>The target of the leadership transfer in progress; null if there is none.</summary>
    public NodeId? Transferee { get; set; }

    /// <summary>
    /// Whether the transfer was requested without a target, so that an unresponsive transferee may be replaced.
    /// </summary>
    public bool IsTransferToAnybody { get; set; }

    public ulong TransferBegunAt { get; set; }

    public bool IsTimeoutNowSent { get; set; }

    /// <summary>
    /// Whether the leader was removed and has started a transfer. If the transfer fails, it steps down anyway.
    /// </summary>
    public bool IsResigning { get; set; }

    /// <summary>The reads that arrived since the last read round started, and wait for the next one.</summary>
    public List<WaitingRead> Gathering { get; set; } = [];

    /// <summary>
    /// The heartbeat rounds in flight that confirm leadership for reads, oldest first. There are at most
    /// <see cref="RaftNode.ReadRoundsMax"/>.
    /// </summary>
    public Queue<ReadRound> Rounds { get; } = new();

    /// <summary>The tick at which the newest read round started.</summary>
    public ulong RoundStartedAt { get; set; }

    /// <summary>How long the last completed read round took.</summary>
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

/// <summary>One confirmation of leadership for many reads (thesis §6.4).</summary>
/// <param name="Index">
/// The read index: the commit index when the round started, which was after all of its reads arrived.
/// </param>
internal readonly record struct ReadRound(ulong Number, LogIndex Index, List<WaitingRead> Reads, ulong StartedAt);
