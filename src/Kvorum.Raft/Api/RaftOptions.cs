namespace Kvorum.Raft;

/// <summary>
/// The settings of one replica, which cannot change while it runs. A limit of 0 never means "unlimited".
/// </summary>
public sealed record RaftOptions
{
    /// <summary>This node.</summary>
    public required NodeId Node { get; init; }

    /// <summary>This replica's group.</summary>
    public required GroupId Group { get; init; }

    /// <summary>The seed of all randomness in the replica. It must differ between nodes and between starts.</summary>
    public required ulong Seed { get; init; }

    /// <summary>
    /// The random id of this node's data directory. It is recorded in the membership when this node is promoted to
    /// voter. It is 0 in tests that run the Raft core on its own.
    /// </summary>
    public ulong Incarnation { get; init; }

    /// <summary>Whether this replica joined an existing cluster. If so, it becomes a voter only by promotion.</summary>
    public bool IsJoining { get; init; }

    /// <summary>The reply address to put in vote requests; null to use the peer URL in the membership.</summary>
    public string? PeerUrl { get; init; }

    /// <summary>The interval between a leader's heartbeats, in ticks. Default 10 (100 ms).</summary>
    public int HeartbeatTicks { get; init; } = 10;

    /// <summary>
    /// The election timeout, in ticks; default 100 (1 s). A follower campaigns after a random time of one to two
    /// timeouts without a message from the leader. A leader steps down after one timeout without responses from a
    /// majority.
    /// </summary>
    public int ElectionTicks { get; init; } = 100;

    /// <summary>
    /// Extra ticks that are added to <see cref="ElectionTicks"/> when a peer sends nothing but is still connected. This
    /// prevents elections on an overloaded test machine, but delays the replacement of a frozen leader by the same
    /// time. Default 0.
    /// </summary>
    public int ConnectedGraceTicks { get; init; }

    /// <summary>
    /// Whether this replica lets other voters campaign first. If so, it waits one extra election timeout, and does not
    /// start an election early when its connection to the leader breaks.
    /// </summary>
    public bool CampaignsLate { get; init; }

    /// <summary>
    /// The longest delay of a fast election: after the connection to the leader breaks, a pre-vote starts within 1 to
    /// this many ticks. Default 5 (10 to 50 ms).
    /// </summary>
    public int HurriedElectionTicksMax { get; init; } = 5;

    /// <summary>The most entries in one <see cref="AppendEntries"/>. Default 1,024.</summary>
    public int AppendEntriesMax { get; init; } = 1024;

    /// <summary>
    /// The most payload bytes in one <see cref="AppendEntries"/>, unless a single entry is larger. Default 64 KiB.
    /// </summary>
    public int AppendBytesMax { get; init; } = 64 * 1024;

    /// <summary>The most unacknowledged <see cref="AppendEntries"/> messages per peer. Default 256.</summary>
    public int InflightMessagesMax { get; init; } = 256;

    /// <summary>The most unacknowledged payload bytes per peer. Default 16 MiB.</summary>
    public int InflightBytesMax { get; init; } = 16 * 1024 * 1024;

    /// <summary>
    /// The maximum total payload size of a leader's outstanding entries. An entry is outstanding until the leader has
    /// both applied it and written it to its own disk. The leader rejects proposals beyond this limit. Default 64 MiB.
    /// </summary>
    public long UncommittedBytesMax { get; init; } = 64L * 1024 * 1024;

    /// <summary>The most commands in one <see cref="Propose"/> input. Default 4,096.</summary>
    public int ProposalsMax { get; init; } = 4096;

    /// <summary>Applied entries kept in memory for peers that lag a little, in bytes. Default 8 MiB.</summary>
    public long CacheBytesMax { get; init; } = 8L * 1024 * 1024;

    /// <summary>Payload of one snapshot chunk, in bytes. Default 64 KiB.</summary>
    public int SnapshotChunkBytesMax { get; init; } = 64 * 1024;

    /// <summary>
    /// The most snapshot chunks in flight to one peer, and the most that a receiver queues for storing. Default 32, or
    /// 2 MiB, which allows 50 MiB/s at a round-trip time of 40 ms.
    /// </summary>
    public int SnapshotChunksInflightMax { get; init; } = 32;

    /// <summary>The most read barriers a leader holds unconfirmed. Default 4,096; more are refused.</summary>
    public int ReadsMax { get; init; } = 4096;

    /// <summary>
    /// The number of entries that log truncation keeps before a snapshot, so that a slightly lagging follower needs no
    /// snapshot. Default 10,000.
    /// </summary>
    public ulong TrailingEntries { get; init; } = 10_000;

    /// <summary>The approximate size limit of the <see cref="TrailingEntries"/>, in bytes. Default 256 MiB.</summary>
    public long TrailingBytesMax { get; init; } = 256L * 1024 * 1024;

    /// <summary>
    /// The base-2 logarithm of the number of entries in a block of the in-memory log. The default, 9, gives blocks of
    /// 20 KB, which stay off the large object heap. Tests use tiny blocks.
    /// </summary>
    internal int LogBlockBits { get; init; } = 9;
}

/// <summary>The state that a replica recovers from disk at startup.</summary>
/// <param name="HardState">Term and vote; zero and null on a new directory.</param>
/// <param name="LogStart">
/// The entry just before the first one in the log; (0, 0) if the log was never truncated.
/// </param>
/// <param name="Snapshot">
/// The newest durable snapshot, or null. If the log ends before the snapshot or conflicts with it, the replica discards
/// the log.
/// </param>
/// <param name="Applied">
/// The last index that the state machine has applied. For an in-memory engine, it is the snapshot's index.
/// </param>
/// <param name="Membership">
/// The membership at <paramref name="Applied"/>. In a new data directory, it is the initial cluster.
/// </param>
/// <param name="Entries">All entries after <paramref name="LogStart"/> that the log holds, oldest first.</param>
/// <param name="MayVote">
/// False if this data directory replaced an older one, so that the node may have forgotten a vote (see
/// <see cref="Standing"/>).
/// </param>
/// <param name="NonVoters">The nodes that may not vote because their data directory was replaced.</param>
public sealed record RecoveredState(
    HardState HardState,
    EntryId LogStart,
    SnapshotDescriptor? Snapshot,
    LogIndex Applied,
    Membership Membership,
    IReadOnlyList<LogEntry> Entries,
    bool MayVote,
    IReadOnlyList<NodeId> NonVoters)
{
    /// <summary>
    /// Whether each peer may vote, based on the incarnation (id of its data directory) that the host last recorded for
    /// it.
    /// </summary>
    public IReadOnlyList<Standing> Standings { get; init; } = [];

    /// <summary>
    /// An index that is known to be committed when the node starts. The node begins applying the entries up to this
    /// index as soon as it handles its first input.
    /// </summary>
    public LogIndex Committed { get; init; }

    /// <inheritdoc cref="IStoredEntries.Scan"/>
    public IEnumerable<LogEntry> Scan(int first) =>
        Entries is IStoredEntries stored ? stored.Scan(first) : Entries.Skip(first);
}
