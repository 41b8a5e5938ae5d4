using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Settings;

namespace Kvorum.Server;

/// <summary>
/// Options of an embedded node. They are validated at startup, where an invalid one fails the start with its name and
/// the expected value. Later changes have no effect.
/// </summary>
public sealed class KvorumOptions
{
    /// <summary>
    /// This node's name, which is unique in its cluster: letters, digits and any of -_.:@+. Keep it stable, because the
    /// default data path contains it. Default: the name given to <c>AddKvorum</c>, or else "node". Required if
    /// <see cref="Members"/> lists other nodes.
    /// </summary>
    public string? Name { get; set; }

    /// <summary>
    /// The node's own data directory, absolute or relative to the content root. Choose one that deployments keep.
    /// A new node requires it, except in the Development environment. Default: "kvorum-data/NAME", or a temporary
    /// directory for a single node under <c>WebApplicationFactory</c>.
    /// </summary>
    public string? DataPath { get; set; }

    /// <summary>
    /// The URL at which other members reach this node, such as <c>http://10.0.0.1:2380</c>, on a port separate from the
    /// application's. Default: the entry for <see cref="Name"/> in <see cref="Members"/>. A single node uses any free
    /// loopback port.
    /// </summary>
    public Uri? PeerUrl { get; set; }

    /// <summary>The URL to listen on for peers. Default: <see cref="PeerUrl"/>.</summary>
    public Uri? PeerListenUrl { get; set; }

    /// <summary>
    /// The names and peer URLs of a new cluster's voters, at most 16. Every node must describe the same cluster;
    /// listing this node is optional. Default: empty, for a single-node cluster. Ignored after the first start, except
    /// for this node's own URL.
    /// </summary>
    public Dictionary<string, Uri> Members { get; } = new(StringComparer.Ordinal);

    /// <summary>
    /// Client URLs of a running cluster to join at the first start, including the prefix given to <c>MapKvorum</c>,
    /// such as <c>http://10.0.0.1:8080/kvorum</c>. Startup waits up to 60 s for a response. Default: empty, which forms
    /// a new cluster.
    /// </summary>
    public List<Uri> JoinUrls { get; } = [];

    /// <summary>
    /// Declares that the cluster of <see cref="Members"/> already exists. A node without data then never creates an
    /// empty cluster: it rejoins if the others have a quorum within 60 s, and otherwise fails to start. Default: false.
    /// </summary>
    public bool IsExistingCluster
    {
        get => Server.IsExistingCluster;
        set => Server = Server with { IsExistingCluster = value };
    }

    /// <summary>
    /// Distinguishes clusters with the same members; part of the cluster id. Default: "kvorum-cluster".
    /// </summary>
    public string ClusterToken
    {
        get => Server.InitialClusterToken;
        set => Server = Server with { InitialClusterToken = value };
    }

    /// <summary>
    /// Separates clusters whose other settings are equal, such as one manifest in two Kubernetes namespaces. Nodes with
    /// different scopes refuse each other. It is not stored, so a running cluster can get one. Default: none.
    /// </summary>
    public string? ClusterScope { get; set; }

    /// <summary>
    /// URLs on which the node serves clients itself, independently of the application's web server. They accept
    /// HTTP/1.1 and HTTP/2, with or without TLS, as <c>kvorum serve</c> does. Default: empty, so clients use the
    /// application's ports (<c>MapKvorum</c>).
    /// </summary>
    public List<Uri> ClientUrls { get; } = [];

    /// <summary>The client URLs advertised to members and clients. Default: <see cref="ClientUrls"/>.</summary>
    public List<Uri> AdvertiseClientUrls { get; } = [];

    /// <summary>The time between a leader's heartbeats; at least 10 ms. Default: 100 ms.</summary>
    public TimeSpan HeartbeatInterval
    {
        get => Server.HeartbeatInterval;
        set => Server = Server with { HeartbeatInterval = value };
    }

    /// <summary>
    /// The minimum time without a heartbeat before an election starts, from 5 heartbeats to 50 s. Default: 1 s.
    /// </summary>
    public TimeSpan ElectionTimeout
    {
        get => Server.ElectionTimeout;
        set => Server = Server with { ElectionTimeout = value };
    }

    /// <summary>
    /// This node's leader priority, from 0 to 100. The healthy voter with the highest priority leads, and a voter with
    /// 0 leads only if no other can. Default: 1.
    /// </summary>
    public int LeaderPriority
    {
        get => Server.Node.LeaderPriority;
        set => Server = Server.WithNode(node => node with { LeaderPriority = value });
    }

