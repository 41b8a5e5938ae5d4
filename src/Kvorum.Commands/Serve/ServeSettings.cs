using System.Net.Security;
using System.Security.Authentication;
using Kvorum.Commands.Client;
using Kvorum.RocksDb;
using Kvorum.Server;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>How log lines look.</summary>
internal enum LogFormat
{
    Text = 0,
    Json = 1,
}

/// <summary>What the retention of history counts.</summary>
internal enum CompactionMode
{
    Periodic = 0,
    Revision = 1,
}

/// <summary>Whether this start may begin a cluster.</summary>
internal enum ClusterState
{
    /// <summary>An empty directory begins a new cluster; a filled one continues.</summary>
    New = 0,

    /// <summary>The cluster runs already: a node with an empty directory asks it who it is.</summary>
    Existing = 1,
}

/// <summary>
/// Everything 'serve' can be told, typed. What follows from other settings is null until <see cref="Complete"/>.
/// </summary>
internal sealed record ServeSettings
{
    public string Name { get; init; } = "default";

    public string? DataDir { get; init; }

    public string DefaultDataDir => $"{Name}.kvorum";

    public string? WalDir { get; init; }

    public bool ForcesNewCluster { get; init; }

    public IReadOnlyList<Uri> ListenClientUrls { get; init; } = [new("http://127.0.0.1:2379")];

    public IReadOnlyList<Uri>? AdvertiseClientUrls { get; init; }

    public ClientPortOptions ClientPort { get; init; } = new();

    /// <summary>Zero: the server's default.</summary>
    public TimeSpan WatchProgressInterval { get; init; }

    public IReadOnlyList<Uri> ListenPeerUrls { get; init; } = [new("http://127.0.0.1:2380")];

    public IReadOnlyList<Uri>? InitialAdvertisePeerUrls { get; init; }

    public IReadOnlyList<ClusterMember>? InitialCluster { get; init; }

    public ClusterState InitialClusterState { get; init; } = ClusterState.New;

    public IReadOnlyList<Uri> Join { get; init; } = [];

    public string InitialClusterToken { get; init; } = "kvorum-cluster";

    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(5);

    public long SnapshotLogBytes { get; init; } = 256L * 1024 * 1024;

    public long SnapshotCount { get; init; }

    public long RequestBytesMax { get; init; } = Kv.KvLimits.ValueBytesMax;

    public long TxnOperationsMax { get; init; } = Kv.Txn.OperationsMax;

    public ulong TrailingEntries { get; init; } = 10_000;

    public long WalSegmentBytes { get; init; } = 64L * 1024 * 1024;

    public long SnapshotBytesPerSecond { get; init; } = 64L * 1024 * 1024;

    public TimeSpan SlowSyncMax { get; init; } = TimeSpan.FromMilliseconds(500);

    public int LeaderPriority { get; init; } = Node.NodeOptions.LeaderPriorityDefault;

    public bool MovesLeaderForLatency { get; init; } = true;

    /// <summary>Null: as the directory has it, or in memory.</summary>
    public EngineKind? Engine { get; init; }

    /// <summary>What an engine on disk keeps in memory of what it read.</summary>
    public long EngineCacheBytes { get; init; } = new RocksOptions().BlockCacheBytes;

    /// <summary>What it gathers in memory before it writes a file.</summary>
    public long EngineBufferBytes { get; init; } = new RocksOptions().WriteBufferBytes;

    /// <summary>Null: half of the memory, or any on disk; <see cref="long.MaxValue"/>: any.</summary>
    public long? QuotaBackendBytes { get; init; }

    public CompactionMode AutoCompactionMode { get; init; } = CompactionMode.Periodic;

    /// <summary>As given: what it means depends on the mode. Null: as much history as fits.</summary>
    public string? AutoCompactionRetention { get; init; }

    public bool KeepsSpaceAlarm { get; private init; }

