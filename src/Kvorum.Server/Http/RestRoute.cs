namespace Kvorum.Server.Rest;

/// <summary>A route of the HTTP interface: its path as in the OpenAPI document and the methods it answers.</summary>
/// <param name="PostAccess">Replaces <paramref name="Access"/> for POST.</param>
internal sealed record RestRoute(string Template, string Allow, Access Access, Access? PostAccess = null)
{
    public static readonly RestRoute Auth = new("/v1/auth", "GET, HEAD, OPTIONS", Access.Open);

    public static readonly RestRoute Login = new("/v1/auth/login", "POST, OPTIONS", Access.Open);

    public static readonly RestRoute Logout = new("/v1/auth/logout", "POST, OPTIONS", Access.User);

    public static readonly RestRoute Status = new("/", "GET, HEAD, OPTIONS", Access.Status);

    public static readonly RestRoute OpenApi = new("/openapi.json", "GET, HEAD, OPTIONS", Access.Open);

    public static readonly RestRoute List = new("/v1/kv", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute Key = new("/v1/kv/{key}", "GET, HEAD, PUT, DELETE, OPTIONS", Access.User);

    public static readonly RestRoute Txn = new("/v1/txn", "POST, OPTIONS", Access.User);

    public static readonly RestRoute Compact = new("/v1/compact", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Members =
        new("/v1/members", "GET, HEAD, POST, OPTIONS", Access.Status, Access.Root);

    public static readonly RestRoute Member = new("/v1/members/{name}", "DELETE, OPTIONS", Access.Root);

    public static readonly RestRoute Promote = new("/v1/members/{name}/promote", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Replace = new("/v1/members/{name}/replace", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Update = new("/v1/members/{name}/update", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Alarms = new("/v1/alarms", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute Disarm = new("/v1/alarms/disarm", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Leader = new("/v1/leader", "GET, HEAD, POST, OPTIONS", Access.User, Access.Root);

    public static readonly RestRoute Upgrade = new("/v1/upgrade", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute FinalizeUpgrade = new("/v1/upgrade/finalize", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Migration = new("/v1/migration", "GET, HEAD, POST, OPTIONS", Access.Root);

    public static readonly RestRoute MirrorCompare = new("/v1/mirror/compare", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Keys = new("/keys/{key}", "GET, HEAD, POST, OPTIONS", Access.User);

    public static readonly RestRoute AdminStatus = new("/admin/status", "GET, HEAD, OPTIONS", Access.Status);

    public static readonly RestRoute ShortForm = new("/{key}", "GET, HEAD, POST, OPTIONS", Access.User);

    public static readonly RestRoute DashboardFile = new("/dashboard/{file}", "GET, HEAD, OPTIONS", Access.Open);

    public static readonly RestRoute Feed = new("/dashboard/feed", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute Stream = new("/dashboard/stream", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute Recording = new("/dashboard/recording", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute About = new("/dashboard/info", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute LabStatus = new("/lab/status", "GET, HEAD, OPTIONS", Access.User);

    public static readonly RestRoute LabFaults = new("/lab/faults", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute LabFault = new("/lab/faults/{id}", "DELETE, OPTIONS", Access.Root);

    public static readonly RestRoute LabPartition = new("/lab/partition", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute LabHeal = new("/lab/heal", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute LabRequests = new("/lab/requests", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute LabNodes = new("/lab/nodes", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute LabNode = new("/lab/nodes/{name}/{action}", "POST, OPTIONS", Access.Root);

    public static readonly RestRoute Stop = new("/stop", "GET, POST, OPTIONS", Access.Root);

    public static readonly RestRoute Start = new("/start", "GET, POST, OPTIONS", Access.Root);

    /// <summary>For other nodes only.</summary>
    public static readonly RestRoute LabNews = new("/lab/news", "POST, OPTIONS", Access.Member);

    /// <summary>What the host's own endpoints answer; only other methods come here.</summary>
    public static readonly RestRoute HostPath =
        new("/health, /livez, /readyz, /metrics", "GET, HEAD, OPTIONS", Access.Open);

    /// <summary>Prefix of the paths of <see cref="Key"/>.</summary>
    public const string KeyPrefix = "/v1/kv/";

    /// <summary>Prefix of the paths of <see cref="Keys"/>.</summary>
    public const string KeysPrefix = "/keys/";

    /// <summary>Prefix of the dashboard's paths; without its last slash it leads there.</summary>
    public const string DashboardPrefix = "/dashboard/";

    private const string LabPrefix = "/lab/";

    /// <summary>Prefix of the paths of <see cref="LabFault"/>.</summary>
    private const string LabFaultPrefix = "/lab/faults/";

    /// <summary>Prefix of the paths of <see cref="LabNode"/>.</summary>
    private const string LabNodePrefix = "/lab/nodes/";

    /// <summary>Prefix of the paths of one member.</summary>
    private const string MemberPrefix = "/v1/members/";

    /// <summary>Answered by nodes with a lab only.</summary>
    public static IReadOnlyList<RestRoute> OfLab { get; } =
    [
        LabStatus, LabFaults, LabFault, LabPartition, LabHeal, LabRequests, LabNodes, LabNode, Stop, Start,
    ];

    /// <summary>What people may use.</summary>
    public static IReadOnlyList<RestRoute> All { get; } =
    [
        Status, OpenApi, List, Key, Txn, Compact, Members, Member, Promote, Replace, Leader, MirrorCompare, Keys,
        AdminStatus, ShortForm, DashboardFile, Feed, Stream, Recording, About, Upgrade, FinalizeUpgrade, Auth, Login,
        Logout, Migration, Update, Alarms, Disarm, .. OfLab,
    ];

    /// <summary>
    /// First segments with another meaning, now or later: never keys of the short form. Such keys stay reachable under
    /// <c>/v1/kv/</c> and <c>/keys/</c>.
    /// </summary>
    private static readonly string[] Reserved =
    [
        "v1", "v3", "keys", "admin", "health", "livez", "readyz", "metrics", "openapi.json", "start", "stop",
        "lab", "dashboard", "version",
    ];

    /// <summary>The route of a path that is still percent-encoded; null when nothing is served there.</summary>
    public static RestRoute? Match(ReadOnlySpan<char> path)
    {
        if (path.StartsWith(KeyPrefix, StringComparison.Ordinal))
        {
            return Key;
        }

        if (path.StartsWith(KeysPrefix, StringComparison.Ordinal))
        {
            return Keys;
        }

        if (path.StartsWith(MemberPrefix, StringComparison.Ordinal))
        {
            return MatchMember(path[MemberPrefix.Length..]);
        }

        if (path.StartsWith(LabPrefix, StringComparison.Ordinal))
        {
            return MatchLab(path);
        }

        switch (path)
        {
            case "/": return Status;
            case "/v1/kv": return List;
            case "/v1/auth": return Auth;
            case "/v1/auth/login": return Login;
            case "/v1/auth/logout": return Logout;
            case "/v1/txn": return Txn;
            case "/v1/compact": return Compact;
            case "/v1/members": return Members;
            case "/v1/alarms": return Alarms;
            case "/v1/alarms/disarm": return Disarm;
            case "/v1/leader": return Leader;
            case "/v1/upgrade": return Upgrade;
            case "/v1/upgrade/finalize": return FinalizeUpgrade;
            case "/v1/migration": return Migration;
            case "/v1/mirror/compare": return MirrorCompare;
            case "/admin/status": return AdminStatus;
            case "/openapi.json": return OpenApi;
            case "/stop": return Stop;
            case "/start": return Start;
            case "/health" or "/livez" or "/readyz" or "/metrics": return HostPath;
            case "/livez/serializable_read" or "/readyz/data_corruption" or "/readyz/serializable_read"
                or "/readyz/linearizable_read" or "/readyz/non_learner":
                return HostPath;
            case "/dashboard": return DashboardFile;
            case "/dashboard/feed": return Feed;
            case "/dashboard/stream": return Stream;
            case "/dashboard/recording": return Recording;
            case "/dashboard/info": return About;
            default: break;
        }

        if (path.StartsWith(DashboardPrefix, StringComparison.Ordinal))
        {
            return DashboardFile;
        }

        var isOneSegment = path.Length > 1 && path[0] == '/' && !path[1..].Contains('/');
        return isOneSegment && !IsReserved(path[1..]) ? ShortForm : null;
    }

    /// <summary>The member that a path of <see cref="Member"/> or below names.</summary>
    /// <exception cref="ProblemException">It is not percent-encoded text.</exception>
    public static string MemberNameOf(ReadOnlySpan<char> path)
    {
        var rest = path[MemberPrefix.Length..];
        var slash = rest.IndexOf('/');
        return TextOf("Member", slash < 0 ? rest : rest[..slash]);
    }

    private static string TextOf(string what, ReadOnlySpan<char> name) =>
        Percent.TryDecode(name, out var bytes) && System.Text.Unicode.Utf8.IsValid(bytes)
            ? System.Text.Encoding.UTF8.GetString(bytes)
            : throw new ProblemException(
                Problem.BadTarget, $"{what}: expected a percent-encoded name, found {Problem.Quote(name)}.");

    /// <summary>The fault that a path of <see cref="LabFault"/> names.</summary>
    public static string FaultIdOf(ReadOnlySpan<char> path) => path[LabFaultPrefix.Length..].ToString();

    /// <summary>The node that a path of <see cref="LabNode"/> names, and what is done to it.</summary>
    /// <exception cref="ProblemException">The name is not percent-encoded text.</exception>
    public static (string Node, string Action) NodeActionOf(ReadOnlySpan<char> path)
    {
        var rest = path[LabNodePrefix.Length..];
        var slash = rest.IndexOf('/');
        return (TextOf("Node", rest[..slash]), rest[(slash + 1)..].ToString());
    }

    private static RestRoute? MatchLab(ReadOnlySpan<char> path) => path switch
    {
        "/lab/status" => LabStatus,
        "/lab/faults" => LabFaults,
        "/lab/partition" => LabPartition,
        "/lab/heal" => LabHeal,
        "/lab/requests" => LabRequests,
        "/lab/nodes" => LabNodes,
        "/lab/news" => LabNews,
        _ when path.StartsWith(LabFaultPrefix, StringComparison.Ordinal)
            && path.Length > LabFaultPrefix.Length => LabFault,
        _ when path.StartsWith(LabNodePrefix, StringComparison.Ordinal)
            && path[LabNodePrefix.Length..].Count('/') == 1 => LabNode,
        _ => null,
    };

    private static RestRoute? MatchMember(ReadOnlySpan<char> rest)
    {
        var slash = rest.IndexOf('/');
        if (slash < 0)
        {
            return rest.IsEmpty ? null : Member;
        }

        return rest[(slash + 1)..] switch
        {
            _ when slash == 0 => null,
            "promote" => Promote,
            "replace" => Replace,
            "update" => Update,
            _ => null,
        };
    }

    public static bool IsReserved(ReadOnlySpan<char> segment)
    {
        foreach (var word in Reserved)
        {
            if (segment.SequenceEqual(word))
            {
                return true;
            }
        }

        return false;
    }
}
