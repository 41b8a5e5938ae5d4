using System.Text.Json;
using System.Text.Json.Serialization;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Documents;

/// <summary>The response of <c>GET /</c>.</summary>
internal sealed record StatusDocument(NodeReport Status, [property: JsonPropertyOrder(-1)] bool Ok = true);

/// <summary>The response of <c>GET /v1/nodes</c>.</summary>
internal sealed record NodesResponse(IReadOnlyList<NodeReport> Nodes);

/// <summary>
/// Describes a node's status that was obtained through another member: which member relayed it, and why asking the node
/// directly failed.
/// </summary>
internal sealed record StatusRelay(string Member, string Problem);

/// <summary>A node's status. Fields that an older node does not send keep their defaults.</summary>
/// <remarks>The setters are for the deserializer only (see <see cref="ServerJson"/>).</remarks>
internal sealed record NodeReport
{
    /// <summary>The beginning of the <see cref="Problem"/> of a member whose address a different node uses.</summary>
    public const string AnotherNode = "another node responds";

    /// <summary>The node's name; empty if no node has reported it.</summary>
    [JsonPropertyName("id")]
    public string Name { get; set; } = "";

    /// <summary>The name of the leader that this node follows; null if none is known.</summary>
    public string? Leader { get; set; }
    public bool IsLeader { get; set; }

    /// <summary>"Leader", "Follower", "Candidate", "Stopped".</summary>
    public string State { get; set; } = "";
    public bool Up { get; set; }
    public ulong CommitIndex { get; set; }

    [JsonPropertyName("last_applied")]
    public ulong AppliedIndex { get; set; }
    public ulong LastLogIndex { get; set; }
    public ulong LastLogTerm { get; set; }
    public ulong Term { get; set; }
    public IReadOnlyDictionary<string, ulong>? NextIndex { get; set; }
    public IReadOnlyDictionary<string, ulong>? MatchIndex { get; set; }

    /// <summary>
    /// For each member's name, an array of its peer host, peer port, client host and client port. Unknown values are
    /// null.
    /// </summary>
    public IReadOnlyDictionary<string, object?[]>? Members { get; set; }
    public int Pid { get; set; }
    public string Version { get; set; } = "";

    /// <inheritdoc cref="ServerVersion.Build"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Build { get; set; }

    /// <summary>
    /// The node's id as 16 hexadecimal digits. <see cref="ClusterId"/> and <see cref="StateHash"/> have the same
    /// format.
    /// </summary>
    public string NodeId { get; set; } = "";
    public string ClusterId { get; set; } = "";
    public long Revision { get; set; }
    public long CompactedRevision { get; set; }

    [JsonPropertyName("keys")]
    public long KeyCount { get; set; }
    public ulong LogStartIndex { get; set; }
    public string? Engine { get; set; }

    /// <summary>The storage engine's total size: <see cref="StoreBytes"/> plus unused space.</summary>
    public long EngineBytes { get; set; }

    /// <summary>The storage quota, above which the node raises an alarm; null if there is none.</summary>
    [JsonPropertyName("engine_bytes_max")]
    public long? StoreBytesMax { get; set; }
    public long WalBytes { get; set; }

    [JsonPropertyName("wal_segment_bytes")]
    public long SegmentBytes { get; set; }
    public long? DiskFreeBytes { get; set; }
    public int Sessions { get; set; }
    public long LeaderPriority { get; set; } = 1;
    public long ClusterVersion { get; set; } = 1;
    public long SupportedVersion { get; set; } = 1;
    public long RequiredVersion { get; set; } = 1;

    /// <summary>
    /// A hash of the replicated state. All nodes must have the same hash at the same <see cref="StateHashIndex"/>.
    /// </summary>
    public string StateHash { get; set; } = "";
    public ulong StateHashIndex { get; set; }

    /// <summary>The state hashes at a few recent log indexes; null without any, and for releases up to 0.6.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<ulong, string>? StateHashes { get; set; }
    public bool HasQuorum { get; set; }
    public bool MayVote { get; set; }
    public string? NoVoteReason { get; set; }

    /// <summary>
    /// Whether the node has yet to catch up with the cluster after starting. Until it does, it rejects serializable
    /// reads and backups, and the figures in this report describe an incomplete state.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOutdated { get; set; }

    /// <summary>
    /// Whether the node is fetching copies of its corrupt log entries from its peers, which needs no quorum.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRepairing { get; set; }

