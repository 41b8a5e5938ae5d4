using Kvorum.Server;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Buckets;
using Kvorum.Server.Input;
using Kvorum.Server.Mirror;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Serve;

/// <summary>
/// A node setting. It can be given as a flag (--data-dir), a variable (KVORUM_DATA_DIR) or a key in the settings file.
/// </summary>
/// <param name="Name">The flag's name without the leading dashes. It matches etcd's if etcd has the setting.</param>
/// <param name="ValueName">The value's placeholder in --help.</param>
/// <param name="Summary">One line for --help.</param>
/// <param name="DefaultText">The default as --help shows it.</param>
/// <param name="Read">Parses and applies a value; a <see cref="FormatException"/> names the expected input.</param>
internal sealed record Setting(
    string Name,
    string ValueName,
    string Summary,
    string DefaultText,
    Func<ServeSettings, string, ServeSettings> Read)
{
    /// <summary>Whether the flag may be given without a value, which means true.</summary>
    public bool IsSwitch { get; init; }

    /// <summary>
    /// Whether quotes and white space around the value are kept instead of trimmed. They are kept where existing data
    /// may depend on the exact text, such as the data directory's path.
    /// </summary>
    public bool IsVerbatim { get; init; }

    public string Flag => $"--{Name}";

    public string Variable => $"KVORUM_{Name.Replace('-', '_').ToUpperInvariant()}";

    public string Clean(string text) => IsVerbatim ? text : UserInputText.Clean(text);
}

/// <summary>All settings of 'serve', in the order of --help.</summary>
internal static class ServeSettingsTable
{
    public const string ConfigFile = "config-file";

    private static readonly ServerOptions Defaults = new ServeSettings().Server;

