using System.Text;
using System.Text.Json;
using Kvorum.Node;
using Kvorum.Server.Doctor;
using Kvorum.Server.Mirror;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Rest;

/// <summary>What the node is at the moment: <c>GET /</c> as JSON, <c>GET /admin/status</c> as text.</summary>
internal sealed class StatusRoutes(ServerContext context, StatusSources sources, Func<SelfReport> selfCheck)
{
    /// <param name="page">Responds to a browser that asks for the root.</param>
    public RestRoute[] Routes(RequestDelegate page) =>
    [
        new(Verbs.Read, "/", Access.Status, (http, target) => GetRootAsync(http, target, page))
        {
            HtmlAccess = Access.Open,
        },
        new(Verbs.Read, "/admin/status", Access.Status, GetTextAsync),
    ];

    /// <summary>The status as any user would get it, without the network: an embedded node may have no port.</summary>
    public static NodeReport OwnReport(ServerContext context, StatusSources sources, SelfReport health)
    {
        using var body = new ResponseBuffer();
        new StatusRoutes(context, sources, () => health).Write(body, health, isForRoot: !context.Gate.Auth.IsEnabled);
        var url = context.Members.ClientUrlOf(context.Members.Self.Node) is { } text ? new Uri(text) : null;
        return NodeReport.Parse(url, body.ToArray(), context.Time.GetUtcNow());
    }

    private Task GetRootAsync(HttpContext http, RequestTarget target, RequestDelegate page)
    {
        http.Response.Headers.Vary = "Accept";
        return RequestHeaders.PrefersHtml(http.Request) ? page(http) : GetJsonAsync(http, target);
    }

    private async Task GetJsonAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        using var body = new ResponseBuffer();
        Write(body, selfCheck(), ClientRequest.Of(http).Caller.Check(new Need(Access.Root)) is Refusal.None);
        http.Response.Headers.CacheControl = "no-store";
        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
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

    private void Write(ResponseBuffer body, SelfReport health, bool isForRoot)
    {
        using var json = body.OpenJson();
        var status = context.Status;
        var isLeader = status.Role is NodeRole.Leader;
        json.WriteStartObject();
        json.WriteBoolean("ok"u8, true);
        json.WriteStartObject("status"u8);
        json.WriteString("id"u8, status.Name);
        json.WriteString("leader"u8, status.Leader is { } leader ? context.Members.NameOf(leader) : null);
        json.WriteBoolean("is_leader"u8, isLeader);
        json.WriteString("state"u8, StateOf(status.Role));
        json.WriteBoolean("up"u8, status.Role is not NodeRole.Stopped);
        json.WriteNumber("commit_index"u8, status.CommitIndex);
        json.WriteNumber("last_applied"u8, status.AppliedIndex);
        json.WriteNumber("last_log_index"u8, status.LastLogIndex);
        json.WriteNumber("last_log_term"u8, status.LastLogTerm);
        json.WriteNumber("term"u8, status.Term);
        WriteProgress(json, "next_index", status, member => member.Next);
        WriteProgress(json, "match_index", status, member => member.Match);
        WriteMembers(json, status);
        WriteOwn(json, status, isForRoot);
        WriteHistory(json, status);
        WriteLatency(json, status);
        AuthWarnings.Write(json, context, sources);
        health.Write(json);
        json.WriteEndObject();
        json.WriteEndObject();
    }

    /// <summary>What the shape above does not have: members of our own.</summary>
    private void WriteOwn(Utf8JsonWriter json, NodeStatus status, bool isForRoot)
    {
        json.WriteNumber("pid"u8, Environment.ProcessId);
        json.WriteString("version"u8, ServerVersion.Text);
        json.WriteString("node_id"u8, Hexadecimal(status.Node));
        json.WriteString("cluster_id"u8, Hexadecimal(status.ClusterId));
        json.WriteNumber("revision"u8, status.Revision);
        json.WriteNumber("compacted_revision"u8, status.CompactedRevision);
        json.WriteNumber("keys"u8, status.KeyCount);
        json.WriteNumber("log_start_index"u8, status.LogStartIndex);
        json.WriteString("engine"u8, context.Options.Engine?.Name ?? StorageEngine.Memory);
        json.WriteNumber("engine_bytes"u8, status.EngineBytes);
        long? engineBytesMax = status.EngineBytesMax == long.MaxValue ? null : status.EngineBytesMax;
        WriteNumberOrNull(json, "engine_bytes_max"u8, engineBytesMax);
        json.WriteNumber("wal_bytes"u8, status.WalBytes);
        json.WriteNumber("wal_segment_bytes"u8, context.Options.WalSegmentBytes);
        WriteNumberOrNull(json, "disk_free_bytes"u8, sources.DiskFreeBytes);
        json.WriteNumber("sessions"u8, status.SessionCount);
        json.WriteNumber("leader_priority"u8, status.LeaderPriority);

        // As text: a number of 64 bits does not survive most readers of JSON.
        json.WriteNumber("cluster_version"u8, status.ClusterVersion);
        json.WriteNumber("supported_version"u8, status.SupportedVersion);
        json.WriteNumber("required_version"u8, status.RequiredVersion);
        json.WriteString("state_hash"u8, Hexadecimal(status.StateHash));
        json.WriteNumber("state_hash_index"u8, status.StateHashIndex);
        json.WriteBoolean("has_quorum"u8, status.HasQuorum);
        json.WriteBoolean("may_vote"u8, status.MayVote);
        json.WriteString("no_vote_reason"u8, status.MayVote ? null : NoVoteReason(status));
        json.WriteStartArray("alarms"u8);
        foreach (var alarm in status.Alarms.Select(alarm => HealthRoutes.NameOf(alarm.Kind)).Distinct())
        {
            json.WriteStringValue(alarm);
        }

        json.WriteEndArray();
        MirrorJson.Write(json, sources.Mirror?.Current, status.Revision, isForRoot);
        sources.Backup()?.Write(json);
        json.WriteString("time"u8, context.Time.GetUtcNow());
        json.WriteNumber("uptime_seconds"u8, context.Lifetime.UptimeSeconds);
        json.WriteStartArray("client_urls"u8);
        foreach (var url in context.Options.AdvertiseClientUrls)
        {
            json.WriteStringValue(url.AbsoluteUri.TrimEnd('/'));
        }

        json.WriteEndArray();
        json.WriteStartObject("connected"u8);
        foreach (var member in InOrderOfNames(status))
        {
            json.WriteBoolean(context.Members.NameOf(member.Node), member.IsConnected);
        }

        json.WriteEndObject();
        json.WriteStartObject("member_kinds"u8);
        foreach (var member in InOrderOfNames(status))
        {
            json.WriteString(context.Members.NameOf(member.Node), MembersJson.KindOf(member));
        }

        json.WriteEndObject();
    }

