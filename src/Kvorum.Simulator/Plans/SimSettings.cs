namespace Kvorum.Simulator;

/// <summary>
/// The settings of one simulation run, drawn from its seed or read from a scenario file. Times are in virtual
/// microseconds.
/// </summary>
public sealed record SimSettings
{
    /// <summary>The maximum number of nodes in a run, including those that join or leave.</summary>
    internal const int NodeSlotsMax = 12;

    /// <summary>The maximum number of voters, initially or after membership changes.</summary>
    public const int VotersMax = 7;

    // The cluster.
    public int Voters { get; init; } = 3;

    public int Learners { get; init; }

    public int TickMicroseconds { get; init; } = 10_000;

    public int HeartbeatTicks { get; init; } = 10;

    public int ElectionTicks { get; init; } = 100;

    public int AppendEntriesMax { get; init; } = 1024;

    public int InflightMessagesMax { get; init; } = 256;

    public long WalSegmentBytes { get; init; } = 64 * 1024;

    /// <summary>
    /// Whether the leader delays sending a new commit index to followers that have no watchers, until it next sends
    /// them entries or until its next tick.
    /// </summary>
    public bool DefersCommitNotices { get; init; }

    public long SnapshotLogBytes { get; init; } = 32 * 1024;

    public int SnapshotChunkBytesMax { get; init; } = 4 * 1024;

    public int SnapshotChunksInflightMax { get; init; } = 8;

    public int TrailingEntries { get; init; } = 20;

    /// <summary>The memory limit of each node; see <see cref="Node.NodeOptions.MemoryBytesMax"/>.</summary>
    public long MemoryBytesMax { get; init; } = 16L * 1024 * 1024 * 1024;

    /// <summary>
    /// The length to which half of the written values are padded. This applies only to keys that hold a single value,
    /// not to lists.
    /// </summary>
    public int ValueBytes { get; init; }

    /// <summary>The idle time after which a client session expires; at least one second.</summary>
    public long SessionIdle { get; init; } = 3_600_000_000;

    // The workload.
    public int Clients { get; init; } = 4;

    public int Keys { get; init; } = 8;

    public int OperationsPerSecond { get; init; } = 20;

    /// <summary>The number of leases granted per simulated minute.</summary>
    public int LeasesPerMinute { get; init; }

    /// <summary>
    /// The number of writes with a TTL per simulated minute. Ignored if <see cref="LeasesPerMinute"/> is 0.
    /// </summary>
    public int TtlWritesPerMinute { get; init; }

    /// <summary>The interval at which the leader checkpoints the remaining TTLs; at least 100 ms.</summary>
    public long LeaseCheckpoint { get; init; } = 300_000_000;

    /// <summary>Rounds of historical reads per simulated minute. Most rounds start with a compaction.</summary>
    public int CompactionsPerMinute { get; init; }

    /// <summary>
    /// The base value from which each node's storage quota is calculated; 0 for no quota. The actual quota differs
    /// between nodes, and changes when a node restarts.
    /// </summary>
    public int QuotaBytes { get; init; }

    /// <summary>How often an administrator sets or removes the quota of a prefix or user.</summary>
    public int QuotaChangesPerMinute { get; init; }

    public long RequestTimeout { get; init; } = 2_000_000;

    public long SafetyPhase { get; init; } = 30_000_000;

    public long LivenessPhase { get; init; } = 20_000_000;

    public long ConvergencePhase { get; init; } = 20_000_000;

    // The network, per message.
    public int DropPerMillion { get; init; }

    public int DuplicatePerMillion { get; init; }

    /// <summary>
    /// How many messages per million are delivered a second time, up to a minute later. The duplicate is delivered even
    /// if the sender and receiver have both restarted.
    /// </summary>
    public int LateDuplicatePerMillion { get; init; }

    public int ReorderPerMillion { get; init; }

    public int DelayMin { get; init; } = 100;

    public int DelayMean { get; init; } = 500;

    /// <summary>Added to the delay between nodes at different sites, in each direction.</summary>
    public int SiteDelay { get; init; }

    /// <summary>
    /// The bandwidth of each link in each direction; 0 for unlimited. Settings generated from a random seed always
    /// leave it at 0.
    /// </summary>
    public int LinkBytesPerSecond { get; init; }

    /// <summary>
    /// The number of sites, to which nodes are assigned round-robin. By default each node has its own.
    /// </summary>
    public int Sites { get; init; } = NodeSlotsMax;

    /// <summary>The number of messages per million whose delay is 10 to 1,000 times the mean.</summary>
    public int HeavyTailPerMillion { get; init; }

    // The disks.
    public int SyncMean { get; init; } = 300;

    /// <summary>The number of syncs per million that take 10 to 1,000 times the mean.</summary>
    public int SlowSyncPerMillion { get; init; }

    /// <summary>The mean delay before each run of the worker that applies committed entries; 0 for none.</summary>
    public int ApplyDelayMean { get; init; }

    /// <summary>
    /// Which unsynced writes survive a power loss: 0 none, 1 all, 2 a prefix, 3 any subset of their sectors.
    /// </summary>
    public int CrashKeeps { get; init; } = 3;

    // Clock drift: the clocks of even-numbered nodes run fast by this amount, and those of odd-numbered nodes run slow.
    // Sudden clock jumps are injected separately, as faults.
    public int ClockDriftPerMillion { get; init; }

    /// <summary>The number of clients that watch keys. Their connections break repeatedly.</summary>
    public int Watchers { get; init; }

    /// <summary>
    /// The number of nodes, counted from node 1, that start with the latest build. The other nodes start with an old
    /// build that supports only cluster version 1.
    /// </summary>
    public int NewBuilds { get; init; }

    /// <summary>How often an administrator changes a permission; 0 leaves authentication off.</summary>
    public int AuthChangesPerMinute { get; init; }

    /// <summary>
    /// The leader priorities, one decimal digit per node, with node 1 rightmost. 0 gives all nodes the default.
    /// </summary>
    public int LeaderPriorities { get; init; }

    /// <summary>
    /// The number of the node that is slowed down during the safety phase, the part of the run in which faults are
    /// injected; 0 for none.
    /// </summary>
    public int SlowMember { get; init; }

    /// <summary>The slow part of <see cref="SlowMember"/>: 0 its disk, 1 its links, 2 its process.</summary>
    public int SlowPart { get; init; }

    /// <summary>
    /// Whether the simulated disks enforce Windows' restrictions on open files. Settings generated from a random seed
    /// always leave it false.
    /// </summary>
    public bool HasWindowsDisk { get; init; }

    // The rate of each enabled kind of planned fault.
    public IReadOnlyList<FaultRate> Faults { get; init; } = [];

    /// <summary>
    /// Whether the plan includes a fault that destroys the data of more replicas than the cluster tolerates. The
    /// cluster may then halt, but must stay safe and report the reason.
    /// </summary>
    public bool IsBeyondTolerance { get; init; }

    /// <summary>The number of the active seeded bug, or 0. Seeded bugs need a build with -p:Mutants=true.</summary>
    public int Mutant { get; init; }

    internal int PriorityOf(int slot) => LeaderPriorities == 0
        ? Node.NodeOptions.LeaderPriorityDefault
        : Enumerable.Range(1, slot - 1).Aggregate(LeaderPriorities, (digits, _) => digits / 10) % 10;
}

/// <summary>How often a kind of fault is planned, per simulated minute, and how long it lasts.</summary>
public readonly record struct FaultRate(FaultKind Kind, int PerMinute, long DurationMean);