    /// <summary>History older than this is compacted; null until <see cref="Complete"/>, and for never.</summary>
    public TimeSpan? HistoryAge { get; private init; }

    /// <summary>So many revisions are kept; null until <see cref="Complete"/>, and for all.</summary>
    public long? HistoryRevisions { get; private init; }

    /// <summary>Whose pages may use the client port from a browser.</summary>
    public IReadOnlyList<string> Cors { get; init; } = [];

    public TlsFiles ClientTls { get; init; } = new();

    public TlsFiles PeerTls { get; init; } = new();

    public SslProtocols TlsMinVersion { get; init; } = SslProtocols.Tls12;

    public SslProtocols TlsMaxVersion { get; init; } = SslProtocols.Tls13;

    public IReadOnlyList<TlsCipherSuite> CipherSuites { get; init; } = [];

    public int SelfSignedYears { get; init; } = 1;

    public bool AllowInsecure { get; init; }

    /// <summary>People may break this node on purpose.</summary>
    public bool HasLab { get; init; }

    /// <summary>From other machines, too.</summary>
    public bool IsLabRemote { get; init; }

    /// <summary>The URL of a Redis server that is kept equal to this node.</summary>
    public string? Mirror { get; init; }

    public TimeSpan MirrorCompareInterval { get; init; } = TimeSpan.FromMinutes(10);

    public string? BackupDir { get; init; }

    public TimeSpan? BackupInterval { get; init; }

    public int? BackupKeep { get; init; }

    public AuthOptions Auth { get; init; } = new();

    public LogFormat LogFormat { get; init; } = LogFormat.Text;

    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    public IReadOnlyList<string> LogOutputs { get; init; } = [Serve.LogOutputs.StandardError];

    public ServeSettings WithClientPort(Func<ClientPortOptions, ClientPortOptions> change) =>
        this with { ClientPort = change(ClientPort) };

    public ServeSettings WithClientTls(Func<TlsFiles, TlsFiles> change) => this with { ClientTls = change(ClientTls) };

    public ServeSettings WithAuth(Func<AuthOptions, AuthOptions> change) => this with { Auth = change(Auth) };

    public ServeSettings WithPeerTls(Func<TlsFiles, TlsFiles> change) => this with { PeerTls = change(PeerTls) };

    /// <summary>
    /// etcd serves plaintext on any address, and has other defaults for its log, history, peer URL and data
    /// directory. That directory is used if it exists, so that etcd's data is noticed.
    /// </summary>
    public ServeSettings WithEtcdDefaults(Func<string, bool> isGiven) => this with
    {
        AllowInsecure = AllowInsecure || !isGiven("allow-insecure"),
        AutoCompactionRetention = AutoCompactionRetention ?? "0",
        KeepsSpaceAlarm = true,
        LogFormat = isGiven("log-format") ? LogFormat : LogFormat.Json,
        MovesLeaderForLatency = MovesLeaderForLatency && isGiven("leader-latency-moves"),
        DataDir = DataDir
            ?? (Directory.Exists($"{Name}.etcd") && !DataPathCheck.HoldsNode(DefaultDataDir) ? $"{Name}.etcd" : null),
        InitialAdvertisePeerUrls = InitialAdvertisePeerUrls
            ?? (InitialCluster?.FirstOrDefault(member => member.Name == Name) is { } self ? [self.PeerUrl] : null),
    };

