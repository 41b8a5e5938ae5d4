namespace Kvorum.Server;

/// <summary>A member of the initial cluster: a name and where its peers reach it.</summary>
public sealed record ClusterMember(string Name, Uri PeerUrl);

/// <summary>Settings of a listening node; the command line builds it from flags, environment and file.</summary>
public sealed record ServerOptions
{
    public required string Name { get; init; }

    public required string DataPath { get; init; }

    /// <summary>
    /// Where clients connect. Clear text on a non-loopback address only with <see cref="AllowInsecure"/>.
    /// </summary>
    public required IReadOnlyList<Uri> ListenClientUrls { get; init; }

    /// <summary>What other nodes and redirects tell clients; at least one.</summary>
    public required IReadOnlyList<Uri> AdvertiseClientUrls { get; init; }

    public required IReadOnlyList<Uri> ListenPeerUrls { get; init; }

    /// <summary>
    /// Every voter of the new cluster, this node included by name; of a node that joins, only itself. Without meaning
    /// once the directory knows its cluster, but for this node's own address, which may change.
    /// </summary>
    public required IReadOnlyList<ClusterMember> InitialCluster { get; init; }

    /// <summary>Keeps clusters apart that would look alike; part of the cluster id.</summary>
    public string InitialClusterToken { get; init; } = "kvorum-cluster";

    /// <summary>
    /// Client URLs of members of a running cluster that this node asks to be added to, when its directory is new.
    /// </summary>
    public IReadOnlyList<Uri> JoinUrls { get; init; } = [];

    /// <summary>
    /// The cluster runs already and this node was added to it: with a new directory it asks the others in <see
    /// cref="InitialCluster"/> who it is, instead of beginning a new cluster.
    /// </summary>
    public bool IsExistingCluster { get; init; }

    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    /// <summary>How long a request may wait for a leader or a quorum. Default 5 s.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Log bytes after which a Raft snapshot is taken. Default 256 MiB.</summary>
    public long SnapshotLogBytes { get; init; } = 256L * 1024 * 1024;

    /// <summary>Applied entries kept in the log before a snapshot. Default 10,000.</summary>
    public ulong TrailingEntries { get; init; } = 10_000;

    /// <summary>Largest size of a log segment. Default 64 MiB.</summary>
    public long WalSegmentBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>Bytes of snapshots sent to peers per second, over all of them. Default 64 MiB.</summary>
    public long SnapshotBytesPerSecond { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// A leader whose log syncs take longer than this, and than half an election timeout, hands over to a voter that is
    /// caught up. Default 500 ms.
    /// </summary>
    public TimeSpan SlowSyncMax { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// Keeps rows in another way than in memory. The directory must go on with the engine it began with. Null, the
    /// default: in memory.
    /// </summary>
    public StorageEngine? Engine { get; init; }

    /// <summary>
    /// Bytes the storage engine may hold; above it this node raises the alarm NOSPACE, and no node takes puts until it
    /// is lifted. <see cref="long.MaxValue"/>: any. Null, the default: half of the memory this process may use;
    /// with an <see cref="Engine"/> of another kind, any.
    /// </summary>
    public long? EngineBytesMax { get; init; }

    /// <summary>
    /// The leader compacts history older than this, every hour or as often as this if it is less. Null, the default:
    /// never.
    /// </summary>
    public TimeSpan? HistoryAge { get; init; }

    /// <summary>
    /// The leader compacts all but so many of the newest revisions, every 5 min. Null, the default: never. Not together
    /// with <see cref="HistoryAge"/>.
    /// </summary>
    public long? HistoryRevisions { get; init; }

    /// <summary>The directory for scheduled backups, outside of the data directory. Default: no backups.</summary>
    public string? BackupPath { get; init; }

    /// <summary>Time between backups, from 1 second to 366 days. Default: 1 hour.</summary>
    public TimeSpan? BackupInterval { get; init; }

    /// <summary>How many of its backups this node keeps, from 1 to 10,000. Default: 24.</summary>
    public int? BackupsKept { get; init; }

    /// <summary>Tokens, password hashing, the audit log, and credentials for joining.</summary>
    public AuthOptions Auth { get; init; } = new();

    /// <summary>
    /// How often a watcher that asks for it hears how far it is while nothing happens. Default 10 min, as etcd's.
    /// </summary>
    public TimeSpan WatchProgressInterval { get; init; } = ServerLimits.WatchProgressIntervalDefault;

    /// <summary>
    /// Bytes of large answers that may wait for their callers to read them; more are refused.
    /// Null, the default: about an eighth of the memory this process may use.
    /// </summary>
    public long? AnswerBytesMax { get; init; }

    /// <summary>The full path of a separate directory for the log.</summary>
    internal string? WalPath { get; init; }

    /// <summary>Makes this node's data the initial state of a new cluster, of which it is the only member.</summary>
    internal bool ForcesNewCluster { get; init; }

    /// <summary>Log entries after which a Raft snapshot is taken. Null: only bytes count.</summary>
    internal long? SnapshotEntries { get; init; }

    internal ClientPortOptions ClientPort { get; init; } = new();

    /// <summary>
    /// The largest request that this node accepts. Default 1.5 MiB. It is reduced, with a warning, to 32 MiB and to
    /// 1/24 of the memory that this process may use. Members may differ in it.
    /// </summary>
    public long RequestBytesMax { get; init; } = Kv.KvLimits.ValueBytesMax;

    /// <summary>The most compares, and operations in a branch. Default 128; reduced to 65,535.</summary>
    public long TxnOperationsMax { get; init; } = Kv.Txn.OperationsMax;

    /// <summary>The size of the <see cref="MemoryBudget"/>.</summary>
    internal long BudgetBytes { get; init; } = ServerLimits.BudgetBytesDefault;

    /// <summary>
    /// Origins, such as <c>https://ops.example</c>, whose pages may use the client port from a browser; <c>*</c> for
    /// any. By their names browsers may call this node, too. Default none: only pages that this node serves.
    /// </summary>
    public IReadOnlyList<string> AllowedOrigins { get; init; } = [];

    /// <summary>For the https:// URLs among <see cref="ListenClientUrls"/>.</summary>
    public TlsFiles ClientTls { get; init; } = new();

    /// <summary>For the https:// URLs among <see cref="ListenPeerUrls"/>, and for dialling peers.</summary>
    public TlsFiles PeerTls { get; init; } = new();

    /// <summary>Clear text may be spoken on addresses other than loopback.</summary>
    public bool AllowInsecure { get; init; }

    /// <summary>Faults may be made on purpose, over HTTP. Null, the default: nothing of that exists.</summary>
    public LabOptions? Lab { get; init; }

    /// <summary>
    /// A Redis server that is kept equal to what this node has applied:
    /// <c>redis://[[USER]:PASSWORD@]HOST[:PORT][/DB][?prefix=TEXT]</c>. Null, the default: none.
    /// </summary>
    public string? Mirror { get; init; }

    /// <summary>How often the mirror is compared with this node, key by key. Default 10 min.</summary>
    public TimeSpan MirrorCompareInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>
    /// The node lives in another program, which may serve its clients: it needs no client port of its own, nobody is
    /// redirected to one, and people know the settings by their names in <see cref="KvorumOptions"/>.
    /// </summary>
    internal bool IsEmbedded { get; init; }
}
