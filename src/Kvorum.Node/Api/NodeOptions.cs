using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Options of a node. <see cref="KvorumNode"/> validates them, and they cannot change afterwards.</summary>
internal sealed record NodeOptions
{
    private static readonly TimeSpan DefaultFairTimeoutMin = TimeSpan.FromSeconds(1);

    /// <summary>The <see cref="LeaderPriority"/> of a node that sets none.</summary>
    public const int LeaderPriorityDefault = 1;

    /// <summary>The highest <see cref="LeaderPriority"/>.</summary>
    public const int LeaderPriorityMax = 100;

    /// <summary>The node's name in logs and status.</summary>
    public required string Name { get; init; }

    /// <summary>The node's id: nonzero and unique in the cluster.</summary>
    public required ulong Node { get; init; }

    /// <summary>Equal on every node of the cluster; nodes of other clusters are refused.</summary>
    public required ulong ClusterId { get; init; }

    /// <summary>
    /// The ids of a new cluster's voters, including this node, for a transport that knows their addresses itself.
    /// Ignored if <see cref="InitialMembers"/> is set or the data directory records a membership.
    /// </summary>
    public IReadOnlyList<ulong> Voters { get; init; } = [];

    /// <summary>
    /// A new cluster's voters with their addresses, including this node. Ignored once the data directory records a
    /// membership. With <see cref="IsJoining"/>, these are only the nodes to contact, and need not include this one.
    /// </summary>
    public IReadOnlyList<MemberAddress> InitialMembers { get; init; } = [];

    /// <summary>
    /// This node joins an existing cluster. With a new data directory, it neither votes nor campaigns until the leader
    /// has added it.
    /// </summary>
    public bool IsJoining { get; init; }

    /// <summary>This node's peer URL, overriding the one in the membership; null to use that one.</summary>
    public string? PeerUrl { get; init; }

    /// <summary>The data directory, which is created if it is missing. Only one process can use it at a time.</summary>
    public required string DataPath { get; init; }

    /// <summary>
    /// A description of this process, such as "pid 4711", to store in the directory's lock file. Another process that
    /// finds the directory locked shows it in its error message.
    /// </summary>
    public string OwnerNote { get; init; } = "another process";

    /// <summary>Creates the storage engine. Default: the memory engine.</summary>
    public Func<IEngine> OpenEngine { get; init; } = MemoryEngine.Create;

    /// <summary>The length of a tick, the unit of logical time. Default 10 ms.</summary>
    public TimeSpan TickInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>The time between a leader's heartbeats. Default 10 ticks.</summary>
    public int HeartbeatTicks { get; init; } = 10;

    /// <summary>
    /// The time without a leader after which a follower campaigns, before a random delay is added. Default 100 ticks.
    /// </summary>
    public int ElectionTicks { get; init; } = 100;

    /// <summary>
    /// The limit for queued proposals, and separately for queued reads; further ones are rejected as overloaded.
    /// Default 65,536.
    /// </summary>
    public int InboxMax { get; init; } = 65_536;

    /// <summary>
    /// The memory limit in bytes, at least 1 KiB: the node's queues, caches and retained log are bounded by shares of
    /// it. Default 16 GiB; a server passes the limit of its process.
    /// </summary>
    public long MemoryBytesMax { get; init; } = 16L * 1024 * 1024 * 1024;