    private static void WriteHistory(Utf8JsonWriter json, NodeStatus status)
    {
        json.WriteNumber("live_bytes"u8, status.LiveBytes);
        json.WriteNumber("history_bytes"u8, status.HistoryBytes);
        json.WriteNumber("oldest_revision"u8, status.OldestRevision);
        WriteNumberOrNull(json, "history_seconds"u8, (long?)status.OldestRevisionAge?.TotalSeconds);
        json.WriteBoolean("trims_history"u8, status.TrimsHistory);
    }

    private void WriteLatency(Utf8JsonWriter json, NodeStatus status)
    {
        json.WriteNumber("election_timeout_ms"u8, (long)context.Options.ElectionTimeout.TotalMilliseconds);
        json.WriteStartObject("round_trip_ms"u8);
        foreach (var member in InOrderOfNames(status))
        {
            if (member.IsConnected && context.Metrics.RecentRoundTripOf(member.Node) is { } time)
            {
                json.WriteNumber(context.Members.NameOf(member.Node), (long)time.TotalMilliseconds);
            }
        }

        json.WriteEndObject();
    }

    /// <summary>Without names of files: anybody may ask here.</summary>
    private string NoVoteReason(NodeStatus status) => status switch
    {
        { IsRemoved: true } => "it was removed from the cluster",
        { Mending: { } mending } => mending,
        { Damage: not null } => "it lost Raft log entries; see its log output",
        { AwaitedVoters.Count: > 0 } =>
            $"its directory is new, and it is waiting for {NamesOf(status.AwaitedVoters)}",
        _ => "its directory is new or lost data; see its log output",
    };

    private string NamesOf(IEnumerable<ulong> nodes) => string.Join(", ", nodes.Select(context.Members.NameOf));

    private static void WriteNumberOrNull(Utf8JsonWriter json, ReadOnlySpan<byte> name, long? number)
    {
        if (number is { } known)
        {
            json.WriteNumber(name, known);
        }
        else
        {
            json.WriteNull(name);
        }
    }

    private IEnumerable<MemberStatus> InOrderOfNames(NodeStatus status) =>
        status.Members.OrderBy(member => context.Members.NameOf(member.Node), StringComparer.Ordinal);

    private static string Hexadecimal(ulong number) => number.ToString("x16", null);

    /// <summary>A pre-candidate is a candidate that has not yet raised its term (thesis §9.6).</summary>
    private static string StateOf(NodeRole role) => role switch
    {
        NodeRole.Leader => "Leader",
        NodeRole.Candidate or NodeRole.PreCandidate => "Candidate",
        NodeRole.Stopped => "Stopped",
        _ => "Follower",
    };

    private void WriteProgress(Utf8JsonWriter json, string name, NodeStatus status, Func<MemberStatus, ulong> indexOf)
    {
        json.WriteStartObject(name);
        foreach (var member in InOrderOfNames(status))
        {
            if (status.Role is NodeRole.Leader && member.Node != status.Node)
            {
                json.WriteNumber(context.Members.NameOf(member.Node), indexOf(member));
            }
        }

        json.WriteEndObject();
    }

    /// <summary>
    /// Name → peer host, peer port, client host, client port; the last two null until that node was heard.
    /// </summary>
    private void WriteMembers(Utf8JsonWriter json, NodeStatus status)
    {
        json.WriteStartObject("members"u8);
        foreach (var member in InOrderOfNames(status))
        {
            json.WriteStartArray(context.Members.NameOf(member.Node));
            WriteAddress(json, context.Members.PeerUrlOf(member.Node));
            WriteAddress(json, context.Members.ClientUrlOf(member.Node) is { } text ? new Uri(text) : null);
            json.WriteEndArray();
        }

        json.WriteEndObject();
    }

    private static void WriteAddress(Utf8JsonWriter json, Uri? url)
    {
        if (url is null)
        {
            json.WriteNullValue();
            json.WriteNullValue();
            return;
        }

        json.WriteStringValue(url.Host);
        json.WriteNumberValue(url.Port);
    }
}
