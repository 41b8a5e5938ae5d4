using Kvorum.Node;
using static Kvorum.Server.ScalarSetting;

namespace Kvorum.Server;

/// <summary>The name and peer URL of a member of the initial cluster.</summary>
internal sealed record ClusterMember(string Name, Uri PeerUrl);

/// <summary>Options of a standalone node. <c>kvorum serve</c> builds them from its flags, variables and file.</summary>
internal sealed record ServerOptions
{
    private static readonly NodeOptions NodeDefaults = new() { Name = "", Node = 0, ClusterId = 0, DataPath = "" };

    public required string Name { get; init; }

    public required string DataPath { get; init; }

    /// <summary>
    /// The URLs to listen on for clients. Plaintext on a non-loopback address requires <see cref="AllowInsecure"/>.
    /// </summary>
    public required IReadOnlyList<Uri> ListenClientUrls { get; init; }

    /// <summary>The client URLs advertised to members and used in redirects; at least one.</summary>
    public required IReadOnlyList<Uri> AdvertiseClientUrls { get; init; }

    public required IReadOnlyList<Uri> ListenPeerUrls { get; init; }

    /// <summary>
    /// For a new cluster, all of its voters, one of which must have this node's name. For a node that joins an existing
    /// cluster, only that node. After the first start, only this node's own address is read from the list, and that
    /// address may change.
    /// </summary>
    public required IReadOnlyList<ClusterMember> InitialCluster { get; init; }

    /// <summary>
    /// Distinguishes clusters with the same members; part of the cluster id. Default: "kvorum-cluster".
    /// </summary>
    public string InitialClusterToken { get; init; } = "kvorum-cluster";

    /// <summary>Nodes whose scopes differ refuse each other, unless one is empty. It is not stored.</summary>
    internal string ClusterScope { get; init; } = "";

    /// <summary>Client URLs of a running cluster to join at the first start.</summary>
    public IReadOnlyList<Uri> JoinUrls { get; init; } = [];

    /// <summary>
    /// Whether this node has already been added as a member of a running cluster. If so, at its first start the node
    /// obtains its identity from the other members in <see cref="InitialCluster"/>, instead of forming a new cluster.
    /// </summary>
    public bool IsExistingCluster { get; init; }

    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>How long a request may wait for a leader or a quorum. Default 5 s.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Log bytes after which a Raft snapshot is taken. Default 256 MiB.</summary>
    public long SnapshotLogBytes { get; init; } = NodeDefaults.SnapshotLogBytes;

    /// <summary>
    /// How many entries before a snapshot's last index are kept when the log is truncated. Default 10,000.
    /// </summary>
    public ulong TrailingEntries { get; init; } = NodeDefaults.TrailingEntries;

    /// <summary>Largest size of a log segment. Default 64 MiB.</summary>
    public long WalSegmentBytes { get; init; } = NodeDefaults.WalSegmentBytes;

    /// <summary>The total rate limit for sending snapshots to peers. Default 1 GiB per second.</summary>
    public long SnapshotBytesPerSecond { get; init; } = NodeDefaults.SnapshotBytesPerSecond;

    /// <summary>
    /// A leader whose log syncs take longer than both this and half an election timeout transfers leadership to a voter
    /// that is at least twice as fast. Default 500 ms.
    /// </summary>
    public TimeSpan SlowSyncMax { get; init; } = NodeDefaults.SlowSyncMax;

    /// <summary>
    /// This node's leader priority, from 0 to 100. The healthy voter with the highest priority leads, and a voter with
    /// 0 leads only if no other can. Default: 1.
    /// </summary>
    public int LeaderPriority { get; init; } = NodeDefaults.LeaderPriority;

    /// <summary>Whether a leader transfers leadership to a voter that would commit much faster. Default true.</summary>
    public bool MovesLeaderForLatency { get; init; } = NodeDefaults.MovesLeaderForLatency;

    /// <summary>
    /// A storage engine to use instead of the memory engine. A data directory must keep the engine that it was created
    /// with. Default: null, for the memory engine.
    /// </summary>
    public StorageEngine? Engine { get; init; }

    /// <summary>
    /// The store's quota in bytes. Above it, the NOSPACE alarm makes the cluster refuse puts.
    /// <see cref="long.MaxValue"/> means no limit. Default: half of the process's memory limit, or no limit if
    /// <see cref="Engine"/> is set.
    /// </summary>
    public long? EngineBytesMax { get; init; }