    /// <summary>Fills in what follows from other settings, and says what does not fit together.</summary>
    public ServeSettings Complete(ICollection<string> errors)
    {
        var advertisedPeers = InitialAdvertisePeerUrls ?? ListenPeerUrls;
        var cluster = InitialCluster is null
            ? [new ClusterMember(Name, advertisedPeers[0])]
            : UpdateOwnEntry(InitialCluster, advertisedPeers);

        var self = cluster.FirstOrDefault(member => member.Name == Name);
        if (self is null)
        {
            errors.Add(
                $"--initial-cluster: expected a member named '{Name}' (the --name of this node), "
                + $"found only {string.Join(", ", cluster.Select(member => $"'{member.Name}'"))}");
        }
        else if (!advertisedPeers.Contains(self.PeerUrl))
        {
            errors.Add(
                $"--initial-cluster: expected '{Name}' at one of its --initial-advertise-peer-urls "
                + $"({string.Join(", ", advertisedPeers.Select(UrlText))}), found {UrlText(self.PeerUrl)}"
                + (DataPathCheck.HoldsNode(DataDir ?? DefaultDataDir)
                    ? ". To move this member, set --initial-advertise-peer-urls to its new URL"
                    : ""));
        }

        if (Join.Count > 0 && (InitialCluster is { Count: > 1 } || InitialClusterState is ClusterState.Existing))
        {
            errors.Add(
                "--join: cannot be combined with --initial-cluster or --initial-cluster-state existing");
        }

        if (ListenClientUrls.Intersect(ListenPeerUrls).FirstOrDefault(url => url.Port != 0) is { } both)
        {
            errors.Add(
                $"--listen-peer-urls: expected ports that differ from --listen-client-urls, found {UrlText(both)} in "
                + "both");
        }

        if (ElectionTimeout < 5 * HeartbeatInterval)
        {
            errors.Add(
                "--election-timeout: expected at least 5 times --heartbeat-interval "
                + $"({HeartbeatInterval.TotalMilliseconds} ms), found {ElectionTimeout.TotalMilliseconds} ms");
        }

        if (IsLabRemote && !HasLab)
        {
            errors.Add("--lab-remote: requires --lab");
        }

        if (TlsMinVersion > TlsMaxVersion)
        {
            errors.Add("--tls-min-version: expected at most --tls-max-version, found TLS1.3");
        }

        var (age, revisions) = Retention(errors);
        return this with
        {
            HistoryAge = age,
            HistoryRevisions = revisions,
            DataDir = DataDir ?? DefaultDataDir,
            AdvertiseClientUrls = AdvertiseClientUrls ?? ListenClientUrls,
            InitialAdvertisePeerUrls = advertisedPeers,
            InitialCluster = cluster,
        };
    }

    /// <summary>The same for the server; call on completed settings only.</summary>
    /// <param name="askOwner">
    /// Takes a line for whoever started this process and can kill, pause and restart others; null for nobody.
    /// </param>
    public ServerOptions ToServerOptions(Action<string>? askOwner = null) => new()
    {
        Name = Name,
        DataPath = Path.GetFullPath(Required(DataDir)),
        WalPath = WalDir,
        ForcesNewCluster = ForcesNewCluster,
        ListenClientUrls = ListenClientUrls,
        ClientPort = ClientPort,
        WatchProgressInterval =
            WatchProgressInterval > TimeSpan.Zero ? WatchProgressInterval : ServerLimits.WatchProgressIntervalDefault,
        AdvertiseClientUrls = Required(AdvertiseClientUrls),
        ListenPeerUrls = ListenPeerUrls,
        InitialCluster = Required(InitialCluster),
        InitialClusterToken = InitialClusterToken,
        JoinUrls = Join,
        IsExistingCluster = InitialClusterState is ClusterState.Existing,
        HeartbeatInterval = HeartbeatInterval,
        ElectionTimeout = ElectionTimeout,
        RequestTimeout = RequestTimeout,
        SnapshotLogBytes = SnapshotLogBytes,
        RequestBytesMax = RequestBytesMax,
        TxnOperationsMax = TxnOperationsMax,
        SnapshotEntries = SnapshotCount > 0 ? SnapshotCount : null,
        TrailingEntries = TrailingEntries,
        WalSegmentBytes = WalSegmentBytes,
        SnapshotBytesPerSecond = SnapshotBytesPerSecond,
        SlowSyncMax = SlowSyncMax,
        LeaderPriority = LeaderPriority,
        MovesLeaderForLatency = MovesLeaderForLatency,
        Engine = EngineChoice.Of(
            Engine, Path.GetFullPath(Required(DataDir)),
            new RocksOptions
            {
                BlockCacheBytes = EngineCacheBytes,
                WriteBufferBytes = EngineBufferBytes,
                ReclaimAboveBytes = QuotaBackendBytes ?? long.MaxValue,
            }),
        EngineBytesMax = QuotaBackendBytes,
        HistoryAge = HistoryAge,
        HistoryRevisions = HistoryRevisions,
        KeepsAllHistory = AutoCompactionRetention is not null,
        KeepsSpaceAlarm = KeepsSpaceAlarm,
        AllowedOrigins = Cors,
        ClientTls = WithSharedTls(ClientTls),
        PeerTls = WithSharedTls(PeerTls),
        AllowInsecure = AllowInsecure,
        BackupPath = BackupDir,
        BackupInterval = BackupInterval,
        BackupsKept = BackupKeep,
        Auth = Auth,
        Mirror = Mirror,
        MirrorCompareInterval = MirrorCompareInterval,
        Lab = HasLab ? new LabOptions { IsOpenToRemote = IsLabRemote, AskOwner = askOwner } : null,
    };