    /// <summary>Whether a leader transfers leadership to a voter that would commit much faster. Default true.</summary>
    public bool MovesLeaderForLatency
    {
        get => Server.Node.MovesLeaderForLatency;
        set => Server = Server.WithNode(node => node with { MovesLeaderForLatency = value });
    }

    /// <summary>
    /// How long a request may wait for a leader or a quorum; at most 5 min. Default: 5 s. It applies to network
    /// requests, and to in-process calls that read or write text or JSON values. The methods of
    /// <see cref="Node.IKvorum"/> take their own timeout.
    /// </summary>
    public TimeSpan RequestTimeout
    {
        get => Server.RequestTimeout;
        set => Server = Server with { RequestTimeout = value };
    }

    /// <summary>
    /// How long a node that has never had another member delays its start, so that a cluster which lists it can show
    /// that its disk was wiped. Default 1.5 s, at most 1 min. A node without a <see cref="PeerUrl"/> never waits.
    /// </summary>
    public TimeSpan FirstNodeWait
    {
        get => Server.FirstNodeWait;
        set => Server = Server with { FirstNodeWait = value };
    }

    /// <summary>
    /// The store's quota in bytes. Above it, the NOSPACE alarm makes the cluster refuse puts. Default: half of the
    /// process's memory limit, or no limit with RocksDB.
    /// </summary>
    public long? EngineBytesMax
    {
        get => Server.EngineBytesMax;
        set => Server = Server with { EngineBytesMax = value };
    }

    /// <inheritdoc cref="ServerOptions.RequestBytesMax"/>
    public long RequestBytesMax
    {
        get => Server.RequestBytesMax;
        set => Server = Server with { RequestBytesMax = value };
    }

    /// <inheritdoc cref="ServerOptions.TxnOperationsMax"/>
    public long TxnOperationsMax
    {
        get => Server.TxnOperationsMax;
        set => Server = Server with { TxnOperationsMax = value };
    }

    /// <summary>
    /// Automatic compaction discards history older than this. Default: history is kept until space runs out.
    /// </summary>
    public TimeSpan? HistoryAge
    {
        get => Server.Node.HistoryAge;
        set => Server = Server.WithNode(node => node with { HistoryAge = value });
    }

    /// <summary>
    /// The number of recent revisions that automatic compaction keeps. Cannot be combined with
    /// <see cref="HistoryAge"/>. Default: not set.
    /// </summary>
    public long? HistoryRevisions
    {
        get => Server.Node.HistoryRevisions;
        set => Server = Server.WithNode(node => node with { HistoryRevisions = value });
    }

    /// <inheritdoc cref="Node.NodeOptions.KeepsAllHistory"/>
    public bool KeepsAllHistory
    {
        get => Server.Node.KeepsAllHistory;
        set => Server = Server.WithNode(node => node with { KeepsAllHistory = value });
    }

    /// <inheritdoc cref="Node.NodeOptions.HistoryBytesMax"/>
    public long HistoryBytesMax
    {
        get => Server.Node.HistoryBytesMax;
        set => Server = Server.WithNode(node => node with { HistoryBytesMax = value });
    }

    /// <summary>The directory for scheduled backups, relative to the content root. Default: no backups.</summary>
    public string? BackupPath
    {
        get => BackupOptions.Of(Server).Path;
        set => Server = Server.With(BackupOptions.Of(Server) with { Path = value });
    }

    /// <summary>Time between backups, from 1 second to 366 days. Default: 1 hour.</summary>
    public TimeSpan? BackupInterval
    {
        get => BackupOptions.Of(Server).Interval;
        set => Server = Server.With(BackupOptions.Of(Server) with { Interval = value });
    }

    /// <summary>How many of its backups this node keeps, from 1 to 10,000. Default: 24.</summary>
    public int? BackupsKept
    {
        get => BackupOptions.Of(Server).Kept;
        set => Server = Server.With(BackupOptions.Of(Server) with { Kept = value });
    }

    /// <summary>
    /// The archive for continuous backup: a directory that all nodes share, relative to the content root.
    /// </summary>
    public string? Archive
    {
        get => ArchivingOptions.Of(Server).Location;
        set => Server = Server.With(ArchivingOptions.Of(Server) with { Location = value });
    }

    /// <summary>A file with the 32-byte key that encrypts the archive. Default: no encryption.</summary>
    public string? ArchiveKeyPath
    {
        get => ArchivingOptions.Of(Server).KeyPath;
        set => Server = Server.With(ArchivingOptions.Of(Server) with { KeyPath = value });
    }

