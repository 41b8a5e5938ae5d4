using System.Globalization;
using System.Text.Json;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Server.Doctor;

/// <summary>A node's own picture of itself, as GET / tells it.</summary>
internal sealed record NodeReport
{
    /// <summary>Where it was asked; null for a member whose client URL nobody knows.</summary>
    public required Uri? Endpoint { get; init; }

    /// <summary>Empty when neither it nor another node has told.</summary>
    public string Name { get; init; } = "";

    /// <summary>16 hexadecimal digits; empty when it did not tell.</summary>
    public string NodeId { get; init; } = "";

    public string ClusterId { get; init; } = "";

    /// <summary>"Leader", "Follower", "Candidate", "Stopped".</summary>
    public string State { get; init; } = "";

    public bool IsLeader { get; init; }

    /// <summary>The leader this node hears; null while none is known.</summary>
    public string? Leader { get; init; }

    public ulong Term { get; init; }

    public ulong CommitIndex { get; init; }

    public ulong AppliedIndex { get; init; }

    /// <summary>Of the newest entry in its log, committed or not.</summary>
    public ulong LastLogIndex { get; init; }

    public long Revision { get; init; }

    public long CompactedRevision { get; init; }

    public long KeyCount { get; init; }

    public long StoreBytes { get; init; }

    /// <summary><see cref="StoreBytes"/> and the engine's unused space.</summary>
    public long EngineBytes { get; init; }

    /// <summary>The part of <see cref="StoreBytes"/> that compaction can free; 0 when it does not tell.</summary>
    public long HistoryBytes { get; init; }

    /// <summary>The age of its oldest revision; null when it does not know.</summary>
    public long? HistorySeconds { get; init; }

    /// <summary>Whether it drops history when space runs out.</summary>
    public bool TrimsHistory { get; init; }

    /// <summary>What stops writes when it reaches <see cref="StoreBytesMax"/>.</summary>
    public long KeptBytes => StoreBytes - (TrimsHistory ? HistoryBytes : 0);

    /// <summary>Above it the node raises an alarm; null for never, or when it does not tell.</summary>
    public long? StoreBytesMax { get; init; }

    /// <summary>Left for its data on disk; null when it does not tell.</summary>
    public long? DiskFreeBytes { get; init; }

    /// <summary>What its log takes of the disk at a time; 0 when it does not tell.</summary>
    public long SegmentBytes { get; init; }

    /// <summary>Equal on every node at an equal <see cref="StateHashIndex"/>.</summary>
    public string StateHash { get; init; } = "";

    public ulong StateHashIndex { get; init; }

    public bool HasQuorum { get; init; }

    public bool MayVote { get; init; }

    public string? NoVoteReason { get; init; }

    /// <summary>"NOSPACE" and "CORRUPT".</summary>
    public IReadOnlyList<string> Alarms { get; init; } = [];

    /// <summary>By name: whether this node and that one hear each other.</summary>
    public IReadOnlyDictionary<string, bool> Connected { get; init; } = new Dictionary<string, bool>();

    /// <summary>0 when it does not tell.</summary>
    public long ElectionTimeoutMs { get; init; }

    /// <summary>By peer name, as last measured while it was the leader.</summary>
    public IReadOnlyDictionary<string, long> PeerRoundTripsMs { get; init; } = new Dictionary<string, long>();

    /// <summary>Null when it has none, or does not tell.</summary>
    public MirrorReport? Mirror { get; init; }

    public BackupStatus? Backup { get; init; }

    public IReadOnlyList<string> AuthWarnings { get; init; } = [];

    /// <summary>Null for releases 0.1 and 0.2.</summary>
    public SelfReport? SelfCheck { get; init; }

    public int Pid { get; init; }

    public string Version { get; init; } = "";

    /// <summary>This and the next two are as in the node's status. A node of version 1 reports none of them.</summary>
    public long ClusterVersion { get; init; } = 1;

    public long SupportedVersion { get; init; } = 1;

    public long LeaderPriority { get; init; } = 1;

    public long RequiredVersion { get; init; } = 1;

    /// <summary>Its clock minus ours, to half of <see cref="RoundTrip"/>; null when it does not tell.</summary>
    public TimeSpan? ClockOffset { get; init; }

    /// <summary>How long the answer took.</summary>
    public TimeSpan RoundTrip { get; init; }

    /// <summary>Why there is no picture; null when there is one.</summary>
    public string? Problem { get; init; }

    public Client.FailureCauses Causes { get; init; }

    /// <summary>For people: its name, else where it was asked.</summary>
    public string Title => Name.Length > 0 ? Name : Endpoint?.GetLeftPart(UriPartial.Authority) ?? "a member";

    /// <summary>One word for people: what to look at first.</summary>
    public string Health => this switch
    {
        { Problem: KvorumMetadata.AuthRequired } => "awaits auth",
        { Problem: not null } => "unreachable",
        { State: "Stopped" } => "stopped",
        { MayVote: false } => "does not vote",
        { HasQuorum: false } => "no quorum",
        { Alarms: [_, ..] } => $"alarm {string.Join('+', Alarms)}",
        _ when SelfCheck?.Problems.Where(IsOwn).MinBy(problem => problem.IsSymptom) is { } problem =>
            problem.Code.Replace('-', ' '),
        _ => "ok",
    };

