using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>How fresh a read must be.</summary>
public enum Consistency
{
    /// <summary>Sees every write acknowledged before the read began, on any node (thesis §6.4).</summary>
    Linearizable = 0,

    /// <summary>Reads this node's applied state, which may be stale. Needs no quorum.</summary>
    Local = 1,
}

/// <summary>A node's in-process API, for embedding applications and the network front ends. Thread-safe.</summary>
public interface IKvorum
{
    /// <summary>A consistent snapshot of this node's status, at most one tick old.</summary>
    NodeStatus Status { get; }

    /// <summary>
    /// The revision that this node has applied. The revision in <see cref="Status"/> may lag behind this value by one
    /// Raft tick.
    /// </summary>
    long Revision { get; }

    /// <summary>
    /// The users, roles and tokens that this node has applied. If you read this property after running a query, the
    /// auth state is at least as recent as the data that the query returned.
    /// </summary>
    AuthState Auth => AuthState.Empty;

    /// <summary>
    /// Whether <see cref="Auth"/> is recent enough to be trusted. It is false in two cases: after a start, while the
    /// log holds unapplied entries that restrict access; and while a new or lagging node catches up with the first
    /// leader that contacts it. In both cases it can become true only once there is a leader. Read this property before
    /// reading <see cref="Auth"/>.
    /// </summary>
    bool IsAuthKnown => true;

    /// <summary>
    /// Whether the log is empty and no leader has contacted this node. Either the cluster is new, or this node has lost
    /// its data. A caller that also needs <see cref="IsAuthKnown"/> must read this property first.
    /// </summary>
    bool IsBlank => false;

    /// <summary>
    /// Whether the node has restarted and its state may still be older than a state that it served before the restart.
    /// While this is true, local reads wait, and <c>CaptureAsync</c> waits or fails. The node can catch up without a
    /// leader if it was shut down cleanly or had lost its quorum. Views, hashes and watchers do not wait for it to
    /// catch up, so perform a read before using them.
    /// </summary>
    bool IsOutdated => false;

    /// <summary>
    /// The auth state that results from <see cref="Auth"/> and the changes that were in the log but not yet applied at
    /// startup, whether committed or not. Null if it cannot be determined. Use it to authorize status requests, but
    /// never to authorize reads of keys.
    /// </summary>
    AuthState? LoggedAuth => Auth;

    /// <summary>The migration into this store, finished or not, as far as this node has applied it.</summary>
    Migration? Migration => null;

    /// <summary>The quotas and their use, as far as this node has applied the log.</summary>
    QuotaState Quotas => QuotaState.Empty;

    /// <summary>
    /// The users that own leases or client sessions, with their usage, as far as this node has applied the log. The
    /// list may include users that no longer own any.
    /// </summary>
    IReadOnlyList<Holder> Holders => [];

    /// <summary>
    /// Lists up to <paramref name="limit"/> ids of the leases that a user owns, including those of a deleted user with
    /// the same name. The read is linearizable.
    /// </summary>
    Task<IReadOnlyList<long>> LeasesOfAsync(string user, int limit, TimeSpan timeout, CancellationToken cancel) =>
        Task.FromResult<IReadOnlyList<long>>([]);

    /// <summary>
    /// Whether a user may read all keys that are attached to any lease, according to this node's applied state.
    /// </summary>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel) => Task.FromResult(user.IsRoot);