    /// <summary>How far back the archive can restore, from 1 second to 10 years. Default: 7 days.</summary>
    public TimeSpan? ArchiveRetention
    {
        get => ArchivingOptions.Of(Server).Retention;
        set => Server = Server.With(ArchivingOptions.Of(Server) with { Retention = value });
    }

    /// <summary>The longest time between full backups in the archive, at least 1 second. Default: 1 day.</summary>
    public TimeSpan? ArchiveFullInterval
    {
        get => ArchivingOptions.Of(Server).FullInterval;
        set => Server = Server.With(ArchivingOptions.Of(Server) with { FullInterval = value });
    }

    /// <summary>
    /// The pause between writing one log file to the archive and the next, 100 ms to 5 s. Default: 400 ms.
    /// </summary>
    public TimeSpan? ArchiveInterval
    {
        get => ArchivingOptions.Of(Server).Interval;
        set => Server = Server.With(ArchivingOptions.Of(Server) with { Interval = value });
    }

    /// <summary>Tokens, password hashing, the audit log, and credentials for joining.</summary>
    public AuthOptions Auth
    {
        get => Server.Auth;
        set => Server = Server with { Auth = value };
    }

    /// <summary>
    /// The number of bytes by which the log may grow before a snapshot is taken. Low disk space lowers this limit. With
    /// the memory engine, the log must also have grown by the size of the last snapshot. Default: 256 MiB.
    /// </summary>
    public long SnapshotLogBytes
    {
        get => Server.Node.SnapshotLogBytes;
        set => Server = Server.WithNode(node => node with { SnapshotLogBytes = value });
    }

    /// <summary>
    /// The largest size of a log segment in bytes. The log has at least two segments. Default: 16 MiB, a quarter of a
    /// standalone server's default.
    /// </summary>
    public long WalSegmentBytes
    {
        get => Server.Node.WalSegmentBytes;
        set => Server = Server.WithNode(node => node with { WalSegmentBytes = value });
    }

    /// <summary>
    /// Origins, such as <c>https://shop.example</c>, that may make browser requests to this node; "*" for any. Include
    /// the application's own origin if it uses a host name instead of an IP address. Default: none.
    /// </summary>
    public List<string> AllowedOrigins { get; } = [];

    /// <summary>The TLS files for https:// URLs in <see cref="ClientUrls"/>.</summary>
    public TlsFiles ClientTls
    {
        get => Server.ClientTls;
        set => Server = Server with { ClientTls = value };
    }

    /// <summary>The TLS files for https:// peer URLs, for both incoming and outgoing connections.</summary>
    public TlsFiles PeerTls
    {
        get => Server.PeerTls;
        set => Server = Server with { PeerTls = value };
    }

    /// <summary>
    /// Allows plaintext for peers and clients, and a peer port without a CA, on addresses other than loopback. Anybody
    /// on that network can then read and write the data.
    /// </summary>
    public bool AllowInsecure
    {
        get => Server.AllowInsecure;
        set => Server = Server with { AllowInsecure = value };
    }

    /// <summary>
    /// Whether the JSON calls of <see cref="Node.IKvorum"/> and the node's own client refuse a value that would come
    /// back changed, as <see cref="Client.KvorumClientOptions.RefusesChangedValues"/> describes. Default: true.
    /// </summary>
    public bool RefusesChangedValues { get; set; } = true;

    /// <inheritdoc cref="Node.NodeOptions.HasStableLeadership"/>
    internal bool HasStableLeadership
    {
        get => Server.Node.HasStableLeadership;
        set => Server = Server.WithNode(node => node with { HasStableLeadership = value });
    }

    /// <summary>
    /// The one copy of the settings that the server takes unchanged. It is not public, because configuration binding
    /// would fill it.
    /// </summary>
    internal ServerOptions Server { get; private set; } =
        ServerOptions.Defaults.WithNode(node => node with { WalSegmentBytes = 16L * 1024 * 1024 });

    /// <summary>
    /// Replaces the memory engine. The package <c>Kvorum.RocksDb</c> calls this in <c>UseRocksDb</c>.
    /// </summary>
    /// <returns>The same options.</returns>
    internal KvorumOptions UseEngine(StorageEngine engine)
    {
        ArgumentNullException.ThrowIfNull(engine);
        Server = Server with { Engine = engine };
        return this;
    }