    /// <summary>
    /// The leader compacts history that is older than this. It does so every hour, or at this interval if that is
    /// shorter. Default: not set.
    /// </summary>
    public TimeSpan? HistoryAge { get; init; }

    /// <summary>
    /// The number of recent revisions to keep; the leader compacts older ones every 5 min. Cannot be combined with
    /// <see cref="HistoryAge"/>. Default: not set.
    /// </summary>
    public long? HistoryRevisions { get; init; }

    /// <inheritdoc cref="NodeOptions.KeepsAllHistory"/>
    public bool KeepsAllHistory { get; init; }

    /// <inheritdoc cref="NodeOptions.HistoryBytesMax"/>
    public long HistoryBytesMax { get; init; }

    /// <summary>Whether the program replaces etcd, so that start scripts look for <see cref="MemberFolder"/>.</summary>
    internal bool IsStartedAsEtcd { get; init; }

    /// <summary>The data directory as the operator knows it. <see cref="DataPath"/> may be a folder in it.</summary>
    internal string RootPath => MemberFolder.RootOf(DataPath);

    /// <summary>How many nodes use this machine's memory, including this one.</summary>
    internal int LocalNodes { get; init; } = 1;

    /// <inheritdoc cref="NodeOptions.KeepsSpaceAlarm"/>
    public bool KeepsSpaceAlarm { get; init; }

    /// <summary>The directory for scheduled backups, outside of the data directory. Default: no backups.</summary>
    public string? BackupPath { get; init; }

    /// <summary>Time between backups, from 1 second to 366 days. Default: 1 hour.</summary>
    public TimeSpan? BackupInterval { get; init; }

    /// <summary>How many of its backups this node keeps, from 1 to 10,000. Default: 24.</summary>
    public int? BackupsKept { get; init; }

    /// <summary>
    /// The archive for continuous backup: a directory that all nodes share. Default: none.
    /// </summary>
    public string? Archive { get; init; }

    /// <summary>A file with the 32-byte key that encrypts the archive. Default: no encryption.</summary>
    public string? ArchiveKeyPath { get; init; }

    /// <summary>How far back the archive can restore, from 1 second to 10 years. Default: 7 days.</summary>
    public TimeSpan? ArchiveRetention { get; init; }

    /// <summary>The longest time between full backups in the archive, at least 1 second. Default: 1 day.</summary>
    public TimeSpan? ArchiveFullInterval { get; init; }

    /// <summary>
    /// The interval at which new log files are written to the archive, from 100 ms to 5 s. Default: 400 ms.
    /// </summary>
    public TimeSpan? ArchiveInterval { get; init; }

    /// <summary>
    /// Connects to an s3:// archive. Only the kvorum executable sets it, so that embedding applications need no AWS
    /// SDK.
    /// </summary>
    internal Func<BucketUrl, IArchiveStore>? OpenBucket { get; init; }

    /// <summary>Tokens, password hashing, the audit log, and credentials for joining.</summary>
    public AuthOptions Auth { get; init; } = new();

    /// <summary>
    /// The time between progress notifications of an idle watch that requests them. Default 10 min, as in etcd.
    /// </summary>
    public TimeSpan WatchProgressInterval { get; init; } = ServerLimits.WatchProgressIntervalDefault;

    /// <summary>
    /// The limit on the total size of large responses that clients have not read yet. At the limit, further large
    /// responses are refused. Default: about an eighth of the process's memory limit.
    /// </summary>
    public long? AnswerBytesMax { get; init; }

    /// <summary>The full path of a separate directory for the log.</summary>
    internal string? WalPath { get; init; }

    /// <summary>Makes this node's data the initial state of a new cluster, of which it is the only member.</summary>
    internal bool ForcesNewCluster { get; init; }

    /// <summary>
    /// Lets a node start after a restore or with --force-new-cluster, even though the cluster that it used to belong to
    /// still has a leader.
    /// </summary>
    internal bool IgnoresRunningCluster { get; init; }

    /// <summary>
    /// How long a node that has never had another member waits at its start for a cluster that lists it to call. The
    /// default is the peers' longest pause between two dials, and half as much again for the handshake.
    /// </summary>
    public TimeSpan FirstNodeWait { get; init; } = 1.5 * PeerLimits.BackOffMax;

    /// <summary>Whether the data directory is deleted at the end, so that starting empty is no loss.</summary>
    internal bool IsTemporary { get; init; }

    /// <summary>Joins the cluster that runs at the URLs of <see cref="InitialCluster"/>, if there is one.</summary>
    internal bool JoinsAutomatically { get; init; }

