using Kvorum.Server;

namespace Kvorum.Cli.Serve;

/// <summary>One setting: flag --<paramref name="Name"/>, environment KVORUM_NAME, key in the settings file.</summary>
/// <param name="Name">etcd's flag name without dashes, where etcd has the setting.</param>
/// <param name="ValueName">What stands for the value in --help.</param>
/// <param name="Summary">One line for --help.</param>
/// <param name="DefaultText">The default as --help shows it.</param>
/// <param name="Read">Puts the text into the settings; a <see cref="FormatException"/> says what was expected.</param>
internal sealed record Setting(
    string Name,
    string ValueName,
    string Summary,
    string DefaultText,
    Func<ServeSettings, string, ServeSettings> Read)
{
    /// <summary>A flag may stand without a value: then it is true.</summary>
    public bool IsSwitch { get; init; }

    /// <summary>The text is read with the quotes and white space around it: stored data may depend on them.</summary>
    public bool IsVerbatim { get; init; }

    public string Flag => $"--{Name}";

    public string Variable => $"KVORUM_{Name.Replace('-', '_').ToUpperInvariant()}";

    public string Clean(string text) => IsVerbatim ? text : TypedText.Clean(text);
}

/// <summary>All settings of 'serve', in the order of --help.</summary>
internal static class ServeSettingsTable
{
    public const string ConfigFile = "config-file";

    public static IReadOnlyList<Setting> All { get; } =
    [
        new("name", "NAME", "This node's name in the cluster.", "default",
            (settings, text) => settings with { Name = SettingText.Name(text) }),
        new("data-dir", "DIR", "Where this node keeps its data; made when missing.", "NAME.kvorum",
            (settings, text) => settings with { DataDir = SettingText.DataDirectory(text) })
        { IsVerbatim = true },
        new("listen-client-urls", "URLS", "Where clients connect.", "http://127.0.0.1:2379",
            (settings, text) => settings with { ListenClientUrls = SettingText.Urls(text) }),
        new("advertise-client-urls", "URLS", "What clients are told to connect to.", "the listening ones",
            (settings, text) => settings with { AdvertiseClientUrls = SettingText.Urls(text) }),
        new("listen-peer-urls", "URLS", "Where other nodes connect.", "http://127.0.0.1:2380",
            (settings, text) => settings with { ListenPeerUrls = SettingText.Urls(text) }),
        new("initial-advertise-peer-urls", "URLS", "What other nodes are told to connect to.", "the listening ones",
            (settings, text) => settings with { InitialAdvertisePeerUrls = SettingText.Urls(text) }),
        new("initial-cluster", "N1=URL,N2=URL", "All nodes of a new cluster and their peer URLs.", "this node alone",
            (settings, text) => settings with { InitialCluster = SettingText.Members(text) }),
        new("join", "URLS", "Client URLs of members to ask to be added by, once; not needed again.", "none",
            (settings, text) =>
                settings with { Join = SettingText.Endpoints(text, settings.ListenClientUrls[0].Scheme == "https") }),
        new("initial-cluster-state", "new|existing", "'existing': this node was added to a cluster that runs.", "new",
            (settings, text) => settings with { InitialClusterState = SettingText.OneOf<ClusterState>(text) }),
        new("initial-cluster-token", "TOKEN", "Keeps clusters apart that would look alike.", "kvorum-cluster",
            (settings, text) => settings with { InitialClusterToken = SettingText.NotEmpty(text, "a token") })
        { IsVerbatim = true },
        new("heartbeat-interval", "MS", "Time between a leader's heartbeats.", "100",
            (settings, text) => settings with { HeartbeatInterval = SettingText.Duration(text, 10, 10_000) }),
        new("election-timeout", "MS", "Silence of the leader after which nodes elect another.", "1000",
            (settings, text) => settings with { ElectionTimeout = SettingText.Duration(text, 50, 50_000) }),
        new("request-timeout", "MS", "How long a request may wait for a leader or a quorum.", "5000",
            (settings, text) => settings with { RequestTimeout = SettingText.Duration(text, 10, 300_000) }),
        new("snapshot-log-bytes", "BYTES", "Log bytes after which a snapshot is taken.", "256MiB",
            (settings, text) => settings with { SnapshotLogBytes = SettingText.Bytes(text, 4 << 10, 1L << 40) }),
        new("trailing-entries", "COUNT", "Applied entries kept in the log before a snapshot.", "10000",
            (settings, text) => settings with { TrailingEntries = (ulong)SettingText.Count(text, 0, 100_000_000) }),
        new("wal-segment-bytes", "BYTES", "Size of one log segment.", "64MiB",
            (settings, text) => settings with { WalSegmentBytes = SettingText.Bytes(text, 64 << 10, 1L << 30) }),
        new("snapshot-bytes-per-second", "BYTES", "Snapshot bytes sent to other nodes per second, in all.", "64MiB",
            (settings, text) => settings with
            {
                SnapshotBytesPerSecond = SettingText.Bytes(text, 64 << 10, 1L << 40),
            }),
        new("slow-sync-max", "MS", "A leader whose syncs take longer hands over, if a voter is caught up.", "500",
            (settings, text) => settings with { SlowSyncMax = SettingText.Duration(text, 10, 300_000) }),
        .. Engine(),
        new("quota-backend-bytes", "BYTES", "State above which an alarm refuses puts; -1: any size.", "half the memory",
            (settings, text) => settings with { QuotaBackendBytes = SettingText.Quota(text) }),
        new("auto-compaction-mode", "periodic|revision", "What --auto-compaction-retention counts.", "periodic",
            (settings, text) => settings with { AutoCompactionMode = SettingText.OneOf<CompactionMode>(text) }),
        new("auto-compaction-retention", "TIME|COUNT", "History kept: hours, 30m, 1h30m; or revisions. 0: all.", "0",
            (settings, text) => settings with { AutoCompactionRetention = text }),
        new("cors", "ORIGINS", "Pages that may use the client port from a browser, or *.", "none",
            (settings, text) => settings with { Cors = SettingText.Origins(text) }),
        .. Tls(),
        new("allow-insecure", "true|false", "Allow clear text on addresses other than loopback.", "false",
            (settings, text) => settings with { AllowInsecure = SettingText.Boolean(text) })
        { IsSwitch = true },
        .. Mirror(),
        new("lab", "true|false", "Let people break this node on purpose; not for data you need.", "false",
            (settings, text) => settings with { HasLab = SettingText.Boolean(text) })
        { IsSwitch = true },
        new("lab-remote", "true|false", "Let them do it from other machines, too; needs --lab.", "false",
            (settings, text) => settings with { IsLabRemote = SettingText.Boolean(text) })
        { IsSwitch = true },
        new("log-format", "text|json", "How log lines on stderr look.", "text",
            (settings, text) => settings with { LogFormat = SettingText.OneOf<LogFormat>(text) }),
        new("log-level", "LEVEL", "trace, debug, info, warn, error or none.", "info",
            (settings, text) => settings with { LogLevel = SettingText.Level(text) }),
    ];

