using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>A node's current role.</summary>
internal enum NodeRole
{
    Follower = 0,
    PreCandidate = 1,
    Candidate = 2,
    Leader = 3,
    Stopped = 4,
}

/// <summary>A consistent snapshot of a node's status.</summary>
internal sealed record NodeStatus
{
    public required ulong ClusterId { get; init; }

    public required ulong Node { get; init; }

    public required string Name { get; init; }

    public required ulong Incarnation { get; init; }

    /// <summary>
    /// The incarnations (ids of the data directories) of this node and of the members that it has connected with,
    /// sorted by node id; null until the replica runs.
    /// </summary>
    public IReadOnlyList<(ulong Node, ulong Incarnation)>? Incarnations { get; init; }

    public required NodeRole Role { get; init; }

    public required ulong Term { get; init; }

    /// <summary>The leader's id; null while no leader is known.</summary>
    public required ulong? Leader { get; init; }

    /// <summary>The node's own phase as of this status: one of the first four.</summary>
    internal StartPhase Phase { get; init; }

    public required ulong CommitIndex { get; init; }

    public required ulong AppliedIndex { get; init; }

    public required ulong LastLogIndex { get; init; }

    public required ulong LastLogTerm { get; init; }

    /// <summary>The index just before the first entry in the log.</summary>
    public required ulong LogStartIndex { get; init; }

    public required long Revision { get; init; }

    public required long CompactedRevision { get; init; }

    public required long KeyCount { get; init; }

    /// <summary>Bytes held by the storage engine: <see cref="DataBytes"/> and <see cref="UnusedBytes"/>.</summary>
    public required long EngineBytes { get; init; }

    /// <summary>The part of <see cref="EngineBytes"/> that holds no data. The engine reclaims it by itself.</summary>
    public long UnusedBytes { get; init; }

    /// <summary>Bytes that count toward the quota: keys, values, their history and leases.</summary>
    public long DataBytes => EngineBytes - UnusedBytes;

    /// <summary>The part of <see cref="DataBytes"/> that compaction can free.</summary>
    public long HistoryBytes { get; init; }

    /// <summary>The part of <see cref="DataBytes"/> that is not history, and that only deletion can free.</summary>
    public long LiveBytes => DataBytes - HistoryBytes;

    /// <summary>The oldest revision that can be read.</summary>
    public long OldestRevision => Math.Max(1, CompactedRevision);

    /// <summary>
    /// The approximate age of <see cref="OldestRevision"/>; null if that revision was written before this node started.
    /// </summary>
    public TimeSpan? OldestRevisionAge { get; init; }

    /// <summary>Whether this node drops the oldest history when its space runs out.</summary>
    public bool TrimsHistory { get; init; }

    /// <summary>Whether <see cref="NodeOptions.HistoryBytesMax"/> is set, and applies now.</summary>
    internal bool LimitsHistory { get; init; }

    /// <summary>
    /// The storage quota in bytes, above which this node raises an alarm; <see cref="long.MaxValue"/> for no limit.
    /// </summary>
    public long EngineBytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// The bytes of memory that would be available for client connections and requests if this node discarded all old
    /// revisions that the retention settings do not require it to keep.
    /// </summary>
    public long SpareMemoryBytes { get; init; }

    /// <summary>
    /// The part of <see cref="SpareMemoryBytes"/> that is free at present, rather than occupied by old revisions.
    /// </summary>
    internal long FreeMemoryBytes { get; init; }

    /// <summary>The active alarms of all nodes.</summary>
    public IReadOnlyList<Alarm> Alarms { get; init; } = [];

    /// <summary>Bytes of log segments on disk.</summary>
    public required long WalBytes { get; init; }

    /// <summary>The node refuses log entries for lack of disk space. Clears by itself when space is freed.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>
    /// Why this node cannot keep up with the cluster, or <c>None</c>. It is updated even while the disk hangs.
    /// </summary>
    public Impairment Impairment { get; init; }

    /// <summary>
    /// How long this node has been unable to keep up with the cluster, whatever the <c>Impairment</c>; zero if it is
    /// keeping up.
    /// </summary>
    public TimeSpan ImpairmentAge { get; init; }

    /// <summary>
    /// Whether this node turns clients away because it cannot keep up and other members can serve them better. The node
    /// then refuses writes and linearizable reads with <see cref="NodeImpairedException"/>, and its server cancels
    /// watches. Never true in a single-node cluster.
    /// </summary>
    public bool IsRefusing { get; init; }

    /// <summary>How long the log sync in progress has taken; zero when there is none.</summary>
    public TimeSpan SyncAge { get; init; }

    /// <summary>
    /// How long the oldest committed but unapplied entry in this node's log has been waiting to be applied.
    /// </summary>
    public TimeSpan ApplyAge { get; init; }

    /// <summary>
    /// The time since the leader reported a commit index that this node has still not applied. It measures how far this
    /// node lags behind.
    /// </summary>
    public TimeSpan BehindAge { get; init; }

    public required int SessionCount { get; init; }

    /// <summary>
    /// A hash of all state changes up to <see cref="StateHashIndex"/>. It is equal on all nodes at that index.
    /// </summary>
    public required ulong StateHash { get; init; }

