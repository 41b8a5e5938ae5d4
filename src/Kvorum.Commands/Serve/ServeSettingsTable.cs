using Kvorum.Commands.Client;
using Kvorum.Server;

namespace Kvorum.Commands.Serve;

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
        new("data-dir", "DIR", "Data directory; created if missing.", "NAME.kvorum",
            (settings, text) => settings with { DataDir = SettingText.DataDirectory(text) })
        { IsVerbatim = true },
        new("wal-dir", "DIR", "Separate directory for the log; set at the first start.", "none",
            (settings, text) => settings with { WalDir = SettingText.File(text) }),
        new("listen-client-urls", "URLS", "URLs to listen on for clients.", "http://127.0.0.1:2379",
            (settings, text) => settings with { ListenClientUrls = SettingText.OwnUrls(text) }),
        new("advertise-client-urls", "URLS", "Client URLs to advertise.", "the listen URLs",
            (settings, text) => settings with { AdvertiseClientUrls = SettingText.OwnUrls(text) }),
        new("listen-peer-urls", "URLS", "URLs to listen on for peers.", "http://127.0.0.1:2380",
            (settings, text) => settings with { ListenPeerUrls = SettingText.OwnUrls(text) }),
        new("initial-advertise-peer-urls", "URLS", "Peer URLs to advertise.", "the listen URLs",
            (settings, text) => settings with { InitialAdvertisePeerUrls = SettingText.OwnUrls(text) }),
        new("initial-cluster", "N1=URL,N2=URL", "All nodes of a new cluster and their peer URLs.", "this node alone",
            (settings, text) => settings with { InitialCluster = SettingText.Members(text) }),
        new("join", "URLS", "Client URLs of a cluster to join; needed only at first start.", "none",
            (settings, text) =>
                settings with { Join = SettingText.Endpoints(text, settings.ListenClientUrls[0].Scheme == "https") }),
        new("initial-cluster-state", "new|existing", "'existing' if this node was added to a running cluster.", "new",
            (settings, text) => settings with { InitialClusterState = SettingText.OneOf<ClusterState>(text) }),
        new("initial-cluster-token", "TOKEN", "Distinguishes clusters with the same members.", "kvorum-cluster",
            (settings, text) => settings with { InitialClusterToken = SettingText.NotEmpty(text, "a token") })
        { IsVerbatim = true },
        Switch("force-new-cluster", "Make this node's data a new cluster of one.",
            (settings, isOn) => settings with { ForcesNewCluster = isOn }),
        .. ClientPort(),
        new("heartbeat-interval", "MS", "Time between a leader's heartbeats.", "100",
            (settings, text) => settings with { HeartbeatInterval = Amount.Duration(text, 10, 10_000) }),
        new("election-timeout", "MS", "Time without a heartbeat before an election starts.", "1000",
            (settings, text) => settings with { ElectionTimeout = Amount.Duration(text, 50, 50_000) }),
        new("request-timeout", "MS", "How long a request may wait for a leader or a quorum.", "5000",
            (settings, text) => settings with { RequestTimeout = Amount.Duration(text, 10, 300_000) }),
        .. RaftLog(),
        .. Engine(),
        new("quota-backend-bytes", "BYTES", "Data size above which puts fail; -1: no limit.",
            "half the memory; none on RocksDB",
            (settings, text) => settings with { QuotaBackendBytes = Amount.Quota(text) }),
        new("auto-compaction-mode", "periodic|revision", "Unit of --auto-compaction-retention.", "periodic",
            (settings, text) => settings with { AutoCompactionMode = SettingText.OneOf<CompactionMode>(text) }),
        new("auto-compaction-retention", "TIME|COUNT", "History to keep: hours, 1h30m or revisions; 0: all.",
            "what fits; 0 as etcd",
            (settings, text) => settings with { AutoCompactionRetention = text }),
        new("cors", "ORIGINS", "Origins allowed to make browser requests, or *.", "none",
            (settings, text) => settings with { Cors = SettingText.Origins(text) }),
        .. TlsSettings.All,
        new("allow-insecure", "true|false", "Allow plaintext on non-loopback addresses.", "false",
            (settings, text) => settings with { AllowInsecure = SettingText.Boolean(text) })
        { IsSwitch = true },
        .. Backup(),
        .. Mirror(),
        .. Auth(),
        .. Lab(),
        new("log-outputs", "OUTPUTS", "Where the log goes: stderr, stdout or files.", "stderr",
            (settings, text) => settings with { LogOutputs = LogOutputs.Parse(text) }),
        new("log-format", "text|json", "Format of the log.", "text; json as etcd",
            (settings, text) =>
                settings with { LogFormat = text == "console" ? LogFormat.Text : SettingText.OneOf<LogFormat>(text) }),
        new("log-level", "LEVEL", "trace, debug, info, warn, error or none.", "info",
            (settings, text) => settings with { LogLevel = SettingText.Level(text) }),
    ];

    public static Setting? Find(string name) => All.FirstOrDefault(setting => setting.Name == name);

    public static Setting Switch(string name, string summary, Func<ServeSettings, bool, ServeSettings> read) =>
        new(name, "true|false", summary, "false", (settings, text) => read(settings, SettingText.Boolean(text)))
        {
            IsSwitch = true,
        };

    private static Setting[] ClientPort() =>
    [
        new("listen-client-http-urls", "URLS", "More client URLs, which serve no gRPC.", "none",
            (settings, text) => settings.WithClientPort(port => port with { HttpUrls = SettingText.OwnUrls(text) })),
        new("listen-metrics-urls", "URLS", "URLs that serve only metrics and health checks.", "none",
            (settings, text) => settings.WithClientPort(port => port with { MetricsUrls = SettingText.OwnUrls(text) })),
        new("host-whitelist", "HOSTS", "Host headers allowed in plaintext HTTP requests.", "*",
            (settings, text) => settings.WithClientPort(port => port with { AllowedHosts = SettingText.Words(text) })),
        Switch("enable-grpc-gateway", "Serve etcd's JSON gateway under /v3/.",
            (settings, isOn) => settings.WithClientPort(port => port with { HasGateway = isOn })) with
        {
            DefaultText = "true",
        },
        new("max-request-bytes", "BYTES", "The largest request, up to 32MiB.", "1536KiB",
            (settings, text) => settings with { RequestBytesMax = Amount.Bytes(text, 1, long.MaxValue) }),
        new("max-txn-ops", "COUNT", "Operations in a transaction's branch, up to 65535.", "128",
            (settings, text) => settings with { TxnOperationsMax = Amount.Count(text, 1, long.MaxValue) }),
        new("max-concurrent-streams", "COUNT", "HTTP/2 streams per connection; 0: as memory allows.", "0",
            (settings, text) =>
                settings.WithClientPort(port => port with { StreamsMax = Amount.Count(text, 0, uint.MaxValue) })),
        new("grpc-keepalive-interval", "TIME", "Silence before a client is pinged; 0: never.", "4m",
            (settings, text) => settings.WithClientPort(
                port => port with { PingDelay = Amount.GoDuration(text, TimeSpan.FromSeconds(1)) })),
        new("grpc-keepalive-timeout", "TIME", "How long the client may take to respond; 0: no pings.", "1m",
            (settings, text) => settings.WithClientPort(
                port => port with { PingTimeout = Amount.GoDuration(text, TimeSpan.FromSeconds(1)) })),
        new("watch-progress-notify-interval", "TIME", "Time between progress notifications of an idle watch.", "10m",
            (settings, text) =>
                settings with { WatchProgressInterval = Amount.GoDuration(text, TimeSpan.FromMilliseconds(100)) }),
    ];

    private static Setting[] RaftLog() =>
    [
        new("snapshot-log-bytes", "BYTES", "Log bytes after which a snapshot is taken.", "256MiB",
            (settings, text) => settings with { SnapshotLogBytes = Amount.Bytes(text, 4 << 10, 1L << 40) }),
        new("snapshot-count", "COUNT", "Log entries after which a snapshot is taken; 0: by bytes only.", "0",
            (settings, text) => settings with { SnapshotCount = Amount.Count(text, 0, long.MaxValue) }),
        new("trailing-entries", "COUNT", "Applied entries kept in the log before a snapshot.", "10000",
            (settings, text) => settings with { TrailingEntries = (ulong)Amount.Count(text, 0, 100_000_000) }),
        new("wal-segment-bytes", "BYTES", "Largest size of a log segment; the first has 1 MiB.", "64MiB",
            (settings, text) => settings with { WalSegmentBytes = Amount.Bytes(text, 64 << 10, 1L << 30) }),
        new("snapshot-bytes-per-second", "BYTES", "Total rate limit for sending snapshots to peers.", "64MiB",
            (settings, text) => settings with
            {
                SnapshotBytesPerSecond = Amount.Bytes(text, 64 << 10, 1L << 40),
            }),
        new("slow-sync-max", "MS", "Sync latency above which a leader yields to a faster voter.", "500",
            (settings, text) => settings with { SlowSyncMax = Amount.Duration(text, 10, 300_000) }),
        new("leader-priority", "0..100", "The healthy voter with the highest leads; 0: only if no other can.", "1",
            (settings, text) =>
                settings with { LeaderPriority = (int)Amount.Count(text, 0, Node.NodeOptions.LeaderPriorityMax) }),
        new("leader-latency-moves", "true|false", "Yield leadership to a voter that would commit much faster.", "true",
            (settings, text) => settings with { MovesLeaderForLatency = SettingText.Boolean(text) })
        { IsSwitch = true },
    ];

    private static Setting[] Engine() =>
    [
        new("engine", "memory|rocksdb", "Storage engine.", "unchanged, or memory",
            (settings, text) => settings with { Engine = SettingText.OneOf<EngineKind>(text) }),
        new("engine-cache-bytes", "BYTES", "RocksDB block cache size.",
            "256MiB, at most 1/12 of memory",
            (settings, text) => settings with { EngineCacheBytes = Amount.Bytes(text, 1 << 20, 1L << 40) }),
        new("engine-buffer-bytes", "BYTES", "RocksDB write buffer size.",
            "64MiB, at most 1/48 of memory",
            (settings, text) => settings with { EngineBufferBytes = Amount.Bytes(text, 64 << 10, 1L << 34) }),
    ];

    private static Setting[] Backup() =>
    [
        new("backup-dir", "DIR", "Directory for scheduled backups; created if missing.", "none",
            (settings, text) => settings with { BackupDir = SettingText.NotEmpty(text, "a directory") }),
        new("backup-interval", "TIME", "Time between backups, such as 30m or 24h.", "1h",
            (settings, text) => settings with { BackupInterval = Amount.Interval(text) }),
        new("backup-keep", "COUNT", "How many of its backups this node keeps.", "24",
            (settings, text) => settings with { BackupKeep = (int)Amount.Count(text, 1, BackupSettings.KeptMax) }),
    ];

    private static Setting[] Mirror() =>
    [
        new("mirror", "redis://HOST:PORT", "Redis server that mirrors this node's data.", "none",
            (settings, text) => settings with { Mirror = SettingText.Mirror(text) }),
        new("mirror-compare-interval", "MS", "Interval between full comparisons of the mirror.", "10m",
            (settings, text) =>
                settings with { MirrorCompareInterval = Amount.Duration(text, 1_000, 86_400_000) }),
    ];

    private static Setting[] Auth() =>
    [
        new("auth-token", "simple|jwt,...", "Token type; jwt takes sign-method, priv-key, pub-key and ttl.", "simple",
            (settings, text) => settings.WithAuth(auth => auth with { Token = text })),
        new("auth-token-ttl", "SECONDS", "Lifetime of a simple token after its last use.", "300",
            (settings, text) => settings.WithAuth(
                auth => auth with { TokenTtl = TimeSpan.FromSeconds(Amount.Seconds(text, 1, int.MaxValue)) })),
        new("bcrypt-cost", "COST", "bcrypt cost of new passwords.", "10",
            (settings, text) => settings.WithAuth(
                auth => auth with { BcryptCost = (int)Amount.Count(text, 4, 31) })),
        new("audit-log", "FILE", "Record administration, logins and refusals as JSON lines.", "none",
            (settings, text) => settings.WithAuth(auth => auth with { AuditLogPath = text })),
        new("audit-writes", "true|false", "Also record writes in the audit log.", "false",
            (settings, text) => settings.WithAuth(auth => auth with { AuditsWrites = SettingText.Boolean(text) }))
        { IsSwitch = true },
        new("require-auth", "true|false", "Refuse clients while authentication is off.", "false",
            (settings, text) => settings.WithAuth(auth => auth with { IsRequired = SettingText.Boolean(text) }))
        { IsSwitch = true },
        new("await-auth", "true|false", "Refuse clients until authentication is first enabled.", "false",
            (settings, text) => settings.WithAuth(auth => auth with { IsAwaited = SettingText.Boolean(text) }))
        { IsSwitch = true },
        new("join-user", "NAME", "User with the root role, for --join.", "root",
            (settings, text) => settings.WithAuth(auth => auth with { JoinUser = text })),
        new("join-password", "PASSWORD", "That user's password; prefer the variable or a file.", "none",
            (settings, text) => settings.WithAuth(auth => auth with { JoinPassword = text.TrimEnd('\r', '\n') }))
        { IsVerbatim = true },
        new("join-password-file", "FILE", "File with that password; overrides --join-password.", "none",
            (settings, text) => settings.WithAuth(auth =>
                auth with { JoinPassword = PasswordFile.Read("--join-password-file", SettingText.File(text)) })),
    ];

    private static Setting[] Lab() =>
    [
        new("lab", "true|false", "Enable fault injection; not for production data.", "false",
            (settings, text) => settings with { HasLab = SettingText.Boolean(text) })
        { IsSwitch = true },
        new("lab-remote", "true|false", "Allow fault injection from other machines; needs --lab.", "false",
            (settings, text) => settings with { IsLabRemote = SettingText.Boolean(text) })
        { IsSwitch = true },
    ];
}
