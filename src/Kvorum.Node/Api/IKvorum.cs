using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>How fresh a read must be.</summary>
public enum Consistency
{
    /// <summary>Sees every write acknowledged before the read began, on any node (thesis §6.4).</summary>
    Linearizable = 0,

    /// <summary>What this node has applied; may be old, needs no quorum.</summary>
    Local = 1,
}

/// <summary>A node's in-process API: what the network front ends use and embedders inject. Thread-safe.</summary>
public interface IKvorum
{
    /// <summary>A consistent picture of this node, at most one tick old.</summary>
    NodeStatus Status { get; }

    /// <summary>The revision this node has applied, as of now: <see cref="Status"/> may be a tick behind.</summary>
    long Revision { get; }

    /// <summary>
    /// The users, roles and tokens that this node has applied. Read after a query, it is at least as new as the rows.
    /// </summary>
    AuthState Auth => AuthState.Empty;

    /// <summary>
    /// False after a start while the log holds unapplied entries that restrict access, so that <see cref="Auth"/> may
    /// allow what this node had already refused, and while a node that is new or was away catches up with its first
    /// leader. Both end only with a leader. Read it before <see cref="Auth"/>.
    /// </summary>
    bool IsAuthKnown => true;

    /// <summary>
    /// <see cref="Auth"/> with the changes that were unapplied at the start, committed or not. Null if they cannot be
    /// determined. It may decide who sees the node's status, but not who reads keys.
    /// </summary>
    AuthState? LoggedAuth => Auth;

    /// <summary>The migration into this store, finished or not, as far as this node has applied it.</summary>
    Migration? Migration => null;

    /// <summary>Whether a user may read every key of every lease that this node has applied.</summary>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<bool> AreLeasedKeysReadableAsync(AuthUser user, CancellationToken cancel) => Task.FromResult(user.IsRoot);

    /// <summary>Proposes a command, on any node, and waits until it is committed and applied on this node.</summary>
    /// <param name="timeout">
    /// How long to wait; after it the outcome is unknown unless nothing had been proposed yet.
    /// </param>
    /// <param name="cancel">Stops waiting; it does not withdraw the command.</param>
    /// <exception cref="ArgumentException">
    /// A key is empty, or a key, value or the whole command passes <see cref="KvLimits"/>.
    /// </exception>
    /// <exception cref="NoLeaderException">No leader within the timeout; nothing was proposed.</exception>
    /// <exception cref="OverloadedException">The inbox is full; nothing was proposed.</exception>
    /// <exception cref="DiskFullException">The leader, this node, has no room; nothing was proposed.</exception>
    /// <exception cref="ProposalDroppedException">A change of leader dropped it; no effect.</exception>
    /// <exception cref="OutcomeUnknownException">Timed out, or the leader was lost, after proposing.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping; nothing was proposed.</exception>
    /// <exception cref="ClusterVersionException">The command needs a higher cluster version.</exception>
    Task<CommandResult> ProposeAsync(Command command, TimeSpan timeout, CancellationToken cancel);

    /// <summary>Runs a query on this node's state.</summary>
    /// <exception cref="ReadTimeoutException">Linearizable only: no quorum confirmed it in time.</exception>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="OverloadedException">The inbox is full.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<RangeResult> ReadAsync(RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Runs a transaction that is read-only (<see cref="Txn.IsReadOnly"/>) on this node's state: without the log, with
    /// the answer it would get there.
    /// </summary>
    /// <exception cref="ArgumentException">As of <see cref="ProposeAsync"/>; or it may write.</exception>
    /// <exception cref="ReadTimeoutException">Linearizable only: no quorum confirmed it in time.</exception>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="OverloadedException">The inbox is full.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<CommandResult> ReadAsync(Txn txn, Consistency consistency, TimeSpan timeout, CancellationToken cancel);

    /// <summary>A checksum of what this node has applied. Reads every row, on the caller's thread.</summary>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<HashResult> HashAsync(HashQuery query, CancellationToken cancel);