    public static Setting? Find(string name) => All.FirstOrDefault(setting => setting.Name == name);

    private static Setting[] Engine() =>
    [
        new("engine", "memory|rocksdb", "Where rows are kept: in memory, or in files.", "as the data has, or memory",
            (settings, text) => settings with { Engine = SettingText.OneOf<EngineKind>(text) }),
        new("engine-cache-bytes", "BYTES", "Memory for what was read from files (rocksdb).",
            "256MiB, at most 1/12 of memory",
            (settings, text) => settings with { EngineCacheBytes = SettingText.Bytes(text, 1 << 20, 1L << 40) }),
        new("engine-buffer-bytes", "BYTES", "New rows gathered before they become a file (rocksdb).",
            "64MiB, at most 1/48 of memory",
            (settings, text) => settings with { EngineBufferBytes = SettingText.Bytes(text, 64 << 10, 1L << 34) }),
    ];

    private static Setting[] Mirror() =>
    [
        new("mirror", "redis://HOST:PORT", "A Redis server kept equal to this node's data.", "none",
            (settings, text) => settings with { Mirror = SettingText.Mirror(text) }),
        new("mirror-compare-interval", "MS", "How often it is compared with this node, key by key.", "10m",
            (settings, text) =>
                settings with { MirrorCompareInterval = SettingText.Duration(text, 1_000, 86_400_000) }),
    ];

    private static Setting[] Tls() =>
    [
        new("cert-file", "FILE", "The certificate shown to clients at https:// URLs (PEM).", "none",
            (settings, text) => settings.WithClientTls(tls => tls with { CertificatePath = SettingText.File(text) })),
        new("key-file", "FILE", "Its private key, without a password (PEM).", "none",
            (settings, text) => settings.WithClientTls(tls => tls with { KeyPath = SettingText.File(text) })),
        new("trusted-ca-file", "FILE", "Who vouches for clients; they must then show a certificate.", "none",
            (settings, text) => settings.WithClientTls(tls => tls with { TrustedCaPath = SettingText.File(text) })),
        new("client-cert-auth", "true|false", "Demand a certificate of clients; needs --trusted-ca-file.", "false",
            (settings, text) =>
                settings.WithClientTls(tls => tls with { DemandsCertificate = SettingText.Boolean(text) }))
        { IsSwitch = true },
        new("peer-cert-file", "FILE", "The certificate shown to other nodes at https:// URLs (PEM).", "none",
            (settings, text) => settings.WithPeerTls(tls => tls with { CertificatePath = SettingText.File(text) })),
        new("peer-key-file", "FILE", "Its private key, without a password (PEM).", "none",
            (settings, text) => settings.WithPeerTls(tls => tls with { KeyPath = SettingText.File(text) })),
        new("peer-trusted-ca-file", "FILE", "Who vouches for nodes; they must then show a certificate.", "the system's",
            (settings, text) => settings.WithPeerTls(tls => tls with { TrustedCaPath = SettingText.File(text) })),
        new("peer-client-cert-auth", "true|false", "Demand one of other nodes; needs --peer-trusted-ca-file.", "false",
            (settings, text) =>
                settings.WithPeerTls(tls => tls with { DemandsCertificate = SettingText.Boolean(text) }))
        { IsSwitch = true },
        new("peer-cert-allowed-cn", "NAME", "The only common name a certificate of another node may have.", "any",
            (settings, text) =>
                settings.WithPeerTls(tls => tls with { AllowedCommonName = SettingText.NotEmpty(text, "a name") })),
    ];
}