    /// <summary>Proposes a command, on any node, and waits until it is committed and applied on this node.</summary>
    /// <remarks>
    /// On a lagging node, a <see cref="LeaseRenew"/> may complete before it is applied there: either with the leader's
    /// result, or as soon as it is committed and certain to succeed. The result's revision may then be out of date.
    /// </remarks>
    /// <param name="timeout">
    /// How long to wait. After a timeout the outcome is unknown, unless nothing had been proposed yet.
    /// </param>
    /// <param name="cancel">Stops waiting; it does not withdraw the command.</param>
    /// <exception cref="ArgumentException">
    /// A key is empty, or a key, a value or the whole command exceeds <see cref="KvLimits"/>.
    /// </exception>
    /// <exception cref="NoLeaderException">No leader within the timeout; nothing was proposed.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="DiskFullException">
    /// This node is the leader and its disk is full; nothing was proposed.
    /// </exception>
    /// <exception cref="NodeImpairedException">This node cannot keep up; nothing was proposed.</exception>
    /// <exception cref="ProposalDroppedException">
    /// A change of leader dropped the command, which had no effect.
    /// </exception>
    /// <exception cref="OutcomeUnknownException">Timed out, or the leader was lost, after proposing.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping; nothing was proposed.</exception>
    /// <exception cref="ClusterVersionException">The command needs a higher cluster version.</exception>
    Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancel);

    /// <summary>Runs a query on this node's state.</summary>
    /// <exception cref="ReadTimeoutException">Linearizable only: no quorum confirmed it in time.</exception>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<RangeResult> ReadAsync(RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Runs a read-only transaction (<see cref="Txn.IsReadOnly"/>) on this node's state, without writing to the log.
    /// The result is the same as if it had been proposed.
    /// </summary>
    /// <exception cref="ArgumentException">
    /// The transaction contains a write, or is invalid as for <see cref="ProposeAsync"/>.
    /// </exception>
    /// <exception cref="ReadTimeoutException">Linearizable only: no quorum confirmed it in time.</exception>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<CommandResult> ReadAsync(Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancel);

    /// <summary>Computes a checksum of this node's applied state. Reads every row, on the caller's thread.</summary>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<HashResult> HashAsync(HashQuery query, CancellationToken cancel);

    /// <summary>
    /// Captures this node's applied state for a backup. Dispose the capture promptly, because the engine cannot free
    /// memory while it exists.
    /// </summary>
    /// <remarks>
    /// An embedded node first asks a quorum, so that the capture holds every write acknowledged before the call. A bare
    /// <see cref="KvorumNode"/> does not; make a linearizable read first.
    /// </remarks>
    /// <exception cref="ReadTimeoutException">No quorum confirmed the state in time.</exception>
    /// <exception cref="NoLeaderException">
    /// The log is being repaired, <see cref="IsAuthKnown"/> is false, or <see cref="IsOutdated"/> is true.
    /// </exception>
    /// <exception cref="MigratingException">A migration is not finished.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<NodeCapture> CaptureAsync(CancellationToken cancel);

    /// <summary>
    /// Starts a watch on this node's applied changes; the caller disposes the watcher. Events are always committed, but
    /// a node that is cut off from the cluster delivers them late.
    /// </summary>
    /// <param name="onReady">
    /// Called when events may be available, and not again until <c>Watcher.Take</c> has been called. An embedded or
    /// test node calls it on the thread pool, never concurrently, and logs its exceptions. A call may still be under
    /// way when the watcher is disposed. A <see cref="KvorumNode"/> itself calls it under a lock, so there it must not
    /// block or call the node.
    /// </param>
    Watcher Watch(WatchOptions options, Action<Watcher> onReady);

    /// <summary>
    /// Reads a key on this node as it was just before a revision; null if it did not exist or is compacted.
    /// </summary>
    KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision);

    /// <summary>
    /// Opens a fixed view of this node's applied state, for reading a large range in parts. Dispose it promptly,
    /// because the engine keeps deleted data while it exists. A node that stops waits up to one second for its RocksDB
    /// views. A view that is open for longer keeps RocksDB's files open.
    /// </summary>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    IEngineView OpenView();

    /// <summary>
    /// A lease's remaining time in whole seconds, by this node's clock and without consulting a quorum; 0 if it has
    /// expired or is unknown to this node.
    /// </summary>
    long LeaseSecondsLeft(long id);

    /// <summary>Reads a lease with a linearizable read, on any node.</summary>
    /// <returns>Null if the lease does not exist.</returns>
    /// <exception cref="ReadTimeoutException">No quorum confirmed it in time.</exception>
    /// <exception cref="OverloadedException">The node's request queue is full; nothing was changed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<LeaseStatus?> FindLeaseAsync(long id, bool withKeys, TimeSpan timeout, CancellationToken cancel);

    /// <summary>Lists all lease ids in ascending order. Linearizable, like <see cref="FindLeaseAsync"/>.</summary>
    Task<IReadOnlyList<long>> LeasesAsync(TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Lists the active alarms by node id. Linearizable, like <see cref="FindLeaseAsync"/>. The command
    /// <see cref="SetAlarm"/> raises and clears them.
    /// </summary>
    Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Changes the membership, through any node, and completes when the change is committed. For Add and Replace, that
    /// is when the new node is a learner; its promotion follows automatically.
    /// </summary>
    /// <param name="isDryRun">Only reports the result or the reason for a refusal; nothing is proposed.</param>
    /// <exception cref="MemberChangeRefusedException">The change is not allowed now; nothing was proposed.</exception>
    /// <exception cref="NoLeaderException">No leader within the timeout; nothing was proposed.</exception>
    /// <exception cref="OutcomeUnknownException">Timed out, or the leader was lost, after proposing.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping; nothing was proposed.</exception>
    Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Transfers leadership (thesis §3.10), through any node. Completes when this node knows the new leader.
    /// </summary>
    /// <param name="to">A voter's id, or null to let the leader choose an up-to-date voter.</param>
    /// <exception cref="MemberChangeRefusedException">
    /// The target is not a voter, does not respond, or is already the leader.
    /// </exception>
    /// <exception cref="NoLeaderException">No leader is known; nothing happened.</exception>
    /// <exception cref="OutcomeUnknownException">
    /// No other node became leader in time; the old leader may remain.
    /// </exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task TransferLeadershipAsync(ulong? to, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Raises the cluster version to the highest that this build supports. Older builds cannot run in the cluster
    /// afterwards. Works on any node, and is safe to repeat.
    /// </summary>
    /// <exception cref="ClusterVersionException">A member runs an older build or is not connected.</exception>
    /// <exception cref="ReadTimeoutException">There is no quorum; nothing was changed.</exception>
    /// <exception cref="OutcomeUnknownException">
    /// Finalization has begun but timed out. It completes in the background once every member has confirmed.
    /// </exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancel) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(FinalizeUpgradeAsync)}.");
}

