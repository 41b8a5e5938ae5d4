using System.Security.Authentication;
using Kvorum.RocksDb;
using Kvorum.Server;
using Kvorum.Server.Lab;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>The values of --log-format.</summary>
internal enum LogFormat
{
    Text = 0,
    Json = 1,
}

/// <summary>Whether the history retention is a duration or a number of revisions.</summary>
internal enum CompactionMode
{
    Periodic = 0,
    Revision = 1,
}

/// <summary>The values of --initial-cluster-state.</summary>
internal enum ClusterState
{
    /// <summary>A node with an empty data directory bootstraps a new cluster; one with data resumes.</summary>
    New = 0,

    /// <summary>The cluster is already running, and a node with an empty directory gets its identity from it.</summary>
    Existing = 1,
}

/// <summary>
/// The settings of 'serve': the server's options, plus the settings that do not map directly to one of them. Derived
/// values are empty until <see cref="Complete"/>.
/// </summary>
internal sealed record ServeSettings
{
    /// <summary>
    /// The variable that tests set to 1 to enable the node's <c>HasStableLeadership</c>, which has no flag.
    /// </summary>
    public const string StableLeadershipVariable = "KVORUM_TEST_STABLE_LEADERSHIP";

    /// <summary>
    /// The server's options, except for the data path, the storage engine, the TLS versions and fault injection.
    /// <see cref="ToServerOptions"/> adds those.
    /// </summary>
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

    /// <summary>
    /// The requested storage engine. If it is null, an existing data directory keeps its engine, and a new one uses the
    /// in-memory engine.
    /// </summary>
    public EngineKind? Engine { get; init; }

    /// <summary>The size of RocksDB's block cache.</summary>
    public long EngineCacheBytes { get; init; } = new RocksOptions().BlockCacheBytes;

    /// <summary>The size of RocksDB's write buffer.</summary>
    public long EngineBufferBytes { get; init; } = new RocksOptions().WriteBufferBytes;

    public CompactionMode AutoCompactionMode { get; init; } = CompactionMode.Periodic;

    /// <summary>
    /// The raw text of the auto-compaction retention setting, whose unit depends on <c>AutoCompactionMode</c>. Null
    /// keeps as much history as there is space for.
    /// </summary>
    public string? AutoCompactionRetention { get; init; }

    public SslProtocols TlsMinVersion { get; init; } = SslProtocols.Tls12;

    public SslProtocols TlsMaxVersion { get; init; } = SslProtocols.Tls13;

    /// <summary>Whether fault injection through the <c>/lab</c> routes is enabled.</summary>
    public bool HasLab { get; init; }

    /// <summary>Whether the fault-injection routes under <c>/lab</c> accept requests from other machines.</summary>
    public bool IsLabRemote { get; init; }

    public LogFormat LogFormat { get; init; } = LogFormat.Text;

    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    public IReadOnlyList<string> LogOutputs { get; init; } = [Serve.LogOutputs.StandardError];

    /// <summary>
    /// Applies etcd's defaults: plaintext is allowed on any address, logs are JSON, all history is kept, and the peer
    /// URL comes from --initial-cluster. If etcd's default data directory exists, it becomes the node's data directory,
    /// so that existing etcd data is detected.
    /// </summary>
    public ServeSettings WithEtcdDefaults(Func<string, bool> isGiven) => this with
    {
        Server = Server with
        {
            AllowInsecure = Server.AllowInsecure || !isGiven("allow-insecure"),
            IsStartedAsEtcd = true,
            Node = Server.Node with
            {
                KeepsSpaceAlarm = true,
                MovesLeaderForLatency = Server.Node.MovesLeaderForLatency && isGiven("leader-latency-moves"),
            },
        },
        AutoCompactionRetention = AutoCompactionRetention ?? "0",
        LogFormat = isGiven("log-format") ? LogFormat : LogFormat.Json,
        DataDir = DataDir
            ?? (Directory.Exists($"{Name}.etcd") && !DataPathCheck.HoldsNode(DefaultDataDir) ? $"{Name}.etcd" : null),
        InitialAdvertisePeerUrls = InitialAdvertisePeerUrls
            ?? (Server.InitialCluster.FirstOrDefault(one => one.Name == Name) is { } self ? [self.PeerUrl] : null),
    };