    /// <summary>Maps each flag to the name of its property.</summary>
    internal static readonly Dictionary<string, string> PropertyNames = new()
    {
        ["name"] = nameof(Name),
        ["data-dir"] = nameof(DataPath),
        ["initial-advertise-peer-urls"] = nameof(PeerUrl),
        ["listen-peer-urls"] = nameof(PeerListenUrl),
        ["initial-cluster"] = nameof(Members),
        ["initial-cluster-state"] = nameof(IsExistingCluster),
        ["initial-cluster-token"] = nameof(ClusterToken),
        ["cluster-scope"] = nameof(ClusterScope),
        ["join"] = nameof(JoinUrls),
        ["listen-client-urls"] = nameof(ClientUrls),
        ["advertise-client-urls"] = nameof(AdvertiseClientUrls),
        ["max-request-bytes"] = nameof(RequestBytesMax),
        ["max-txn-ops"] = nameof(TxnOperationsMax),
        ["heartbeat-interval"] = nameof(HeartbeatInterval),
        ["election-timeout"] = nameof(ElectionTimeout),
        ["request-timeout"] = nameof(RequestTimeout),
        ["first-node-wait"] = nameof(FirstNodeWait),
        ["snapshot-log-bytes"] = nameof(SnapshotLogBytes),
        ["wal-segment-bytes"] = nameof(WalSegmentBytes),
        ["leader-priority"] = nameof(LeaderPriority),
        ["quota-backend-bytes"] = nameof(EngineBytesMax),
        ["auto-compaction-retention"] = $"{nameof(HistoryAge)} or {nameof(HistoryRevisions)}",
        ["history-bytes"] = nameof(HistoryBytesMax),
        ["backup-dir"] = nameof(BackupPath),
        ["backup-interval"] = nameof(BackupInterval),
        ["backup-keep"] = nameof(BackupsKept),
        ["archive"] = nameof(Archive),
        ["archive-key-file"] = nameof(ArchiveKeyPath),
        ["archive-retention"] = nameof(ArchiveRetention),
        ["archive-full-interval"] = nameof(ArchiveFullInterval),
        ["archive-interval"] = nameof(ArchiveInterval),
        ["auth-token"] = $"{nameof(Auth)}.{nameof(AuthOptions.Token)}",
        ["auth-token-ttl"] = $"{nameof(Auth)}.{nameof(AuthOptions.TokenTtl)}",
        ["bcrypt-cost"] = $"{nameof(Auth)}.{nameof(AuthOptions.BcryptCost)}",
        ["audit-log"] = $"{nameof(Auth)}.{nameof(AuthOptions.AuditLogPath)}",
        ["audit-writes"] = $"{nameof(Auth)}.{nameof(AuthOptions.AuditsWrites)}",
        ["require-auth"] = $"{nameof(Auth)}.{nameof(AuthOptions.IsRequired)}",
        ["await-auth"] = $"{nameof(Auth)}.{nameof(AuthOptions.IsAwaited)}",
        ["join-user"] = $"{nameof(Auth)}.{nameof(AuthOptions.JoinUser)}",
        ["join-password-file"] = $"{nameof(Auth)}.{nameof(AuthOptions.JoinPassword)}",
        ["cors"] = nameof(AllowedOrigins),
        ["allow-insecure"] = nameof(AllowInsecure),
        ["cert-file"] = $"{nameof(ClientTls)}.{nameof(TlsFiles.CertificatePath)}",
        ["key-file"] = $"{nameof(ClientTls)}.{nameof(TlsFiles.KeyPath)}",
        ["trusted-ca-file"] = $"{nameof(ClientTls)}.{nameof(TlsFiles.TrustedCaPath)}",
        ["client-cert-auth"] = $"{nameof(ClientTls)}.{nameof(TlsFiles.DemandsCertificate)}",
        ["client-cert-allowed-cn"] = $"{nameof(ClientTls)}.{nameof(TlsFiles.AllowedCommonName)}",
        ["peer-cert-file"] = $"{nameof(PeerTls)}.{nameof(TlsFiles.CertificatePath)}",
        ["peer-key-file"] = $"{nameof(PeerTls)}.{nameof(TlsFiles.KeyPath)}",
        ["peer-trusted-ca-file"] = $"{nameof(PeerTls)}.{nameof(TlsFiles.TrustedCaPath)}",
        ["peer-client-cert-auth"] = $"{nameof(PeerTls)}.{nameof(TlsFiles.DemandsCertificate)}",
        ["peer-cert-allowed-cn"] = $"{nameof(PeerTls)}.{nameof(TlsFiles.AllowedCommonName)}",
    };
}
