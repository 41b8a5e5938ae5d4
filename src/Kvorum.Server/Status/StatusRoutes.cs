using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Status;

/// <summary>Serves the node's status: <c>GET /</c> as JSON, and <c>GET /admin/status</c> as text.</summary>
internal sealed class StatusRoutes(ServerContext context, StatusSources sources, Func<SelfReport> selfCheck)
{
    /// <param name="page">Serves the HTML page when a browser requests <c>/</c>.</param>
    public RestRoute[] Routes(RequestDelegate page) =>
    [
        new(Verbs.Read, "/", Access.Status, (http, target) => GetRootAsync(http, target, page))
        {
            HtmlAccess = Access.Open,
        },
        new(Verbs.Read, "/admin/status", Access.Status, GetTextAsync),
    ];

    /// <summary>An alarm's name in etcd's interface.</summary>
    public static string NameOf(AlarmKind alarm) => alarm is AlarmKind.Corrupt ? "CORRUPT" : "NOSPACE";

    /// <summary>
    /// A node with a new data directory must hear from certain voters (<c>AwaitedVoters</c>) before it may vote.
    /// Returns those of them that are not connected. The others are connected but still awaited, which happens if a
    /// voter has reported that it knew this node with a different data directory.
    /// </summary>
    public static ulong[] AbsentAwaitedVoters(NodeStatus status) =>
    [
        .. status.AwaitedVoters.Except(status.Members
            .Where(member => member.IsConnected && member.Node != status.Node).Select(member => member.Node)),
    ];

    /// <summary>
    /// Builds this node's status report as a non-root user would see it. The report is built in process and not
    /// requested over HTTP, because an embedded node may not listen on any port.
    /// </summary>
    public static NodeReport OwnReport(ServerContext context, StatusSources sources, SelfReport health)
    {
        var url = context.Members.ClientUrlOf(context.Members.Self.Node) is { } text ? new Uri(text) : null;
        return new StatusRoutes(context, sources, () => health).Report(isForRoot: !context.Gate.Auth.IsEnabled)
            .ReceivedFrom(url, context.Time.GetUtcNow(), TimeSpan.Zero);
    }

    private Task GetRootAsync(HttpContext http, RequestTarget target, RequestDelegate page)
    {
        http.Response.Headers.Vary = "Accept";
        return RequestHeaders.PrefersHtml(http.Request) ? page(http) : GetJsonAsync(http, target);
    }

