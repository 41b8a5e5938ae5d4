using Kvorum.Node;
using Kvorum.Server.Load;

namespace Kvorum.Server.Settings;

/// <summary>The name and peer URL of a member of the initial cluster.</summary>
internal sealed record ClusterMember(string Name, Uri PeerUrl);

/// <summary>Options of a standalone node. <c>kvorum serve</c> builds them from its flags, variables and file.</summary>
internal sealed record ServerOptions
{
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

    /// <summary>
    /// The settings that the node takes unchanged, such as those of its log and history. <c>NodeSettings</c>
    /// adds the node's identity, and what follows from the other settings.
    /// </summary>
    internal NodeOptions Node { get; init; } = new() { Name = "", Node = 0, ClusterId = 0, DataPath = "" };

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

    /// <summary>Whether the program replaces etcd, so that start scripts look for <see cref="MemberFolder"/>.</summary>
    internal bool IsStartedAsEtcd { get; init; }

    /// <summary>The data directory as the operator knows it. <see cref="DataPath"/> may be a folder in it.</summary>
    internal string RootPath => MemberFolder.RootOf(DataPath);

    /// <summary>How many nodes use this machine's memory, including this one.</summary>
    internal int LocalNodes { get; init; } = 1;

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

    /// <summary>The settings of features such as backups and the mirror, at most one of each type.</summary>
    internal IReadOnlyList<IFeatureOptions> Features { get; private init; } = [];

    internal bool HasLab => Features.Any(feature => feature.InjectsFaults);

    /// <summary>
    /// Whether the node is embedded in an application. It then needs no client port, never redirects clients, and uses
    /// <see cref="RenameFlags"/> for its messages.
    /// </summary>
    internal bool IsEmbedded { get; init; }

    /// <summary>Replaces the flags in a message with the names that an embedding application uses.</summary>
    internal Func<string, string> RenameFlags { private get; init; } = message => message;

    /// <summary>The runtime's heap limit when the options were made. Queues and requests are sized for it.</summary>
    internal long HeapBytes { get; init; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    /// <summary>Whether the process runs nothing but this node, so that the node may pause it.</summary>
    internal bool IsAloneInProcess { get; init; }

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

    /// <summary>Returns a copy with a change to <see cref="Node"/>.</summary>
    internal ServerOptions WithNode(Func<NodeOptions, NodeOptions> change) => this with { Node = change(Node) };

    /// <summary>Returns a feature's settings; null if none is given.</summary>
    internal T? Feature<T>()
        where T : class, IFeatureOptions => Features.OfType<T>().FirstOrDefault();

    /// <summary>Returns a copy in which these settings replace those of the same type.</summary>
    internal ServerOptions With<T>(T feature)
        where T : class, IFeatureOptions => this with { Features = [.. Features.Where(one => one is not T), feature] };

    /// <summary>Returns a copy with a change to a feature's settings, or to their defaults.</summary>
    internal ServerOptions With<T>(Func<T, T> change)
        where T : class, IFeatureOptions, new() => With(change(Feature<T>() ?? new()));

    /// <summary>Words a message that names flags for this node's operator.</summary>
    internal string Reword(string message) => IsEmbedded ? RenameFlags(message) : message;
}