    /// <summary>The active alarms: "NOSPACE" or "CORRUPT".</summary>
    public IReadOnlyList<string> Alarms { get; set; } = [];
    public MirrorReport? Mirror { get; set; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public BackupStatus? Backup { get; set; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public ArchiveStatus? Archive { get; set; }
    public DateTimeOffset? Time { get; set; }
    public long UptimeSeconds { get; set; }
    public IReadOnlyList<string>? ClientUrls { get; set; }

    /// <summary>For each member's name, whether it is connected to this node in both directions.</summary>
    public IReadOnlyDictionary<string, bool> Connected { get; set; } = new Dictionary<string, bool>();
    public IReadOnlyDictionary<string, string>? MemberKinds { get; set; }
    public long? LiveBytes { get; set; }

    /// <summary>The part of <see cref="StoreBytes"/> that compaction can free.</summary>
    public long HistoryBytes { get; set; }
    public long OldestRevision { get; set; }

    /// <summary>The age of the oldest revision; null when it is unknown.</summary>
    public long? HistorySeconds { get; set; }

    /// <summary>Whether the node drops history when space runs out.</summary>
    public bool TrimsHistory { get; set; }

    /// <summary>The configured limit on history; null if there is none.</summary>
    public long? HistoryBytesMax { get; set; }

    /// <summary>Whether there is such a limit, and it applies now.</summary>
    public bool LimitsHistory { get; set; }
    public long ElectionTimeoutMs { get; set; }

    /// <summary>The round-trip time to each peer, as last measured while this node was the leader.</summary>
    [JsonPropertyName("round_trip_ms")]
    public IReadOnlyDictionary<string, long> PeerRoundTripsMs { get; set; } = new Dictionary<string, long>();

    /// <summary>
    /// Warning codes, one for each way in which this node's configuration lets authentication be bypassed; null while
    /// authentication is off.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyList<string>? AuthWarnings { get; set; }

    /// <summary>
    /// The active certificate restrictions, by flag name. The value is the number of entries for a revocation list, and
    /// 1 for any other flag.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public IReadOnlyDictionary<string, long>? TlsChecks { get; set; }

    /// <summary>The result of the node's self-check.</summary>
    [JsonPropertyName("health")]
    public SelfReport? SelfCheck { get; set; }

    /// <summary>The URL that was queried; null if the member's client URL is unknown.</summary>
    [JsonIgnore]
    public Uri? Endpoint { get; set; }

    /// <summary>The node's clock minus ours, accurate to half of <see cref="RoundTrip"/>; null if unknown.</summary>
    [JsonIgnore]
    public TimeSpan? ClockOffset { get; set; }

    /// <summary>How long the response took.</summary>
    [JsonIgnore]
    public TimeSpan RoundTrip { get; set; }

    /// <summary>Why the status could not be fetched; null if it was.</summary>
    [JsonIgnore]
    public string? Problem { get; set; }

    /// <summary>
    /// The member that relayed this status; null if the node itself responded at <see cref="Endpoint"/>.
    /// </summary>
    [JsonIgnore]
    public StatusRelay? Via { get; set; }

    [JsonIgnore]
    public Client.FailureCauses Causes { get; set; }

    public long StoreBytes => (LiveBytes + HistoryBytes) ?? EngineBytes;

    /// <summary>
    /// The part of the store's size that the node will not free automatically. Writes are refused once this reaches
    /// <see cref="StoreBytesMax"/>.
    /// </summary>
    public long KeptBytes => StoreBytes - (TrimsHistory ? HistoryBytes : 0);

    /// <summary>A display name: the node's name, or else its endpoint.</summary>
    public string Title => Name.Length > 0 ? Name : Endpoint?.GetLeftPart(UriPartial.Authority) ?? "a member";

    /// <summary>A short label for the node's most important problem, or "ok".</summary>
    [JsonIgnore]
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

    /// <param name="receivedAt">When the response arrived, by the local clock.</param>
    public static NodeReport Parse(
        Uri? endpoint, byte[] body, DateTimeOffset receivedAt = default, TimeSpan roundTrip = default)
    {
        try
        {
            return ServerJson.Read<StatusDocument>(body).Status.ReceivedFrom(endpoint, receivedAt, roundTrip);
        }
        catch (JsonException)
        {
            return new NodeReport { Endpoint = endpoint, Problem = "the response is not a Kvorum node status" };
        }
    }

    /// <summary>
    /// Returns a copy of the report with the endpoint and the response timing filled in. Also escapes any text that
    /// came from the mirror's Redis server, because that text is untrusted.
    /// </summary>
    public NodeReport ReceivedFrom(Uri? endpoint, DateTimeOffset receivedAt, TimeSpan roundTrip) => this with
    {
        Endpoint = endpoint,
        ClockOffset = Time - (receivedAt - (roundTrip / 2)),
        RoundTrip = roundTrip,
        Mirror = Mirror is null
            ? null
            : Mirror with { Problem = Escaped(Mirror.Problem), EvictionPolicy = Escaped(Mirror.EvictionPolicy) },
    };

    private static string? Escaped(string? text) => text is null ? null : UserInputText.Escape(text);

    private bool IsOwn(Finding problem) => problem.Severity is not Severity.Advice && problem.Nodes.All(Name.Equals);
}
