using Kvorum.Server.Settings;

namespace Kvorum.Server.Http;

/// <summary>What is known about the effect of a refused or failed request.</summary>
internal enum Outcome
{
    /// <summary>The request never reached the log.</summary>
    NotProposed = 0,

    /// <summary>The request definitely changed nothing.</summary>
    NoEffect = 1,

    /// <summary>The request may have been applied, or may still be.</summary>
    Unknown = 2,
}

/// <summary>A kind of failure with a stable name (RFC 9457 §3.1.1). Names are never reused or renamed.</summary>
internal sealed record Problem(string Name, int Status, string Title, Outcome Outcome)
{
    public static readonly Problem BadTarget =
        new("bad-target", 400, "The request target is malformed", Outcome.NotProposed);

    public static readonly Problem BadQuery =
        new("bad-query", 400, "A query parameter is invalid", Outcome.NotProposed);

    public static readonly Problem BadHeader =
        new("bad-header", 400, "A request header is invalid", Outcome.NotProposed);

    public static readonly Problem BadBody =
        new("bad-body", 400, "The request body is invalid", Outcome.NotProposed);

    public static readonly Problem EmptyKey =
        new("empty-key", 400, "The key is empty", Outcome.NotProposed);

    public static readonly Problem FutureRevision =
        new("future-revision", 400, "The revision is in the future", Outcome.NoEffect);

    public static readonly Problem Unauthenticated =
        new("unauthenticated", 401, "Credentials are missing or invalid", Outcome.NotProposed);

    public static readonly Problem TooManyLogins =
        new("too-many-logins", 429, "There were too many login attempts", Outcome.NotProposed);

    public static readonly Problem AuthDisabled =
        new("auth-disabled", 409, "Authentication is not enabled", Outcome.NotProposed);

    public static readonly Problem PermissionDenied =
        new("permission-denied", 403, "The caller is not permitted", Outcome.NoEffect);

    public static readonly Problem PageRefused =
        new("page-refused", 403, "The origin or host is not allowed", Outcome.NotProposed);

    public static readonly Problem LabRefused =
        new("lab-refused", 403, "Access to the lab is denied", Outcome.NoEffect);

    public static readonly Problem FaultNotFound =
        new("fault-not-found", 404, "There is no such fault", Outcome.NoEffect);

    public static readonly Problem FaultRefused =
        new("fault-refused", 409, "The fault is not possible now", Outcome.NoEffect);

    public static readonly Problem KeyNotFound =
        new("key-not-found", 404, "The key does not exist", Outcome.NoEffect);

    public static readonly Problem MemberNotFound =
        new("member-not-found", 404, "There is no such member", Outcome.NotProposed);

    public static readonly Problem MirrorNotFound =
        new("mirror-not-found", 404, "The node has no mirror", Outcome.NoEffect);

    public static readonly Problem RouteNotFound =
        new("route-not-found", 404, "The path does not exist", Outcome.NotProposed);

    public static readonly Problem MethodNotAllowed =
        new("method-not-allowed", 405, "The method is not allowed here", Outcome.NotProposed);

    public static readonly Problem NotAList =
        new("not-a-list", 409, "The value is not a list of strings", Outcome.NoEffect);

    public static readonly Problem MemberExists =
        new("member-exists", 409, "The name or address belongs to a member", Outcome.NotProposed);

    public static readonly Problem ClusterVersion =
        new("cluster-version", 409, "The cluster is not fully upgraded", Outcome.NotProposed);

    public static readonly Problem Migrating =
        new("migrating", 409, "A migration is not finished", Outcome.NoEffect);

    public static readonly Problem MigrationRefused =
        new("migration-refused", 409, "The step does not fit the migration", Outcome.NoEffect);

    public static readonly Problem ChangeRefused =
        new("change-refused", 409, "The change is not allowed now", Outcome.NotProposed);

    public static readonly Problem Compacted =
        new("compacted", 410, "The revision was compacted", Outcome.NoEffect);

    public static readonly Problem NotTakenOver =
        new("not-taken-over", 409, "The leadership transfer timed out", Outcome.Unknown);

    public static readonly Problem PreconditionFailed =
        new("precondition-failed", 412, "The precondition failed", Outcome.NoEffect);