    public required ulong StateHashIndex { get; init; }

    /// <summary>
    /// On a leader, whether a majority responded within an election timeout. On other nodes, whether a leader is in
    /// contact.
    /// </summary>
    public required bool HasQuorum { get; init; }

    internal bool IsMajorityConnected =>
        2 * Members.Count(member => member is { IsVoter: true, IsConnected: true })
        > Members.Count(member => member.IsVoter);

    /// <summary>
    /// False while this node does not vote because its data directory is new, was replaced or lost data.
    /// </summary>
    public required bool MayVote { get; init; }

    /// <summary>
    /// Why this node does not vote; null if it does. It may contain file names, so show it only to operators.
    /// </summary>
    public string? NoVoteReason { get; init; }

    /// <summary>
    /// The initial voters that this new node has not contacted yet. The node does not vote until it has contacted all
    /// of them.
    /// </summary>
    public IReadOnlyList<ulong> AwaitedVoters { get; init; } = [];

    /// <summary>
    /// This node was removed from the cluster. It no longer participates, and its id must not be reused.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>The voters are changing: decisions need a majority of the old and of the new ones.</summary>
    public bool IsJoint { get; init; }

    /// <summary>
    /// Whether a membership change may be in progress: the configuration is joint, or this node does not know yet that
    /// it is committed.
    /// </summary>
    internal bool IsChanging { get; init; }

    /// <summary>This node's peer URL in the newest membership that it knows to be committed.</summary>
    internal string? CommittedPeerUrl { get; init; }

    /// <summary>
    /// Describes the corruption or data loss that was found in the data directory at startup, and that made this node
    /// stop voting; null if there was none. It contains file names, so show it only to operators.
    /// </summary>
    public string? Damage { get; init; }

    /// <summary>
    /// The progress of a log repair: which entries are missing and which peer is asked for them; null if the log is
    /// intact. During the repair the node neither votes nor serves. Contains no file names.
    /// </summary>
    public string? Mending { get; init; }

    /// <summary>The error that stopped the node; null while it runs.</summary>
    public required string? StopReason { get; init; }

    public required IReadOnlyList<MemberStatus> Members { get; init; }

    /// <summary>The ids of the members that were removed most recently, at most 256.</summary>
    public IReadOnlyList<ulong> RemovedMembers { get; init; } = [];

    /// <summary>The replicated <see cref="Kv.ClusterVersion"/>, as far as this node has applied the log.</summary>
    public int ClusterVersion { get; init; } = Kv.ClusterVersion.Initial;

    /// <summary>The highest cluster version that this build supports.</summary>
    public int SupportedVersion { get; init; } = Kv.ClusterVersion.Initial;

    /// <summary>This node's <see cref="NodeOptions.LeaderPriority"/>.</summary>
    public int LeaderPriority { get; init; } = NodeOptions.LeaderPriorityDefault;

    /// <summary>
    /// The version that a build must support to open this node's data directory. It is above
    /// <see cref="ClusterVersion"/> while an upgrade is being finalized.
    /// </summary>
    public int RequiredVersion { get; init; } = Kv.ClusterVersion.Initial;

    /// <summary>Whether an older build can replace this one.</summary>
    public bool IsRollbackPossible => RequiredVersion < SupportedVersion;
}

/// <summary>A member of the cluster as this node sees it.</summary>
/// <param name="IsConnected">There is a working connection (true for the node itself).</param>
/// <param name="MayVote">False if the member's data directory was replaced or has lost data.</param>
/// <param name="Match">On the leader, the last index known to be durable on the member; otherwise 0.</param>
/// <param name="Next">On the leader, the next index to send to the member; otherwise 0.</param>
/// <param name="State">
/// On the leader, the replication mode: "probe", "replicate" or "snapshot"; otherwise empty.
/// </param>
internal readonly record struct MemberStatus(
    ulong Node, bool IsVoter, bool IsConnected, bool MayVote, ulong Match, ulong Next, string State)
{
    /// <summary>The member's name and URLs; null for an initial member that has not published them yet.</summary>
    public MemberAddress? Address { get; init; }

    /// <summary>
    /// Whether the member is an outgoing voter: it votes only until the joint configuration change in progress is
    /// committed.
    /// </summary>
    public bool IsLeaving { get; init; }

    /// <summary>A learner that will be promoted automatically once it has caught up.</summary>
    public bool IsJoining { get; init; }

    /// <summary>
    /// If this member is a learner that replaces a voter, the id of that voter, which is removed when the learner is
    /// promoted; otherwise null.
    /// </summary>
    public ulong? Replaces { get; init; }

    /// <summary>
    /// The highest cluster version that the member supported when it last connected; null if unknown.
    /// </summary>
    public int? SupportedVersion { get; init; }

    /// <summary>The member's last reported <see cref="NodeOptions.LeaderPriority"/>; null if unknown.</summary>
    public int? LeaderPriority { get; init; }

    /// <summary>On the leader, whether the member has responded within the last election timeout.</summary>
    public bool IsActive { get; init; }
}