    /// <summary>A URL as people write it: without the slash at the end.</summary>
    public static string UrlText(Uri url) =>
        SocketUrl.IsUnix(url) ? url.OriginalString : url.GetLeftPart(UriPartial.Authority);

    /// <summary>
    /// etcd ignores the initial cluster of a node that has data, so runbooks keep the old entry when they rename the
    /// node or change its peer URL. A listen URL alone never moves a node to another host or port.
    /// </summary>
    private IReadOnlyList<ClusterMember> UpdateOwnEntry(IReadOnlyList<ClusterMember> cluster, IReadOnlyList<Uri> own)
    {
        var named = cluster.FirstOrDefault(member => member.Name == Name);
        var entry = named ?? cluster.FirstOrDefault(member => AtAddressOf(member) is not null);
        if (entry is null || (named is not null && own.Contains(named.PeerUrl))
            || !DataPathCheck.HoldsNode(DataDir ?? DefaultDataDir))
        {
            return cluster;
        }

        return (AtAddressOf(entry) ?? InitialAdvertisePeerUrls?[0]) is { } url
            ? [.. cluster.Select(member => member == entry ? new ClusterMember(Name, url) : member)]
            : cluster;

        Uri? AtAddressOf(ClusterMember member) => own.Contains(member.PeerUrl) ? member.PeerUrl : own.FirstOrDefault(
            url => !SocketUrl.IsUnix(url) && (url.Host, url.Port) == (member.PeerUrl.Host, member.PeerUrl.Port));
    }

    private TlsFiles WithSharedTls(TlsFiles files) => files with
    {
        Versions = TlsMinVersion | TlsMaxVersion,
        CipherSuites = CipherSuites,
        SelfSignedYears = SelfSignedYears,
    };

    private (TimeSpan? Age, long? Revisions) Retention(ICollection<string> errors)
    {
        try
        {
            var (age, revisions) = AutoCompactionMode is CompactionMode.Periodic
                ? (Amount.Retention(AutoCompactionRetention ?? "0"), 0)
                : (TimeSpan.Zero, Amount.Count(AutoCompactionRetention ?? "0", 0, long.MaxValue));
            return (age > TimeSpan.Zero ? age : null, revisions > 0 ? revisions : null);
        }
        catch (FormatException e)
        {
            errors.Add($"--auto-compaction-retention: expected {e.Message}, found '{AutoCompactionRetention}'");
            return default;
        }
    }

    private static T Required<T>(T? value)
        where T : class =>
        value ?? throw new InvalidOperationException("The settings were not completed.");
}