    /// <summary>
    /// The most bytes of proposals waiting in the inbox, if <see cref="MemoryBytesMax"/> allows. Default 64 MiB.
    /// </summary>
    public long InboxBytesMax { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The number of log bytes, written since the last snapshot, above which a new snapshot is taken. If the last
    /// snapshot is larger than this, its size is used instead. Default 256 MiB.
    /// </summary>
    public long SnapshotLogBytes { get; init; } = 256L * 1024 * 1024;

    /// <summary>
    /// The number of log entries that triggers a snapshot, even if their total size is below
    /// <see cref="SnapshotLogBytes"/>. Null disables this trigger.
    /// </summary>
    public long? SnapshotEntries { get; init; }

    /// <summary>
    /// The number of entries before a snapshot that stay in the log for lagging followers. They are also limited to 256
    /// MiB and to a quarter of <see cref="MemoryBytesMax"/>. Default 10,000.
    /// </summary>
    public ulong TrailingEntries { get; init; } = 10_000;

    /// <summary>
    /// How long log truncation is delayed after a snapshot, unless the disk is full. Default: no delay.
    /// </summary>
    public TimeSpan LogCutDelay { get; init; }

    /// <summary>Largest size of a log segment. Default 64 MiB.</summary>
    public long WalSegmentBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// If true, a follower without watchers allows the leader to send a new commit index with the next entries or tick,
    /// instead of immediately. Only the simulator sets this to false.
    /// </summary>
    internal bool DefersCommitNotices { get; init; } = true;

    /// <summary>
    /// The total rate limit for sending snapshots to peers. Lower it to leave bandwidth for replication on a slow link.
    /// Default 1 GiB per second.
    /// </summary>
    public long SnapshotBytesPerSecond { get; init; } = 1024L * 1024 * 1024;

    /// <summary>
    /// A leader whose log syncs take longer than both this and half an election timeout transfers leadership to a voter
    /// that is at least twice as fast. Default 500 ms.
    /// </summary>
    public TimeSpan SlowSyncMax { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The preference for this node as leader, from 0 to 100. The healthy voter with the highest priority leads, and a
    /// voter with 0 leads only if no other can. Default 1.
    /// </summary>
    public int LeaderPriority { get; init; } = LeaderPriorityDefault;

    /// <summary>Whether a leader transfers leadership to a voter that would commit much faster. Default true.</summary>
    public bool MovesLeaderForLatency { get; init; } = true;

    /// <summary>
    /// The idle time after which a client session expires. Default 1 hour. It must exceed the longest time for which a
    /// duplicate request can be delayed, even in a paused node's socket. Otherwise a late duplicate of a session's
    /// first command could be applied again.
    /// </summary>
    public TimeSpan SessionIdleMax { get; init; } = TimeSpan.FromHours(1);

    /// <summary>
    /// How often the leader records the remaining time of leases that were not renewed, so that it survives restarts.
    /// Default 5 min.
    /// </summary>
    public TimeSpan LeaseCheckpointInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>
    /// How often an idle leader probes its peers to measure <see cref="NodeMetrics.RoundTrips"/>. Default: null, which
    /// disables the measurement.
    /// </summary>
    public TimeSpan? RoundTripInterval { get; init; }

    /// <summary>
    /// The quota in bytes. Above it, the node raises the alarm <see cref="AlarmKind.SpaceExceeded"/>, and the cluster
    /// refuses writes that grow the state until the alarm is cleared. Default: no limit.
    /// </summary>
    public long EngineBytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// Whether a finite <see cref="EngineBytesMax"/> is capped to fit the memory limit (see
    /// <see cref="LargestQuotaIn"/>), from cluster version 5 on. Default false.
    /// </summary>
    public bool ReducesQuota { get; init; }

    /// <summary>
    /// How long history is kept. The leader compacts older history every hour, or at this interval if it is less than
    /// an hour. Default: not set.
    /// </summary>
    public TimeSpan? HistoryAge { get; init; }

    /// <summary>
    /// The number of recent revisions to keep; the leader compacts older ones every 5 min. Cannot be combined with
    /// <see cref="HistoryAge"/>. Default: not set.
    /// </summary>
    public long? HistoryRevisions { get; init; }

    /// <summary>
    /// Whether to keep all history even when space runs out. Default false, which means that the oldest history is
    /// compacted to free space. That requires cluster version 5, and applies only if neither <see cref="HistoryAge"/>
    /// nor <see cref="HistoryRevisions"/> is set.
    /// </summary>
    public bool KeepsAllHistory { get; init; }

    /// <summary>
    /// The bytes of history beyond which the oldest is dropped, whatever the retention. Live data and the last ten
    /// seconds always stay, and no write waits or fails for it. At least 4 MiB, or 0 for no limit. Default: 0.
    /// </summary>
    public long HistoryBytesMax { get; init; }

    /// <summary>If true, this node never clears the space alarm automatically, as in etcd. Default false.</summary>
    public bool KeepsSpaceAlarm { get; init; }

    /// <summary>
    /// A function that returns the free bytes on the data directory's disk, or null if they are unknown. It may block.
    /// If it is not set, free disk space does not limit the history.
    /// </summary>
    public Func<long?>? FreeDiskBytes { get; init; }

    /// <summary>The most entries in one message to a follower. Default 1,024.</summary>
    public int AppendEntriesMax { get; init; } = 1024;

    /// <summary>The maximum number of unacknowledged messages with entries per follower. Default 256.</summary>
    public int InflightMessagesMax { get; init; } = 256;

    /// <summary>
    /// The payload size of a snapshot chunk in bytes, at most 1 MiB. The default of 64 KiB keeps chunks off the large
    /// object heap, where a large transfer would accumulate them until a full collection.
    /// </summary>
    public int SnapshotChunkBytesMax { get; init; } = 64 * 1024;

    /// <summary>
    /// The maximum number of snapshot chunks in flight to one peer, from 1 to 64. The default of 32 is 2 MiB, which
    /// allows 50 MiB/s at a round trip of 40 ms.
    /// </summary>
    public int SnapshotChunksInflightMax { get; init; } = 32;

    /// <summary>The number of recent events buffered for watchers, at least 1. Default 65,536.</summary>
    public int WatchRecentEventsMax { get; init; } = WatchLimits.RecentEventsMax;

    /// <summary>
    /// The maximum number of events queued for one watcher, at least 1. A watcher that exceeds it catches up from the
    /// store. Default 1,024.
    /// </summary>
    public int WatchQueuedEventsMax { get; init; } = WatchLimits.QueuedEventsMax;

    /// <summary>Receives the node's events for the dashboard. Default: null, which records nothing.</summary>
    public Recording? Recording { get; init; }

    /// <summary>
    /// The size limits of the commands that this node proposes, between <see cref="CommandLimits.Default"/> and
    /// <see cref="CommandLimits.Ceiling"/>.
    /// </summary>
    public CommandLimits Limits { get; init; } = CommandLimits.Default;

    /// <summary>Hooks for fault injection. Default: null, for none.</summary>
    public NodeLab? Lab { get; init; }

    /// <summary>
    /// Returns the data directory's lock if the host has already acquired it. The node then takes ownership of the
    /// lock.
    /// </summary>
    internal Func<IDisposable?>? TakeOverLock { get; init; }

    /// <summary>Observes the replica for the simulator's invariant checks; null in production.</summary>
    internal ReplicaObserver? Observer { get; init; }

    /// <summary>Replaces <see cref="ImpairmentDetector.LimitTicks"/> in tests and in the simulator.</summary>
    internal TimeSpan? ImpairedAfter { get; init; }

    /// <summary>A request with a shorter timeout can fail on a healthy node, through its caller's fault.</summary>
    internal TimeSpan FairTimeoutMin { get; init; } = DefaultFairTimeoutMin;

    /// <summary>
    /// The most data that an in-memory engine should hold, because other nodes use the same machine. Only history
    /// gives way to it, and only without a retention.
    /// </summary>
    internal long MachineShareBytes { get; init; } = long.MaxValue;

    /// <summary>The age below which history is dropped only in an urgent shortage.</summary>
    internal TimeSpan RecentHistory { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>How long the disk must be short of space before history is dropped.</summary>
    internal TimeSpan DiskShortageMin { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Prevents changes of leader on an overloaded test machine. A connected peer may be silent for 15 s longer than
    /// the election timeout, and leadership does not move for latency or slow syncs. Raising the election timeout
    /// instead would also slow down failovers and extend leases.
    /// </summary>
    internal bool HasStableLeadership { get; init; }

    /// <summary>
    /// The highest cluster version that this node supports. The simulator lowers it to imitate an older build.
    /// </summary>
    internal int SupportedVersion { get; init; } = ClusterVersion.Latest;

    /// <summary>Changes the memory limit and the default quota while the node runs; null to keep them.</summary>
    internal MemorySizing? Sizing { get; init; }

    /// <summary>After a restore from an archive, the archive's highest revision, which the new one exceeds.</summary>
    internal long UsedRevision { get; init; }

    internal long ElectionMicroseconds => TickInterval.Ticks * ElectionTicks / TimeSpan.TicksPerMicrosecond;

    /// <summary>The current shares. With a <see cref="Sizing"/>, they can change once the replica runs.</summary>
    internal MemoryShares Memory => Sizing?.Apply(ConfiguredMemory) ?? ConfiguredMemory;

    private MemoryShares ConfiguredMemory => new(MemoryBytesMax, EngineBytesMax, ReducesQuota);

    /// <summary>The members of a new cluster or, for a joining node, the existing members to contact.</summary>
    internal IReadOnlyList<MemberAddress> Initial => InitialMembers.Count > 0
        ? InitialMembers
        : [.. Voters.Select(node => new MemberAddress(node, "", "", []))];

    /// <summary>
    /// Returns the largest quota (<see cref="EngineBytesMax"/>) that the in-memory engine can use within the given
    /// memory limit.
    /// </summary>
    public static long LargestQuotaIn(long memoryBytes) => new MemoryShares(memoryBytes, long.MaxValue).DataBytes;

    /// <summary>Whether this node drops history to free space.</summary>
    internal bool TrimsHistory(KvMachine machine) =>
        !KeepsAllHistory && HistoryAge is null && HistoryRevisions is null && AllowsTrims(machine);

    /// <summary>Whether <see cref="HistoryBytesMax"/> is set, and applies now.</summary>
    internal bool LimitsHistory(KvMachine machine) => HistoryBytesMax > 0 && AllowsTrims(machine);

    internal long QuotaOf(KvMachine machine) => Memory.At(machine.ClusterVersion).QuotaBytes;

    internal long TicksOf(TimeSpan time) => Math.Max(1, time.Ticks / TickInterval.Ticks);

    internal Raft.RaftOptions ToRaft(Raft.GroupId group, ulong seed) => new()
    {
        Node = new Raft.NodeId(Node),
        Group = group,
        Seed = seed,
        IsJoining = IsJoining,
        PeerUrl = PeerUrl,
        HeartbeatTicks = HeartbeatTicks,
        ElectionTicks = ElectionTicks,
        ConnectedGraceTicks = HasStableLeadership ? (int)TicksOf(TimeSpan.FromSeconds(15)) : 0,
        CampaignsLate = LeaderPriority == 0,
        TrailingEntries = TrailingEntries,
        TrailingBytesMax = Memory.TrailingLogBytes,
        CacheBytesMax = Memory.LogCacheBytes,
        UncommittedBytesMax = Memory.UnappliedBytes,
        AppendEntriesMax = AppendEntriesMax,
        AppendBytesMax = Math.Min(Memory.InflightBytes, 64 * 1024),
        InflightMessagesMax = InflightMessagesMax,
        InflightBytesMax = Memory.InflightBytes,
        SnapshotChunkBytesMax = SnapshotChunkBytesMax,
        SnapshotChunksInflightMax = SnapshotChunksInflightMax,
    };

    /// <exception cref="ArgumentException">
    /// An option is out of range. The message names the option, the expected range and the value.
    /// </exception>
    internal void Validate()
    {
        Require(Node != 0, nameof(Node), "a number other than 0", Node);
        var initial = Initial;
        var nodes = initial.Select(member => member.Node).ToArray();
        var list = InitialMembers.Count > 0 ? nameof(InitialMembers) : nameof(Voters);
        Require(IsJoining || nodes.Contains(Node), list, $"a list that includes node {Node:x}", nodes.Length);
        Require(nodes.Distinct().Count() == nodes.Length, list, "each node once", nodes.Length);
        Require(nodes.Length <= NodesMax, list, $"at most {NodesMax} nodes", nodes.Length);
        foreach (var member in initial)
        {
            var bytes = member.ToRecord().TextBytes;
            var most = Raft.MemberRecord.TextBytesMax;
            Require(bytes <= most, list, $"at most {most} bytes of name and addresses", bytes);
            var urls = member.ClientUrls.Count;
            Require(urls <= Raft.MemberRecord.ClientUrlsMax, list, "at most 16 client URLs", urls);
        }

        Require(DataPath.Length > 0, nameof(DataPath), "a path", "nothing");
        Require(TickInterval >= TimeSpan.FromMilliseconds(1), nameof(TickInterval), "at least 1 ms", TickInterval);
        Require(HeartbeatTicks >= 1, nameof(HeartbeatTicks), "at least 1", HeartbeatTicks);
        Require(ElectionTicks >= 2 * HeartbeatTicks, nameof(ElectionTicks), "at least two heartbeats", ElectionTicks);
        Require(MemoryBytesMax >= 1024, nameof(MemoryBytesMax), "at least 1 KiB", MemoryBytesMax);
        Require(InboxMax >= 1, nameof(InboxMax), "at least 1", InboxMax);
        Require(InboxBytesMax >= KvLimits.CommandBytesMax, nameof(InboxBytesMax), "room for one command", InboxBytesMax);
        Require(
            Limits.ValueBytes >= KvLimits.ValueBytesMax && Limits.ValueBytes <= CommandLimits.Ceiling.ValueBytes
                && Limits.TxnOperations is >= Txn.OperationsMax and <= ushort.MaxValue,
            nameof(Limits), "1.5 to 32 MiB and 128 to 65,535 operations", Limits);
        Require(SnapshotLogBytes >= 1, nameof(SnapshotLogBytes), "at least 1", SnapshotLogBytes);
        Require(SnapshotEntries is null or > 0, nameof(SnapshotEntries), "at least 1", SnapshotEntries);
        Require(SnapshotBytesPerSecond >= 1, nameof(SnapshotBytesPerSecond), "at least 1", SnapshotBytesPerSecond);
        Require(SlowSyncMax > TimeSpan.Zero, nameof(SlowSyncMax), "more than 0", SlowSyncMax);
        Require(LeaderPriority is >= 0 and <= LeaderPriorityMax, nameof(LeaderPriority), "0 to 100", LeaderPriority);
        Require(SessionIdleMax >= TimeSpan.FromSeconds(1), nameof(SessionIdleMax), "at least 1 s", SessionIdleMax);
        Require(
            RoundTripInterval is null || RoundTripInterval > TimeSpan.Zero, nameof(RoundTripInterval), "more than 0",
            RoundTripInterval);
        Require(
            LeaseCheckpointInterval > TimeSpan.Zero, nameof(LeaseCheckpointInterval), "more than 0",
            LeaseCheckpointInterval);
        Require(EngineBytesMax >= 1, nameof(EngineBytesMax), "at least 1", EngineBytesMax);
        Require(HistoryAge is null || HistoryAge > TimeSpan.Zero, nameof(HistoryAge), "more than 0", HistoryAge);
        Require(HistoryRevisions is null or > 0, nameof(HistoryRevisions), "at least 1", HistoryRevisions);
        Require(
            HistoryAge is null || HistoryRevisions is null, nameof(HistoryRevisions),
            $"no value when {nameof(HistoryAge)} is set", HistoryRevisions);
        Require(
            HistoryBytesMax is 0 or >= MemoryShares.HistoryBytesMin, nameof(HistoryBytesMax), "0, or at least 4 MiB",
            HistoryBytesMax);
        Require(WatchRecentEventsMax > 0, nameof(WatchRecentEventsMax), "at least 1", WatchRecentEventsMax);
        Require(WatchQueuedEventsMax > 0, nameof(WatchQueuedEventsMax), "at least 1", WatchQueuedEventsMax);
        Require(AppendEntriesMax >= 1, nameof(AppendEntriesMax), "at least 1", AppendEntriesMax);
        Require(InflightMessagesMax >= 1, nameof(InflightMessagesMax), "at least 1", InflightMessagesMax);
        Require(
            SnapshotChunkBytesMax is >= 1 and <= ChunkBytesMax, nameof(SnapshotChunkBytesMax), "1 byte to 1 MiB",
            SnapshotChunkBytesMax);
        Require(
            SnapshotChunksInflightMax is >= 1 and <= ChunksMax, nameof(SnapshotChunksInflightMax), "1 to 64 chunks",
            SnapshotChunksInflightMax);
    }

    private const int NodesMax = 16;
    private const int ChunkBytesMax = 1024 * 1024;
    private const int ChunksMax = 64;

    /// <summary>During a migration, the source cluster decides what is compacted.</summary>
    private static bool AllowsTrims(KvMachine machine) =>
        machine is { ClusterVersion: >= ClusterVersion.Unattended, Migration: not { RefusesWrites: true } };

    private static void Require(bool condition, string option, string expected, object? found)
    {
        if (!condition)
        {
            throw new ArgumentException($"{option}: expected {expected}, found {found}.", option);
        }
    }
}