    /// <summary>Fills in the derived values, and adds an error for each conflict between settings.</summary>
    public ServeSettings Complete(ICollection<string> errors)
    {
        var advertisedPeers = InitialAdvertisePeerUrls ?? Server.ListenPeerUrls;
        var cluster = Server.InitialCluster.Count == 0
            ? [new ClusterMember(Name, advertisedPeers[0])]
            : UpdateOwnEntry(Server.InitialCluster, advertisedPeers);

        var self = cluster.FirstOrDefault(member => member.Name == Name);
        if (ClashOf(advertisedPeers) is { } clash)
        {
            errors.Add(clash);
        }
        else if (self is null)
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

        var election = Server.ElectionTimeout;
        var heartbeat = Server.HeartbeatInterval;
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
                Node = Server.Node with
                {
                    HistoryAge = age,
                    HistoryRevisions = revisions,
                    KeepsAllHistory = AutoCompactionRetention is not null,
                },
                AdvertiseClientUrls = Server.AdvertiseClientUrls is [_, ..] urls ? urls : Server.ListenClientUrls,
                InitialCluster = cluster,
                Auth = WithRootPassword(Server.Auth),
            },
            DataDir = DataDir ?? DefaultDataDir,
            InitialAdvertisePeerUrls = advertisedPeers,
        };
    }

    /// <summary>Builds the final server options. Call it only on the result of <see cref="Complete"/>.</summary>
    /// <param name="askOwner">
    /// Sends a request to the parent process, which can kill, pause and restart nodes; null if there is no such parent.
    /// </param>
    public ServerOptions ToServerOptions(Action<string>? askOwner = null)
    {
        var root = Path.GetFullPath(DataDir ?? throw new InvalidOperationException("The settings were not completed."));
        var path = Server.IsStartedAsEtcd ? MemberFolder.NodePathAsEtcd(root) : MemberFolder.NodePathIn(root);
        var rocks = new RocksOptions
        {
            BlockCacheBytes = EngineCacheBytes,
            WriteBufferBytes = EngineBufferBytes,
            ReclaimAboveBytes = Server.EngineBytesMax ?? long.MaxValue,
        };
        var server = HasLab
            ? Server.With(new LabOptions { IsOpenToRemote = IsLabRemote, AskOwner = askOwner })
            : Server;
        return server with
        {
            DataPath = path,
            IsAloneInProcess = true,
            Node = Server.Node with
            {
                HasStableLeadership = Environment.GetEnvironmentVariable(StableLeadershipVariable) == "1",
            },
            Engine = EngineChoice.Of(Engine, path, rocks),
            ClientTls = Server.ClientTls with { Versions = TlsMinVersion | TlsMaxVersion },
            PeerTls = Server.PeerTls with { Versions = TlsMinVersion | TlsMaxVersion },
        };
    }

    /// <summary>Formats a URL without the trailing slash.</summary>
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
    /// Returns the error for a node with data whose name and peer URL belong to different entries of --initial-cluster;
    /// otherwise null. <see cref="UpdateOwnEntry"/> would turn that into a duplicate that the given list lacks.
    /// </summary>
    private string? ClashOf(IReadOnlyList<Uri> own)
    {
        var named = Server.InitialCluster.FirstOrDefault(
            member => member.Name.Equals(Name, StringComparison.OrdinalIgnoreCase));
        var listed = Server.InitialCluster.FirstOrDefault(member => MemberUrl.IsSameAddress(member.PeerUrl, own[0]));
        return named is null || listed is null || own.Any(url => MemberUrl.IsSameAddress(url, named.PeerUrl))
            || !DataPathCheck.HoldsNode(DataDir ?? DefaultDataDir)
            ? null
            : "--name: expected a name and a peer URL of the same member of --initial-cluster, found the name of "
                + $"'{named.Name}' and the URL of '{listed.Name}' ({UrlText(listed.PeerUrl)}). To run as "
                + $"'{listed.Name}', use --name {listed.Name}. If one of the two was removed, delete it from the list";
    }

    /// <summary>
    /// Corrects this node's entry in --initial-cluster if the node already has data and the entry is outdated. etcd
    /// ignores that flag once a node has data, so operators often leave the old entry in place after changing the
    /// node's name or peer URL. The entry's host and port are changed only if --initial-advertise-peer-urls is given.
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