    /// <summary>Fields a node does not tell keep their defaults: older and newer nodes are readable too.</summary>
    /// <param name="receivedAt">By our clock.</param>
    public static NodeReport Parse(
        Uri? endpoint, byte[] body, DateTimeOffset receivedAt = default, TimeSpan roundTrip = default)
    {
        try
        {
            using var document = JsonDocument.Parse(body);
            return document.RootElement.TryGetProperty("status", out var status)
                ? Read(endpoint, status, receivedAt, roundTrip)
                : new NodeReport { Endpoint = endpoint, Problem = "the response is not a Kvorum node status" };
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or FormatException
            or KeyNotFoundException)
        {
            return new NodeReport { Endpoint = endpoint, Problem = "the response is not a Kvorum node status" };
        }
    }

    private bool IsOwn(Finding problem) => problem.Severity is not Severity.Advice && problem.Nodes.All(Name.Equals);

    private static NodeReport Read(Uri? endpoint, JsonElement status, DateTimeOffset receivedAt, TimeSpan roundTrip) =>
        new()
        {
            Endpoint = endpoint,
            Name = Text(status, "id") ?? "",
            NodeId = Text(status, "node_id") ?? "",
            ClusterId = Text(status, "cluster_id") ?? "",
            State = Text(status, "state") ?? "",
            IsLeader = Flag(status, "is_leader"),
            Leader = Text(status, "leader"),
            Term = Number(status, "term"),
            CommitIndex = Number(status, "commit_index"),
            AppliedIndex = Number(status, "last_applied"),
            LastLogIndex = Number(status, "last_log_index"),
            Revision = (long)Number(status, "revision"),
            CompactedRevision = (long)Number(status, "compacted_revision"),
            KeyCount = (long)Number(status, "keys"),
            StoreBytes = NumberOrNull(status, "live_bytes") + NumberOrNull(status, "history_bytes")
                ?? (long)Number(status, "engine_bytes"),
            EngineBytes = (long)Number(status, "engine_bytes"),
            HistoryBytes = (long)Number(status, "history_bytes"),
            HistorySeconds = NumberOrNull(status, "history_seconds"),
            TrimsHistory = Flag(status, "trims_history"),
            StoreBytesMax = NumberOrNull(status, "engine_bytes_max"),
            DiskFreeBytes = NumberOrNull(status, "disk_free_bytes"),
            SegmentBytes = (long)Number(status, "wal_segment_bytes"),
            StateHash = Text(status, "state_hash") ?? "",
            StateHashIndex = Number(status, "state_hash_index"),
            HasQuorum = Flag(status, "has_quorum"),
            MayVote = Flag(status, "may_vote"),
            NoVoteReason = Text(status, "no_vote_reason"),
            Alarms = Texts(status, "alarms"),
            AuthWarnings = Texts(status, "auth_warnings"),
            Connected = status.TryGetProperty("connected", out var connected)
                ? connected.EnumerateObject().ToDictionary(
                    peer => peer.Name, peer => peer.Value.ValueKind == JsonValueKind.True, StringComparer.Ordinal)
                : new Dictionary<string, bool>(),
            ElectionTimeoutMs = (long)Number(status, "election_timeout_ms"),
            PeerRoundTripsMs = status.TryGetProperty("round_trip_ms", out var roundTrips)
                ? roundTrips.EnumerateObject().ToDictionary(peer => peer.Name, peer => peer.Value.GetInt64())
                : [],
            Mirror = MirrorReport.Of(status),
            Backup = BackupStatus.Of(status),
            SelfCheck = SelfReport.Of(status),
            Pid = (int)Number(status, "pid"),
            Version = Text(status, "version") ?? "",
            ClusterVersion = NumberOrNull(status, "cluster_version") ?? 1,
            SupportedVersion = NumberOrNull(status, "supported_version") ?? 1,
            LeaderPriority = NumberOrNull(status, "leader_priority") ?? 1,
            RequiredVersion = NumberOrNull(status, "required_version") ?? 1,
            ClockOffset = DateTimeOffset.TryParse(
                Text(status, "time"), CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
                ? time - (receivedAt - (roundTrip / 2))
                : null,
            RoundTrip = roundTrip,
        };

    private static string? Text(JsonElement status, string name) =>
        status.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.String
            ? value.GetString()
            : null;

    private static string[] Texts(JsonElement status, string name) =>
        status.TryGetProperty(name, out var list) ? [.. list.EnumerateArray()
            .Select(one => one.GetString() ?? "")] : [];

    private static bool Flag(JsonElement status, string name) =>
        status.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.True;

    private static ulong Number(JsonElement status, string name) =>
        status.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.Number ? value.GetUInt64() : 0;

    private static long? NumberOrNull(JsonElement status, string name) =>
        status.TryGetProperty(name, out var value) && value.ValueKind == JsonValueKind.Number ? value.GetInt64() : null;
}