    private Task GetJsonAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var isForRoot = ClientRequest.Of(http).Caller.Check(new AccessRequirement(Access.Root)) is Refusal.None;
        return JsonResponse.SendAsync(http, new StatusDocument(Report(isForRoot, http.Request)));
    }

    private async Task GetTextAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var text = PythonStatus.Of(context.Members, context.Status, context.Lifetime.UptimeSeconds);
        using var body = new ResponseBuffer();
        body.Advance(Encoding.UTF8.GetBytes(text, body.GetSpan(Encoding.UTF8.GetMaxByteCount(text.Length))));
        http.Response.Headers.CacheControl = "no-store";
        await body.SendAsync(http, StatusCodes.Status200OK, "text/plain").ConfigureAwait(false);
    }

    private NodeReport Report(bool isForRoot, HttpRequest? request = null)
    {
        var report = ReportOfCore(isForRoot, request);
        foreach (var feature in sources.Features)
        {
            feature.Describe(report, isForRoot);
        }

        return report;
    }

    private NodeReport ReportOfCore(bool isForRoot, HttpRequest? request)
    {
        var status = context.Status;
        var followers = status.Members.Where(member => status.Role is NodeRole.Leader && member.Node != status.Node);
        return new NodeReport
        {
            Name = status.Name,
            Leader = status.Leader is { } leader ? context.Members.NameOf(leader) : null,
            IsLeader = status.Role is NodeRole.Leader,
            State = StateOf(status.Role),
            Up = status.Role is not NodeRole.Stopped,
            CommitIndex = status.CommitIndex,
            AppliedIndex = status.AppliedIndex,
            LastLogIndex = status.LastLogIndex,
            LastLogTerm = status.LastLogTerm,
            Term = status.Term,
            NextIndex = ByName(followers, member => member.Next),
            MatchIndex = ByName(followers, member => member.Match),
            Members = ByName(status.Members, member => AddressesOf(member.Node, request)),
            Pid = Environment.ProcessId,
            Version = ServerVersion.Text,
            Build = ServerVersion.Build,
            NodeId = MembersJson.IdText(status.Node),
            ClusterId = MembersJson.IdText(status.ClusterId),
            Revision = status.Revision,
            CompactedRevision = status.CompactedRevision,
            KeyCount = status.KeyCount,
            LogStartIndex = status.LogStartIndex,
            Engine = context.Options.Engine?.Name ?? StorageEngine.Memory,
            EngineBytes = status.EngineBytes,
            StoreBytesMax = status.EngineBytesMax == long.MaxValue ? null : status.EngineBytesMax,
            WalBytes = status.WalBytes,
            SegmentBytes = context.Options.Node.WalSegmentBytes,
            DiskFreeBytes = sources.DiskFreeBytes,
            Sessions = status.SessionCount,
            LeaderPriority = status.LeaderPriority,
            ClusterVersion = status.ClusterVersion,
            SupportedVersion = status.SupportedVersion,
            RequiredVersion = status.RequiredVersion,
            StateHash = $"{status.StateHash:x16}",
            StateHashIndex = status.StateHashIndex,
            StateHashes = RecentHashes(),
            HasQuorum = status.HasQuorum,
            MayVote = status.MayVote,
            NoVoteReason = status.MayVote ? null : NoVoteReason(status),
            IsOutdated = context.Gate.StartState is { Data: LocalData.Outdated } or { IsAuthKnown: false },
            IsRepairing = status.Mending is not null,
            Alarms = [.. status.Alarms.Select(alarm => NameOf(alarm.Kind)).Distinct()],
            Time = context.Time.GetUtcNow(),
            UptimeSeconds = context.Lifetime.UptimeSeconds,
            ClientUrls = [.. context.Options.AdvertiseClientUrls.Select(url => url.AbsoluteUri.TrimEnd('/'))],
            Connected = ByName(status.Members, member => member.IsConnected),
            MemberKinds = ByName(status.Members, MembersJson.KindOf),
            LiveBytes = status.LiveBytes,
            HistoryBytes = status.HistoryBytes,
            OldestRevision = status.OldestRevision,
            HistorySeconds = (long?)status.OldestRevisionAge?.TotalSeconds,
            TrimsHistory = status.TrimsHistory,
            HistoryBytesMax = context.Options.Node.HistoryBytesMax is > 0 and var limit ? limit : null,
            LimitsHistory = status.LimitsHistory,
            ElectionTimeoutMs = (long)context.Options.ElectionTimeout.TotalMilliseconds,
            PeerRoundTripsMs = RoundTripsOf(status),
            AuthWarnings = AuthWarnings.Of(context, sources.Features),
            TlsChecks = sources.TlsChecks(),
            SelfCheck = isForRoot ? selfCheck() : selfCheck() with { Shortages = null },
        };
    }

    private SortedDictionary<string, T> ByName<T>(IEnumerable<MemberStatus> members, Func<MemberStatus, T> valueOf)
    {
        var values = new SortedDictionary<string, T>(StringComparer.Ordinal);
        foreach (var member in members)
        {
            values[context.Members.NameOf(member.Node)] = valueOf(member);
        }

        return values;
    }

    private Dictionary<ulong, string>? RecentHashes() => sources.Marks().Hashes.ToArray() is [_, ..] hashes
        ? hashes.ToDictionary(one => one.Index, one => $"{one.Hash:x16}")
        : null;

    private Dictionary<string, long> RoundTripsOf(NodeStatus status) =>
        ByName(status.Members, member => member.IsConnected ? context.Metrics.RecentRoundTripOf(member.Node) : null)
            .Where(peer => peer.Value is not null)
            .ToDictionary(peer => peer.Key, peer => (long)peer.Value.GetValueOrDefault().TotalMilliseconds);

    private object?[] AddressesOf(ulong node, HttpRequest? request)
    {
        var peer = context.Members.PeerUrlOf(node);
        var text = request is null ? context.Members.ClientUrlOf(node) : context.Members.ClientUrlOf(node, request);
        var client = text is null ? null : new Uri(text);
        return [peer?.Host, peer?.Port, client?.Host, client?.Port];
    }

    /// <summary>
    /// Explains why the node may not vote. It omits file paths, because any client may read the status.
    /// </summary>
    private string NoVoteReason(NodeStatus status) => status switch
    {
        { IsRemoved: true } => "it was removed from the cluster",
        { Mending: { } mending } => mending,
        { Damage: not null } => "it lost Raft log entries; see its log output",
        _ when AbsentAwaitedVoters(status) is [_, ..] absent =>
            $"its directory is new, and it is waiting for {NamesOf(absent)}",
        _ => "its directory is new or lost data; see its log output",
    };

    private string NamesOf(IEnumerable<ulong> nodes) => string.Join(", ", nodes.Select(context.Members.NameOf));

    /// <summary>Maps a role to its name in the status. A pre-candidate (thesis §9.6) is shown as a candidate.</summary>
    private static string StateOf(NodeRole role) => role switch
    {
        NodeRole.Leader => "Leader",
        NodeRole.Candidate or NodeRole.PreCandidate => "Candidate",
        NodeRole.Stopped => "Stopped",
        _ => "Follower",
    };
}