    /// <summary>
    /// Captures what this node has applied, for a copy that leaves the cluster; needs no quorum. The caller disposes it
    /// soon: until then the engine keeps all memory that was released since.
    /// </summary>
    /// <exception cref="NoLeaderException">The log is being repaired, or not <see cref="IsAuthKnown"/>.</exception>
    /// <exception cref="MigratingException">A migration is not finished.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<NodeCapture> CaptureAsync(CancellationToken cancel);

    /// <summary>
    /// Begins to watch what this node applies; the caller disposes the watcher. Nothing is confirmed by a quorum:
    /// what is told is committed, but a node that is cut off tells it late.
    /// </summary>
    /// <param name="onReady">
    /// Called when there is something to take, once until it is taken; on another thread, must not block nor call back.
    /// </param>
    Watcher Watch(WatchOptions options, Action<Watcher> onReady);

    /// <summary>
    /// What a key was just before a revision, on this node; null when it was not, or that is compacted.
    /// </summary>
    KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision);

    /// <summary>
    /// What this node has applied, as it is now and stays: for reading much of it piece by piece. The caller disposes
    /// it soon: until then the engine keeps what was deleted since.
    /// </summary>
    /// <exception cref="ClusterCorruptException">An alarm forbids reading.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    IEngineView OpenView();

    /// <summary>
    /// What is left of a lease by this node's clock, in whole seconds, without asking anybody; 0 when it is over or
    /// not known here.
    /// </summary>
    long LeaseSecondsLeft(long id);

    /// <summary>A lease as of now; linearizable, asked on any node.</summary>
    /// <returns>Null when there is none of that id.</returns>
    /// <exception cref="ReadTimeoutException">No quorum confirmed it in time.</exception>
    /// <exception cref="OverloadedException">The inbox is full.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task<LeaseStatus?> FindLeaseAsync(long id, bool withKeys, TimeSpan timeout, CancellationToken cancel);

    /// <summary>The ids of all leases, rising; as <see cref="FindLeaseAsync"/>.</summary>
    Task<IReadOnlyList<long>> LeasesAsync(TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// The alarms that stand, by rising node; as <see cref="FindLeaseAsync"/>. Raised and lifted by the command <see
    /// cref="SetAlarm"/>.
    /// </summary>
    Task<IReadOnlyList<Alarm>> AlarmsAsync(TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Changes the membership, asked on any node; completes when the change is committed (Add and Replace: when the
    /// new node is a learner; its promotion follows by itself).
    /// </summary>
    /// <param name="isDryRun">Only tells what would result and why it would be refused; nothing is proposed.</param>
    /// <exception cref="MemberChangeRefusedException">The change is not allowed now; nothing was proposed.</exception>
    /// <exception cref="NoLeaderException">No leader within the timeout; nothing was proposed.</exception>
    /// <exception cref="OutcomeUnknownException">Timed out, or the leader was lost, after proposing.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping; nothing was proposed.</exception>
    Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Hands leadership over (thesis §3.10), asked on any node; completes when this node has heard of the new leader.
    /// </summary>
    /// <param name="to">A voter, or null for the most advanced one.</param>
    /// <exception cref="MemberChangeRefusedException">
    /// The target is no voter, does not answer, or leads already.
    /// </exception>
    /// <exception cref="NoLeaderException">No leader is known; nothing happened.</exception>
    /// <exception cref="OutcomeUnknownException">Nobody else led in time; the old leader may go on.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task TransferLeadershipAsync(ulong? to, TimeSpan timeout, CancellationToken cancel);

    /// <summary>
    /// Raises the cluster version to the highest that this build supports. Older builds cannot run in the cluster
    /// afterwards. Works on any node, and is safe to repeat.
    /// </summary>
    /// <exception cref="ClusterVersionException">A member runs an older build or is not connected.</exception>
    /// <exception cref="ReadTimeoutException">There is no quorum; nothing was changed.</exception>
    /// <exception cref="OutcomeUnknownException">It began, and completes once every member has confirmed.</exception>
    /// <exception cref="NodeStoppedException">The node is stopping.</exception>
    Task FinalizeUpgradeAsync(TimeSpan timeout, CancellationToken cancel) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(FinalizeUpgradeAsync)}.");
}

/// <summary>What a node had applied at one moment.</summary>
/// <param name="Term">The term of the last entry applied.</param>
public sealed record NodeCapture(ulong Term, KvCapture State) : IDisposable
{
    public void Dispose() => State.Dispose();
}

/// <summary>A lease as it stands.</summary>
/// <param name="TtlSeconds">As granted.</param>
/// <param name="SecondsLeft">Until it ends unless it is renewed, by this node's clock; at least 0.</param>
/// <param name="Keys">The keys on it, in their order; empty when not asked for.</param>
public sealed record LeaseStatus(long Id, long TtlSeconds, long SecondsLeft, IReadOnlyList<byte[]> Keys);

/// <summary>
/// What a node is at the moment. Numbers as in status.md's terms; log indexes and terms as plain numbers.
/// </summary>
public enum NodeRole
{
    Follower = 0,
    PreCandidate = 1,
    Candidate = 2,
    Leader = 3,
    Stopped = 4,
}

/// <summary>A consistent picture of a node.</summary>
public sealed record NodeStatus
{
    public required ulong ClusterId { get; init; }

    public required ulong Node { get; init; }

    public required string Name { get; init; }

    public required ulong Incarnation { get; init; }

    /// <summary>Of this node and the members it has met, by rising id; null until the replica runs.</summary>
    public IReadOnlyList<(ulong Node, ulong Incarnation)>? Incarnations { get; init; }

    public required NodeRole Role { get; init; }

    public required ulong Term { get; init; }

    /// <summary>Null while none is known.</summary>
    public required ulong? Leader { get; init; }

    public required ulong CommitIndex { get; init; }

    public required ulong AppliedIndex { get; init; }

    public required ulong LastLogIndex { get; init; }

    public required ulong LastLogTerm { get; init; }

    /// <summary>The entry just before the first in the log.</summary>
    public required ulong LogStartIndex { get; init; }

    public required long Revision { get; init; }

    public required long CompactedRevision { get; init; }

    public required long KeyCount { get; init; }

    /// <summary>Bytes that count toward the quota: keys, values, their history and leases.</summary>
    public required long EngineBytes { get; init; }

    /// <summary>The part of <see cref="EngineBytes"/> that compaction can free.</summary>
    public long HistoryBytes { get; init; }

    /// <summary>The rest of <see cref="EngineBytes"/>: what only deleting can free.</summary>
    public long LiveBytes => EngineBytes - HistoryBytes;

    /// <summary>Memory or disk space that the engine takes, including its waste.</summary>
    public long EngineHeldBytes { get; init; }

    /// <summary>The oldest revision that can be read.</summary>
    public long OldestRevision => Math.Max(1, CompactedRevision);

    /// <summary>The approximate age of <see cref="OldestRevision"/>; null if it predates this start.</summary>
    public TimeSpan? OldestRevisionAge { get; init; }

    /// <summary>Whether this node drops the oldest history when its space runs out.</summary>
    public bool TrimsHistory { get; init; }

    /// <summary>Above it this node raises an alarm; <see cref="long.MaxValue"/> for never.</summary>
    public long EngineBytesMax { get; init; } = long.MaxValue;

    /// <summary>The alarms that stand, of all nodes.</summary>
    public IReadOnlyList<Alarm> Alarms { get; init; } = [];

    /// <summary>Bytes of log segments on disk.</summary>
    public required long WalBytes { get; init; }

    /// <summary>The node refuses log entries for lack of disk space. Clears by itself when space is freed.</summary>
    public bool IsDiskFull { get; init; }

    /// <summary>Why this node cannot keep up, if so. Published also while its disk hangs.</summary>
    public Impairment Impairment { get; init; }

    /// <summary>How long the node has been impaired, for any reason; zero when it is not.</summary>
    public TimeSpan ImpairmentAge { get; init; }

    /// <summary>
    /// The node is impaired and another member can do better: it refuses writes and linearizable reads with
    /// <see cref="NodeImpairedException"/>, and its server ends watches. Never true in a cluster of one.
    /// </summary>
    public bool IsRefusing { get; init; }

    /// <summary>How long the log sync in progress has taken; zero when there is none.</summary>
    public TimeSpan SyncAge { get; init; }

    /// <summary>How long the oldest committed entry in this node's log has waited to be applied.</summary>
    public TimeSpan ApplyAge { get; init; }

    /// <summary>How long ago the leader reported a commit index that this node has still not applied.</summary>
    public TimeSpan BehindAge { get; init; }

    public required int SessionCount { get; init; }

    /// <summary>
    /// Hash over all effects up to <see cref="StateHashIndex"/>: equal on every node at an equal index.
    /// </summary>
    public required ulong StateHash { get; init; }

    public required ulong StateHashIndex { get; init; }

    /// <summary>Leader: a majority answered within an election timeout. Others: a leader is heard.</summary>
    public required bool HasQuorum { get; init; }

    /// <summary>
    /// False when this node's directory is new, replaced another one or lost something: it does not vote.
    /// </summary>
    public required bool MayVote { get; init; }

    /// <summary>
    /// Why this node has no vote, null while it has one: what it lost, who knows it with another directory, or whom a
    /// new directory must meet first. May name files: for the node's owner, not for anybody who asks.
    /// </summary>
    public string? NoVoteReason { get; init; }

    /// <summary>
    /// The initial voters that this node, whose directory is new, has not met yet: it votes once it has met them all.
    /// </summary>
    public IReadOnlyList<ulong> AwaitedVoters { get; init; } = [];

    /// <summary>
    /// This node was removed from the cluster: it takes no more part, and its id must not be used again.
    /// </summary>
    public bool IsRemoved { get; init; }

    /// <summary>The voters are changing: decisions need a majority of the old and of the new ones.</summary>
    public bool IsJoint { get; init; }

    /// <summary>
    /// What was found damaged or missing in the data directory at the start, so that this node gave up its vote; null
    /// when all was whole. Names files: for the node's owner, not for anybody who asks.
    /// </summary>
    public string? Damage { get; init; }

    /// <summary>
    /// What is missing in the node's damaged log and of whom it is asked; null when the log is whole. Until then the
    /// node neither votes nor serves. Names no files.
    /// </summary>
    public string? Mending { get; init; }

    /// <summary>Why the node stopped by itself; null while it runs.</summary>
    public required string? StopReason { get; init; }

    public required IReadOnlyList<MemberStatus> Members { get; init; }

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
/// <param name="MayVote">False when its directory was replaced.</param>
/// <param name="Match">Leader only: last index known to be durable there; else 0.</param>
/// <param name="Next">Leader only: next index to send; else 0.</param>
/// <param name="State">Leader only: "probe", "replicate" or "snapshot"; else empty.</param>
public readonly record struct MemberStatus(
    ulong Node, bool IsVoter, bool IsConnected, bool MayVote, ulong Match, ulong Next, string State)
{
    /// <summary>Where it is reached; null for a member of an initial cluster that has not told yet.</summary>
    public MemberAddress? Address { get; init; }

    /// <summary>It votes until the joint change under way is committed, and no longer then.</summary>
    public bool IsLeaving { get; init; }

    /// <summary>A learner that is promoted by itself once it is in sync.</summary>
    public bool IsJoining { get; init; }

    /// <summary>A learner's: the voter that goes when it is promoted; null for none.</summary>
    public ulong? Replaces { get; init; }

    /// <summary>The highest cluster version that it supported when last connected; null if unknown.</summary>
    public int? SupportedVersion { get; init; }

    /// <summary>Its <see cref="NodeOptions.LeaderPriority"/> as last reported; null if unknown.</summary>
    public int? LeaderPriority { get; init; }
}