    /// <summary>
    /// The number of log entries after which a Raft snapshot is taken; null to go only by the log's size.
    /// </summary>
    internal long? SnapshotEntries { get; init; }

    internal ClientPortOptions ClientPort { get; init; } = new();

    /// <summary>
    /// The largest request that this node accepts. Default 1.5 MiB. It is capped, with a warning, at 32 MiB and at 1/24
    /// of the memory that this process may use. Members may have different values.
    /// </summary>
    public long RequestBytesMax { get; init; } = Kv.KvLimits.ValueBytesMax;

    /// <summary>
    /// The maximum number of compares, and of operations per branch, in a transaction. Default 128; capped at 65,535.
    /// </summary>
    public long TxnOperationsMax { get; init; } = Kv.Txn.OperationsMax;

    /// <summary>The size of the <see cref="MemoryBudget"/>.</summary>
    internal long BudgetBytes { get; init; } = ServerLimits.BudgetBytesDefault;

    /// <summary>
    /// The origins, such as <c>https://ops.example</c>, from which browsers may send requests to the client port;
    /// <c>*</c> allows any origin. Browsers may also use the host names of these origins to address this node. Default:
    /// only pages that this node serves may send requests.
    /// </summary>
    public IReadOnlyList<string> AllowedOrigins { get; init; } = [];

    /// <summary>The TLS files for https:// URLs in <see cref="ListenClientUrls"/>.</summary>
    public TlsFiles ClientTls { get; init; } = new();

    /// <summary>The TLS files for https:// URLs in <see cref="ListenPeerUrls"/>, and for connecting to peers.</summary>
    public TlsFiles PeerTls { get; init; } = new();

    /// <summary>Allows plaintext, and a peer port without a CA, on addresses other than loopback.</summary>
    public bool AllowInsecure { get; init; }

    /// <summary>Enables fault injection over HTTP. Default: null, which disables it.</summary>
    public LabOptions? Lab { get; init; }

    /// <summary>
    /// A Redis server that mirrors this node's data: <c>redis://[[USER]:PASSWORD@]HOST[:PORT][/DB][?prefix=TEXT]</c>.
    /// Default: none.
    /// </summary>
    public string? Mirror { get; init; }

    /// <summary>How often the mirror is compared with this node, key by key. Default 10 min.</summary>
    public TimeSpan MirrorCompareInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// Whether the node is embedded in an application. It then needs no client port, never redirects clients, and uses
    /// <see cref="KvorumOptions"/> names for settings in messages.
    /// </summary>
    internal bool IsEmbedded { get; init; }

    /// <summary>The runtime's heap limit when the options were made. Queues and requests are sized for it.</summary>
    internal long HeapBytes { get; init; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Whether the process runs nothing but this node, so that the node may pause it.</summary>
    internal bool IsAloneInProcess { get; init; }

    /// <inheritdoc cref="NodeOptions.HasStableLeadership"/>
    internal bool HasStableLeadership { get; init; }

    /// <summary>The defaults, with the required properties empty.</summary>
    internal static ServerOptions Defaults => new()
    {
        Name = "",
        DataPath = "",
        ListenClientUrls = [],
        AdvertiseClientUrls = [],
        ListenPeerUrls = [],
        InitialCluster = [],
    };

    /// <summary>
    /// Returns a copy of <paramref name="node"/> with the settings that pass unchanged from the server options to the
    /// node options.
    /// </summary>
    internal NodeOptions CopyTo(NodeOptions node) => node with
    {
        SnapshotLogBytes = SnapshotLogBytes,
        SnapshotEntries = SnapshotEntries,
        TrailingEntries = TrailingEntries,
        LogCutDelay = Archive is null ? TimeSpan.Zero : ArchiveSettings.LogCutDelay,
        WalSegmentBytes = WalSegmentBytes,
        SnapshotBytesPerSecond = SnapshotBytesPerSecond,
        SlowSyncMax = SlowSyncMax,
        LeaderPriority = LeaderPriority,
        MovesLeaderForLatency = MovesLeaderForLatency,
        HasStableLeadership = HasStableLeadership,
        KeepsAllHistory = KeepsAllHistory,
        KeepsSpaceAlarm = KeepsSpaceAlarm,
        HistoryAge = HistoryAge,
        HistoryRevisions = HistoryRevisions,
        HistoryBytesMax = HistoryBytesMax,
        FairTimeoutMin = RequestTimeout / 2 < node.FairTimeoutMin ? RequestTimeout / 2 : node.FairTimeoutMin,
    };
}

/// <summary>
/// The table of numeric and boolean settings, grouped as in --help. The command line, the validation and an embedded
/// node's messages all use it.
/// </summary>
internal static class ScalarSettings
{
    public static readonly ScalarSetting[] Requests =
    [
        Bytes("max-request-bytes", "The largest request, up to 32MiB.", 1, long.MaxValue,
            options => options.RequestBytesMax, (options, value) => options with { RequestBytesMax = value }) with
        { Property = nameof(KvorumOptions.RequestBytesMax), IsLenient = true },
        Count("max-txn-ops", "Operations in a transaction's branch, up to 65535.", 1, long.MaxValue,
            options => options.TxnOperationsMax, (options, value) => options with { TxnOperationsMax = value }) with
        { Property = nameof(KvorumOptions.TxnOperationsMax), IsLenient = true },
    ];

