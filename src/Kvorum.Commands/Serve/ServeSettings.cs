using System.Security.Authentication;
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
/// The settings of 'serve': the server's options, and the settings that have no property there or that an option is
/// derived from. Derived values are empty until <see cref="Complete"/>.
/// </summary>
internal sealed record ServeSettings
{
    /// <summary>Tests set it to 1 for <see cref="ServerOptions.HasStableLeadership"/>, which is no setting.</summary>
    public const string StableLeadershipVariable = "KVORUM_TEST_STABLE_LEADERSHIP";

    /// <summary><see cref="ToServerOptions"/> adds the data path, the engine, the TLS versions and the lab.</summary>
    public ServerOptions Server { get; init; } = ServerOptions.Defaults with
    {
        Name = "default",
        ListenClientUrls = [new("http://127.0.0.1:2379")],
        ListenPeerUrls = [new("http://127.0.0.1:2380")],
    };

    public string Name => Server.Name;

    public string? DataDir { get; init; }

    public string DefaultDataDir => $"{Name}.kvorum";

    public IReadOnlyList<Uri>? InitialAdvertisePeerUrls { get; init; }

    /// <summary>Null: as the directory has it, or in memory.</summary>
    public EngineKind? Engine { get; init; }

    /// <summary>What an engine on disk keeps in memory of what it read.</summary>
    public long EngineCacheBytes { get; init; } = new RocksOptions().BlockCacheBytes;

    /// <summary>What it gathers in memory before it writes a file.</summary>
    public long EngineBufferBytes { get; init; } = new RocksOptions().WriteBufferBytes;

    public CompactionMode AutoCompactionMode { get; init; } = CompactionMode.Periodic;

    /// <summary>As given: what it means depends on the mode. Null: as much history as fits.</summary>
    public string? AutoCompactionRetention { get; init; }

    public SslProtocols TlsMinVersion { get; init; } = SslProtocols.Tls12;

    public SslProtocols TlsMaxVersion { get; init; } = SslProtocols.Tls13;

    /// <summary>People may break this node on purpose.</summary>
    public bool HasLab { get; init; }

    /// <summary>From other machines, too.</summary>
    public bool IsLabRemote { get; init; }

    public LogFormat LogFormat { get; init; } = LogFormat.Text;

    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    public IReadOnlyList<string> LogOutputs { get; init; } = [Serve.LogOutputs.StandardError];

    /// <summary>
    /// etcd serves plaintext on any address, and has other defaults for its log, history, peer URL and data
    /// directory. That directory is used if it exists, so that etcd's data is noticed.
    /// </summary>
    public ServeSettings WithEtcdDefaults(Func<string, bool> isGiven) => this with
    {
        Server = Server with
        {
            AllowInsecure = Server.AllowInsecure || !isGiven("allow-insecure"),
            KeepsSpaceAlarm = true,
            MovesLeaderForLatency = Server.MovesLeaderForLatency && isGiven("leader-latency-moves"),
        },
        AutoCompactionRetention = AutoCompactionRetention ?? "0",
        LogFormat = isGiven("log-format") ? LogFormat : LogFormat.Json,
        DataDir = DataDir
            ?? (Directory.Exists($"{Name}.etcd") && !DataPathCheck.HoldsNode(DefaultDataDir) ? $"{Name}.etcd" : null),
        InitialAdvertisePeerUrls = InitialAdvertisePeerUrls
            ?? (Server.InitialCluster.FirstOrDefault(one => one.Name == Name) is { } self ? [self.PeerUrl] : null),
    };

    /// <summary>Fills in what follows from other settings, and says what does not fit together.</summary>
    public ServeSettings Complete(ICollection<string> errors)
    {
        var advertisedPeers = InitialAdvertisePeerUrls ?? Server.ListenPeerUrls;
        var cluster = Server.InitialCluster.Count == 0
            ? [new ClusterMember(Name, advertisedPeers[0])]
            : UpdateOwnEntry(Server.InitialCluster, advertisedPeers);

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

        CheckJoining(errors);
        if (Server.ListenClientUrls.Intersect(Server.ListenPeerUrls).FirstOrDefault(url => url.Port != 0) is { } both)
        {
            errors.Add(
                $"--listen-peer-urls: expected ports that differ from --listen-client-urls, found {UrlText(both)} in "
                + "both");
        }

        var (election, heartbeat) = (Server.ElectionTimeout, Server.HeartbeatInterval);
        if (election < 5 * heartbeat)
        {
            errors.Add(
                "--election-timeout: expected at least 5 times --heartbeat-interval "
                + $"({heartbeat.TotalMilliseconds} ms), found {election.TotalMilliseconds} ms");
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
            Server = Server with
            {
                HistoryAge = age,
                HistoryRevisions = revisions,
                KeepsAllHistory = AutoCompactionRetention is not null,
                AdvertiseClientUrls = Server.AdvertiseClientUrls is [_, ..] urls ? urls : Server.ListenClientUrls,
                InitialCluster = cluster,
                Auth = WithRootPassword(Server.Auth),
            },
            DataDir = DataDir ?? DefaultDataDir,
            InitialAdvertisePeerUrls = advertisedPeers,
        };
    }

    /// <summary>The same for the server; call on completed settings only.</summary>
    /// <param name="askOwner">
    /// Takes a line for whoever started this process and can kill, pause and restart others; null for nobody.
    /// </param>
    public ServerOptions ToServerOptions(Action<string>? askOwner = null)
    {
        var path = Path.GetFullPath(DataDir ?? throw new InvalidOperationException("The settings were not completed."));
        var rocks = new RocksOptions
        {
            BlockCacheBytes = EngineCacheBytes,
            WriteBufferBytes = EngineBufferBytes,
            ReclaimAboveBytes = Server.EngineBytesMax ?? long.MaxValue,
        };
        return Server with
        {
            DataPath = path,
            HasStableLeadership = Environment.GetEnvironmentVariable(StableLeadershipVariable) == "1",
            Engine = EngineChoice.Of(Engine, path, rocks),
            ClientTls = Server.ClientTls with { Versions = TlsMinVersion | TlsMaxVersion },
            PeerTls = Server.PeerTls with { Versions = TlsMinVersion | TlsMaxVersion },
            Lab = HasLab ? new LabOptions { IsOpenToRemote = IsLabRemote, AskOwner = askOwner } : null,
        };
    }

    /// <summary>A URL as people write it: without the slash at the end.</summary>
    public static string UrlText(Uri url) =>
        SocketUrl.IsUnix(url) ? url.OriginalString : url.GetLeftPart(UriPartial.Authority);

    private static AuthOptions WithRootPassword(AuthOptions auth) => auth.RootPassword is null ? auth : auth with
    {
        IsAwaited = true,
        JoinPassword = auth.JoinPassword ?? (auth.JoinUser == Kvorum.Client.AuthClient.Root ? auth.RootPassword : null),
    };

    private void CheckJoining(ICollection<string> errors)
    {
        if (Server.JoinUrls.Count > 0 && (Server.InitialCluster.Count > 1 || Server.IsExistingCluster))
        {
            errors.Add("--join: cannot be combined with --initial-cluster or --initial-cluster-state existing");
        }

        if (Server.JoinsAutomatically
            && (Server.JoinUrls.Count > 0 || Server.IsExistingCluster || Server.WalPath is not null))
        {
            errors.Add("--auto-join: cannot be combined with --join, --initial-cluster-state existing or --wal-dir");
        }
    }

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
}