/// <summary>A node's applied state at one moment.</summary>
/// <param name="Term">The term of the last entry applied.</param>
public sealed record NodeCapture(ulong Term, KvCapture State) : IDisposable
{
    public void Dispose() => State.Dispose();
}

/// <summary>The current state of a lease.</summary>
/// <param name="TtlSeconds">The granted time to live.</param>
/// <param name="SecondsLeft">The time until it expires, by this node's clock; never negative.</param>
/// <param name="Keys">The attached keys in key order; empty unless requested.</param>
public sealed record LeaseStatus(long Id, long TtlSeconds, long SecondsLeft, IReadOnlyList<byte[]> Keys);

/// <summary>A node's current role.</summary>
public enum NodeRole
{
    Follower = 0,
    PreCandidate = 1,
    Candidate = 2,
    Leader = 3,
    Stopped = 4,
}

/// <summary>A consistent snapshot of a node's status.</summary>
public sealed record NodeStatus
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

    /// <summary>Whether this node has known a leader at any time since it started.</summary>
    internal bool HasHadLeader { get; init; }

    /// <summary>Whether this node has led, or has applied a leader's read index, since it started.</summary>
    internal bool IsWarm { get; init; }

    /// <summary>
    /// Whether a leader has sent this node more than heartbeats since it started, so that it can tell how far it lags.
    /// </summary>
    internal bool KnowsLeaderCommit { get; init; }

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
public readonly record struct MemberStatus(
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