    public static readonly ScalarSetting[] Raft =
    [
        Duration("heartbeat-interval", "Time between a leader's heartbeats.", 10, 10_000,
            options => options.HeartbeatInterval, (options, value) => options with { HeartbeatInterval = value }) with
        { Property = nameof(KvorumOptions.HeartbeatInterval), IsLenient = true },
        Duration("election-timeout", "Time without a heartbeat before an election starts.",
            50, (long)ServerLimits.ElectionTimeoutMax.TotalMilliseconds,
            options => options.ElectionTimeout, (options, value) => options with { ElectionTimeout = value }) with
        { Property = nameof(KvorumOptions.ElectionTimeout) },
        Duration("request-timeout", "How long a request may wait for a leader or a quorum.",
            10, (long)ServerLimits.RequestTimeoutMax.TotalMilliseconds,
            options => options.RequestTimeout, (options, value) => options with { RequestTimeout = value }) with
        { Property = nameof(KvorumOptions.RequestTimeout), IsLenient = true },
        Duration("first-node-wait", "A single node's wait for former members at its start.", 0, 60_000,
            options => options.FirstNodeWait, (options, value) => options with { FirstNodeWait = value }) with
        { Property = nameof(KvorumOptions.FirstNodeWait) },
        Bytes("snapshot-log-bytes", "Log bytes after which a snapshot is taken.", 4 << 10, 1L << 40,
            options => options.SnapshotLogBytes, (options, value) => options with { SnapshotLogBytes = value }) with
        { Property = nameof(KvorumOptions.SnapshotLogBytes), IsLenient = true },
        Count("snapshot-count", "Log entries after which a snapshot is taken; 0: by bytes only.", 0, long.MaxValue,
            options => options.SnapshotEntries ?? 0,
            (options, value) => options with { SnapshotEntries = value > 0 ? value : null }),
        Count("trailing-entries", "Applied entries kept in the log before a snapshot.", 0, 100_000_000,
            options => long.CreateSaturating(options.TrailingEntries),
            (options, value) => options with { TrailingEntries = (ulong)value }) with { IsLenient = true },
        Bytes("wal-segment-bytes", "Largest size of a log segment; the first has 1 MiB.", 64 << 10, 1L << 30,
            options => options.WalSegmentBytes, (options, value) => options with { WalSegmentBytes = value }) with
        { Property = nameof(KvorumOptions.WalSegmentBytes), IsLenient = true },
        Bytes("snapshot-bytes-per-second", "Total rate limit for sending snapshots to peers.", 64 << 10, 1L << 40,
            options => options.SnapshotBytesPerSecond,
            (options, value) => options with { SnapshotBytesPerSecond = value }) with { IsLenient = true },
        Duration("slow-sync-max", "Sync latency above which a leader yields to a faster voter.", 10, 300_000,
            options => options.SlowSyncMax, (options, value) => options with { SlowSyncMax = value }) with
        { IsLenient = true },
        Count("leader-priority", "The healthy voter with the highest leads; 0: only if no other can.",
            0, NodeOptions.LeaderPriorityMax,
            options => options.LeaderPriority, (options, value) => options with { LeaderPriority = (int)value }) with
        { Property = nameof(KvorumOptions.LeaderPriority), ValueName = "0..100" },
        Switch("leader-latency-moves", "Yield leadership to a voter that would commit much faster.",
            options => options.MovesLeaderForLatency, (options, isOn) => options with { MovesLeaderForLatency = isOn }),
    ];

    public static IEnumerable<ScalarSetting> All => Raft.Concat(Requests);
}
