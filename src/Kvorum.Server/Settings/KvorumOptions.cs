namespace Kvorum.Server;

/// <summary>
/// Settings of a node that lives in an ASP.NET Core program. Checked when the program starts: a wrong one ends the
/// start with its name, what was expected and what was found. Changes after the start have no effect.
/// </summary>
public sealed class KvorumOptions
{
    /// <summary>
    /// This node's name, unique in its cluster and the same at each start: letters, digits and any of -_.:@+. Default:
    /// the name given to <c>AddKvorum</c>, else "node"; required once there are other <see cref="Members"/>.
    /// </summary>
    public string? Name { get; set; }

    /// <summary>
    /// Where the node keeps its log and snapshots, each node in a directory of its own; relative to the program's
    /// content root. Default: "kvorum-data/NAME".
    /// </summary>
    public string? DataPath { get; set; }

    /// <summary>
    /// Where the other members reach this node, such as <c>http://10.0.0.1:2380</c>: a port of its own, beside the
    /// program's. Default: what <see cref="Members"/> says of <see cref="Name"/>; a node without other members takes
    /// any free port of the loopback address.
    /// </summary>
    public Uri? PeerUrl { get; set; }

    /// <summary>Where the node listens for the others, when that is not <see cref="PeerUrl"/>.</summary>
    public Uri? PeerListenUrl { get; set; }

    /// <summary>
    /// All voters of a new cluster: name to peer URL, at most 16. This node may stand among them or not. Equal on every
    /// one of them. Default: none, a cluster of this node alone. Without meaning once the directory knows its cluster.
    /// </summary>
    public Dictionary<string, Uri> Members { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Members of a running cluster that a node with a new directory asks to be added to: where their clients reach
    /// them, with the path given to <c>MapKvorum</c>, such as <c>http://10.0.0.1:5000/kvorum</c>. The program's start
    /// waits for the answer, at most 60 s. Default: none, the cluster is a new one.
    /// </summary>
    public List<Uri> JoinUrls { get; } = [];

    /// <summary>Keeps clusters apart that would look alike. Default: "kvorum-cluster".</summary>
    public string ClusterToken { get; set; } = "kvorum-cluster";

    /// <summary>
    /// Ports of the node's own for clients, which need no setting of the program's web server: there it speaks HTTP/1.1
    /// and HTTP/2, with and without TLS, and answers as <c>kvorum serve</c> does. Default: none, clients go through the
    /// program's ports (<c>MapKvorum</c>).
    /// </summary>
    public List<Uri> ClientUrls { get; } = [];

    /// <summary>
    /// What members and clients are told about where to reach this one. Default: <see cref="ClientUrls"/>.
    /// </summary>
    public List<Uri> AdvertiseClientUrls { get; } = [];

    /// <summary>How often a leader says that it leads; at least 10 ms. Default: 100 ms.</summary>
    public TimeSpan HeartbeatInterval { get; set; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// How long the others wait for a silent leader before they elect another one, at least; from 5 heartbeats to 50 s.
    /// Default: 1 s.
    /// </summary>
    public TimeSpan ElectionTimeout { get; set; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// 0 to 100: the healthy voter with the highest priority leads, one with 0 only if no other can. Default 1.
    /// </summary>
    public int LeaderPriority { get; set; } = Node.NodeOptions.LeaderPriorityDefault;

    /// <summary>Whether a leader hands over to a voter that would commit much faster. Default true.</summary>
    public bool MovesLeaderForLatency { get; set; } = true;

    /// <summary>
    /// How long a request over HTTP, or a call for a text or JSON key, may wait for a leader or a quorum; at most
    /// 5 min. Default: 5 s. The methods of <see cref="Node.IKvorum"/> itself bring their own limit.
    /// </summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Bytes the state may take in memory; above it the cluster refuses puts (alarm NOSPACE). Default: half of what the
    /// process may use.
    /// </summary>
    public long? EngineBytesMax { get; set; }

    /// <inheritdoc cref="ServerOptions.RequestBytesMax"/>
    public long RequestBytesMax { get; set; } = Kv.KvLimits.ValueBytesMax;

    /// <inheritdoc cref="ServerOptions.TxnOperationsMax"/>
    public long TxnOperationsMax { get; set; } = Kv.Txn.OperationsMax;

    /// <summary>Old revisions are forgotten after this long. Default: only when space runs out.</summary>
    public TimeSpan? HistoryAge { get; set; }

    /// <summary>
    /// All but so many of the newest revisions are forgotten; not together with <see cref="HistoryAge"/>. Default: none
    /// are.
    /// </summary>
    public long? HistoryRevisions { get; set; }

    /// <inheritdoc cref="ServerOptions.KeepsAllHistory"/>
    public bool KeepsAllHistory { get; set; }

    /// <summary>The directory for scheduled backups, relative to the content root. Default: no backups.</summary>
    public string? BackupPath { get; set; }

    /// <summary>Time between backups, from 1 second to 366 days. Default: 1 hour.</summary>
    public TimeSpan? BackupInterval { get; set; }

    /// <summary>How many of its backups this node keeps, from 1 to 10,000. Default: 24.</summary>
    public int? BackupsKept { get; set; }

    /// <summary>Tokens, password hashing, the audit log, and credentials for joining.</summary>
    public AuthOptions Auth { get; set; } = new();

    /// <summary>Log bytes after which the state is written down as a whole. Default: 256 MiB.</summary>
    public long SnapshotLogBytes { get; set; } = 256L * 1024 * 1024;

    /// <summary>
    /// Bytes of one file of the log, of which there are two at least. Default: 16 MiB, a quarter of what a server
    /// takes.
    /// </summary>
    public long WalSegmentBytes { get; set; } = 16L * 1024 * 1024;

    /// <summary>
    /// Origins, such as <c>https://shop.example</c>, whose pages may use this node from a browser; "*" for any. Name
    /// the program's own when it is no address but a name. Default: none.
    /// </summary>
    public List<string> AllowedOrigins { get; } = [];

    /// <summary>For <see cref="ClientUrls"/> that begin with https://.</summary>
    public TlsFiles ClientTls { get; set; } = new();

    /// <summary>For peer URLs that begin with https://, on both ends.</summary>
    public TlsFiles PeerTls { get; set; } = new();

    /// <summary>
    /// Peers and clients may speak clear text beyond the loopback address: who is on that network can read and write.
    /// </summary>
    public bool AllowInsecure { get; set; }
}