    public static IReadOnlyList<Setting> All { get; } =
    [
        OfServer("name", "NAME", "This node's name in the cluster.", Defaults.Name,
            (options, text) => options with { Name = SettingText.Name(text) }),
        new("data-dir", "DIR", "Data directory; created if missing.", "NAME.kvorum",
            (settings, text) => settings with { DataDir = SettingText.DataDirectory(text) })
        { IsVerbatim = true },
        OfServer("wal-dir", "DIR", "Separate directory for the log; set at the first start.", "none",
            (options, text) => options with { WalPath = SettingText.File(text) }),
        OfServer("listen-client-urls", "URLS", "URLs to listen on for clients.",
            ServeSettings.UrlText(Defaults.ListenClientUrls[0]),
            (options, text) => options with { ListenClientUrls = SettingText.OwnUrls(text) }),
        OfServer("advertise-client-urls", "URLS", "Client URLs to advertise.", "the listen URLs",
            (options, text) => options with { AdvertiseClientUrls = SettingText.OwnUrls(text) }),
        OfServer("listen-peer-urls", "URLS", "URLs to listen on for peers.",
            ServeSettings.UrlText(Defaults.ListenPeerUrls[0]),
            (options, text) => options with { ListenPeerUrls = SettingText.OwnUrls(text) }),
        new("initial-advertise-peer-urls", "URLS", "Peer URLs to advertise.", "the listen URLs",
            (settings, text) => settings with { InitialAdvertisePeerUrls = SettingText.OwnUrls(text) }),
        OfServer("initial-cluster", "N1=URL,N2=URL", "All nodes of a new cluster and their peer URLs.",
            "this node alone",
            (options, text) => options with { InitialCluster = SettingText.Members(text) }),
        OfServer("join", "URLS", "Client URLs of a cluster to join; needed only at first start.", "none",
            (options, text) =>
                options with { JoinUrls = SettingText.Endpoints(text, options.ListenClientUrls[0].Scheme == "https") }),
        Switch("auto-join", "Join the cluster that runs at the --initial-cluster URLs, if any.",
            (options, isOn) => options with { JoinsAutomatically = isOn }),
        OfServer("initial-cluster-state", "new|existing", "'existing' if this node was added to a running cluster.",
            "new",
            (options, text) =>
                options with { IsExistingCluster = SettingText.OneOf<ClusterState>(text) is ClusterState.Existing }),
        OfServer("initial-cluster-token", "TOKEN", "Distinguishes clusters with the same members.",
            Defaults.InitialClusterToken,
            (options, text) => options with { InitialClusterToken = SettingText.NotEmpty(text, "a token") }) with
        { IsVerbatim = true },
        OfServer("cluster-scope", "TEXT", "Nodes with different scopes refuse each other.", "none",
            (options, text) => options with
            {
                ClusterScope = ScopeName.IsValid(text) ? text : throw new FormatException(ScopeName.Expected),
            }),
        Switch("force-new-cluster", "Make this node's data a new cluster of one.",
            (options, isOn) => options with { ForcesNewCluster = isOn }),
        Switch("ignore-running-cluster", "Start restored or forced data beside its working cluster.",
            (options, isOn) => options with { IgnoresRunningCluster = isOn }),
        .. ClientPort(),
        .. ScalarSettings.Raft.Select(Scalar),
        .. Engine(),
        OfServer("quota-backend-bytes", "BYTES", "Data size above which puts fail; -1: no limit.",
            "half the memory; none on RocksDB",
            (options, text) => options with { EngineBytesMax = Amount.Quota(text) }),
        .. History(),
        OfServer("cors", "ORIGINS", "Origins allowed to make browser requests, or *.", "none",
            (options, text) => options with { AllowedOrigins = SettingText.Origins(text) }),
        .. TlsSettings.All,
        Switch("allow-insecure", "Allow plaintext and unchecked peers beyond loopback.",
            (options, isOn) => options with { AllowInsecure = isOn }),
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

    /// <summary>A setting that is a property of <see cref="ServerOptions"/>.</summary>
    public static Setting OfServer(
        string name, string value, string summary, string byDefault, Func<ServerOptions, string, ServerOptions> read) =>
        new(name, value, summary, byDefault,
            (settings, text) => settings with { Server = read(settings.Server, text) });

    public static Setting Switch(string name, string summary, Func<ServerOptions, bool, ServerOptions> set) =>
        OfServer(name, "true|false", summary, "false", (options, text) => set(options, SettingText.Boolean(text))) with
        { IsSwitch = true };

    private static Setting OfPort(
        string name, string value, string summary, string byDefault,
        Func<ClientPortOptions, string, ClientPortOptions> read) => OfServer(
        name, value, summary, byDefault,
        (options, text) => options with { ClientPort = read(options.ClientPort, text) });

    private static Setting OfAuth(
        string name, string value, string summary, string byDefault, Func<AuthOptions, string, AuthOptions> read) =>
        OfServer(name, value, summary, byDefault, (options, text) => options with { Auth = read(options.Auth, text) });

    private static Setting Scalar(ScalarSetting row)
    {
        var value = row.Get(Defaults);
        return row.Kind switch
        {
            ScalarKind.Count => Of("COUNT", $"{value}", text => Amount.Count(text, row.Min, row.Max)),
            ScalarKind.Bytes => Of("BYTES", SizeText(value), text => Amount.Bytes(text, row.Min, row.Max)),
            ScalarKind.Duration => Of(
                "MS", $"{value / TimeSpan.TicksPerMillisecond}", text => Amount.Duration(text, row.Min, row.Max).Ticks),
            _ => Of("true|false", value == 1 ? "true" : "false", text => SettingText.Boolean(text) ? 1 : 0) with
            { IsSwitch = true },
        };

        Setting Of(string valueName, string byDefault, Func<string, long> parse) => OfServer(
            row.Name, row.ValueName ?? valueName, row.Summary, byDefault,
            (options, text) => row.Set(options, parse(text)));
    }

    private static string SizeText(long bytes) =>
        bytes % (1 << 20) == 0 ? $"{bytes >> 20}MiB" : bytes % (1 << 10) == 0 ? $"{bytes >> 10}KiB" : $"{bytes}";

    private static Setting[] ClientPort() =>
    [
        OfPort("listen-client-http-urls", "URLS", "More client URLs, which serve no gRPC.", "none",
            (port, text) => port with { HttpUrls = SettingText.OwnUrls(text) }),
        OfPort("listen-metrics-urls", "URLS", "URLs that serve only metrics and health checks.", "none",
            (port, text) => port with { MetricsUrls = SettingText.OwnUrls(text) }),
        OfPort("host-whitelist", "HOSTS", "Host headers allowed in plaintext HTTP requests.", "*",
            (port, text) => port with { AllowedHosts = SettingText.Words(text) }),
        Switch("enable-grpc-gateway", "Serve etcd's JSON gateway under /v3/.",
            (options, isOn) => options with { ClientPort = options.ClientPort with { HasGateway = isOn } }) with
        { DefaultText = "true" },
        .. ScalarSettings.Requests.Select(Scalar),
        OfPort("max-concurrent-streams", "COUNT", "HTTP/2 streams per connection; 0: as memory allows.", "0",
            (port, text) => port with { StreamsMax = Amount.Count(text, 0, uint.MaxValue) }),
        OfPort("grpc-keepalive-interval", "TIME", "Silence before a client is pinged; 0: never.", "4m",
            (port, text) => port with { PingDelay = Amount.GoDuration(text, TimeSpan.FromSeconds(1)) }),
        OfPort("grpc-keepalive-timeout", "TIME", "How long the client may take to respond; 0: no pings.", "1m",
            (port, text) => port with { PingTimeout = Amount.GoDuration(text, TimeSpan.FromSeconds(1)) }),
        OfServer("watch-progress-notify-interval", "TIME", "Time between progress notifications of an idle watch.",
            "10m",
            (options, text) => Amount.GoDuration(text, TimeSpan.FromMilliseconds(100)) is { Ticks: > 0 } interval
                ? options with { WatchProgressInterval = interval }
                : options),
    ];

    private static Setting[] History() =>
    [
        new("auto-compaction-mode", "periodic|revision", "Unit of --auto-compaction-retention.", "periodic",
            (settings, text) => settings with { AutoCompactionMode = SettingText.OneOf<CompactionMode>(text) }),
        new("auto-compaction-retention", "TIME|COUNT", "History to keep: hours, 1h30m or revisions; 0: all.",
            "what fits; 0 as etcd",
            (settings, text) => settings with { AutoCompactionRetention = text }),
        OfServer("history-bytes", "BYTES", "Limit on history, at least 4MiB; 0: no limit.", "0",
            (options, text) => options.WithNode(node => node with { HistoryBytesMax = Amount.HistoryLimit(text) })),
        OfServer("local-nodes", "COUNT", "Nodes that share this machine's memory for history.", "1",
            (options, text) => options with { LocalNodes = (int)Amount.Count(text, 1, 1_000) }),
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

    /// <summary>A setting of the feature whose settings are a <typeparamref name="T"/>.</summary>
    private static Setting Of<T>(string name, string value, string summary, string usual, Func<T, string, T> set)
        where T : class, IFeatureOptions, new() =>
        OfServer(name, value, summary, usual, (options, text) => options.With<T>(feature => set(feature, text)));

    private static Setting[] Backup() =>
    [
        Of<BackupOptions>("backup-dir", "DIR", "Directory for scheduled backups; created if missing.", "none",
            (options, text) => options with { Path = SettingText.NotEmpty(text, "a directory") }),
        Of<BackupOptions>("backup-interval", "TIME", "Time between backups, such as 30m or 24h.", "1h",
            (options, text) => options with { Interval = Amount.Interval(text) }),
        Of<BackupOptions>("backup-keep", "COUNT", "How many of its backups this node keeps.", "24",
            (options, text) => options with { Kept = (int)Amount.Count(text, 1, BackupSettings.KeptMax) }),
        Of<ArchivingOptions>(
            "archive", "DIR|s3://BUCKET/PREFIX", "Archive for continuous backup; the same on all nodes.", "none",
            (options, text) => options with
            {
                Location = SettingText.NotEmpty(text, "a directory or a bucket"),
                OpenBucket = url => new S3Store(url),
            }),
        Of<ArchivingOptions>(
            "archive-key-file", "FILE", "Key that encrypts the archive, from 'openssl rand -hex 32'.", "none",
            (options, text) => options with { KeyPath = SettingText.File(text) }),
        Of<ArchivingOptions>("archive-retention", "TIME", "How far back the archive can restore.", "7d",
            (options, text) => options with { Retention = Amount.Interval(text) }),
        Of<ArchivingOptions>(
            "archive-full-interval", "TIME", "Longest time between full backups in the archive.", "24h",
            (options, text) => options with { FullInterval = Amount.Interval(text) }),
        Of<ArchivingOptions>(
            "archive-interval", "TIME", "Pause between log files in the archive, from 100ms to 5s.", "400ms",
            (options, text) => options with { Interval = Amount.ShortInterval(text) }),
    ];

    private static Setting[] Mirror() =>
    [
        Of<MirrorOptions>("mirror", "redis://HOST:PORT", "Redis server that mirrors this node's data.", "none",
            (options, text) => options with { Url = SettingText.Mirror(text) }),
        Of<MirrorOptions>("mirror-compare-interval", "MS", "Interval between full comparisons of the mirror.", "10m",
            (options, text) => options with { CompareInterval = Amount.Duration(text, 1_000, 86_400_000) }),
    ];

    private static Setting[] Auth() =>
    [
        OfAuth("auth-token", "simple|jwt,...", "Token type; jwt takes sign-method, priv-key, pub-key and ttl.",
            "simple",
            (auth, text) => auth with { Token = text }),
        OfAuth("auth-token-ttl", "SECONDS", "Lifetime of a simple token after its last use.", "300",
            (auth, text) => auth with
            {
                TokenTtl = TimeSpan.FromSeconds(Amount.Seconds(text, 1, AuthOptions.TokenTtlSecondsMax)),
            }),
        OfAuth("bcrypt-cost", "COST", "bcrypt cost of new passwords.", "10",
            (auth, text) => auth with { BcryptCost = (int)Amount.Count(text, 4, 31) }),
        OfAuth("audit-log", "FILE", "Record administration, logins and refusals as JSON lines.", "none",
            (auth, text) => auth with { AuditLogPath = text }),
        Switch("audit-writes", "Also record writes in the audit log.",
            (options, isOn) => options with { Auth = options.Auth with { AuditsWrites = isOn } }),
        Switch("require-auth", "Refuse clients while authentication is off.",
            (options, isOn) => options with { Auth = options.Auth with { IsRequired = isOn } }),
        Switch("await-auth", "Refuse clients until authentication is first enabled.",
            (options, isOn) => options with { Auth = options.Auth with { IsAwaited = isOn } }),
        OfAuth("root-password-file", "FILE", "Enable authentication with this password for root, if it is off.",
            "none",
            (auth, text) => auth with { RootPassword = RootPassword.Read(SettingText.File(text)) }),
        OfAuth("join-user", "NAME", "User with the root role, for --join.", "root",
            (auth, text) => auth with { JoinUser = text }),
        OfAuth("join-password", "PASSWORD", "That user's password; prefer the variable or a file.", "none",
            (auth, text) => auth with { JoinPassword = text.TrimEnd('\r', '\n') }) with
        { IsVerbatim = true },
        OfAuth("join-password-file", "FILE", "File with that password; overrides --join-password.", "none",
            (auth, text) =>
                auth with { JoinPassword = PasswordFile.Read("--join-password-file", SettingText.File(text)) }),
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