    public static readonly Problem TooLarge =
        new("too-large", 413, "The body or value is too large", Outcome.NotProposed);

    public static readonly Problem KeyTooLarge =
        new("key-too-large", 414, "The key is too large", Outcome.NotProposed);

    public static readonly Problem UnsupportedMediaType =
        new("unsupported-media-type", 415, "The content type is not supported", Outcome.NotProposed);

    public static readonly Problem IdempotencyKeyReused =
        new("idempotency-key-reused", 422, "The idempotency key belongs to another request", Outcome.NoEffect);

    public static readonly Problem Overloaded =
        new("overloaded", 429, "The node is overloaded", Outcome.NotProposed);

    public static readonly Problem UserQuota =
        new("user-quota", 429, "The user's quota is exceeded", Outcome.NoEffect);

    public static readonly Problem PrefixQuota =
        new("prefix-quota", 507, "The prefix's quota is exceeded", Outcome.NoEffect);

    public static readonly Problem DiskFull =
        new("disk-full", 507, "The leader's disk is full", Outcome.NotProposed);

    public static readonly Problem SpaceExceeded =
        new("space-exceeded", 507, "The storage quota is exceeded", Outcome.NoEffect);

    public static readonly Problem ClusterCorrupt =
        new("cluster-corrupt", 500, "The CORRUPT alarm is active", Outcome.NoEffect);

    public static readonly Problem Internal =
        new("internal", 500, "The node failed to handle the request", Outcome.Unknown);

    public static readonly Problem NoLeader =
        new("no-leader", 503, "No leader is known", Outcome.NotProposed);

    public static readonly Problem ProposalDropped =
        new("proposal-dropped", 503, "A leader change dropped the proposal", Outcome.NoEffect);

    public static readonly Problem OutcomeUnknown =
        new("outcome-unknown", 503, "The outcome is unknown", Outcome.Unknown);

    public static readonly Problem ReadTimeout =
        new("read-timeout", 503, "The read could not be confirmed in time", Outcome.NoEffect);

    /// <summary>The node to which a request should be forwarded is unreachable.</summary>
    public static readonly Problem NodeAway =
        new("node-away", 502, "The node is unreachable", Outcome.NotProposed);

    public static readonly Problem NodeSilent =
        new("node-silent", 504, "The node did not respond", Outcome.Unknown);

    public static readonly Problem NodeImpaired =
        new("node-impaired", 503, "The node is impaired", Outcome.NotProposed);

    public static readonly Problem NodeStopped =
        new("node-stopped", 503, "The node has stopped", Outcome.NotProposed);

    public static readonly Problem HostRefused =
        new("bad-request", 400, "The request is malformed", Outcome.NotProposed);

    /// <summary>The problem's type URI. It is a URN, so that it depends on no host name.</summary>
    public string Type => "urn:kvorum:problem:" + Name;

    /// <summary>Whether a retry of the same request may succeed later.</summary>
    public bool IsTransient => Status is 429 or 503 or 507;

    public static string NameOf(Outcome outcome) => outcome switch
    {
        Outcome.NotProposed => "not-proposed",
        Outcome.NoEffect => "no-effect",
        _ => "unknown",
    };

    /// <summary>Truncates and quotes client input for an error message.</summary>
    public static string Quote(ReadOnlySpan<char> found) =>
        found.Length <= RestLimits.EchoMax ? $"'{found}'" : $"'{found[..RestLimits.EchoMax]}…'";
}

/// <summary>Ends a request with a problem response. Only the HTTP layer throws it, never the node.</summary>
internal sealed class ProblemException(Problem problem, string detail) : Exception(detail)
{
    public Problem Problem { get; } = problem;

    /// <summary>The key's current mod revision, or 0 if it does not exist; null if irrelevant to the problem.</summary>
    public long? CurrentRevision { get; init; }

    /// <summary>Additional JSON members of the problem details.</summary>
    public System.Text.Json.Nodes.JsonObject? More { get; init; }

    /// <summary>The value in a JSON body that caused the problem, if it is known.</summary>
    public JsonMismatch? Mismatch { get; init; }

    /// <summary>The value of the Allow header.</summary>
    public string? Allow { get; init; }
}
