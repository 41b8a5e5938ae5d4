using System.Diagnostics;

namespace Kvorum.Client;

/// <summary>The state of one call across its attempts.</summary>
internal sealed class Call(string name, bool isWrite, CallClock clock, CancellationToken cancellationToken)
{
    private (string? Text, FailureCauses Causes)[] _problems = [];

    public Endpoint[] Endpoints { get; private set; } = [];

    public string Name => name;

    public bool IsWrite => isWrite;

    /// <summary>Whether one node can serve the call without a quorum.</summary>
    public bool IsLocal { get; init; }

    /// <summary>
    /// Whether the response's revision must be at least as high as any that was seen before the call began.
    /// </summary>
    public bool IsLinearizable { get; init; }

    public bool NeedsQuorum => isWrite || IsLinearizable || Stamp is not null;

    /// <summary>Whether its attempts are made by <see cref="BypassingAttempt{T}"/>.</summary>
    public bool MayBypass { get; set; }

    public Activity? Span { get; init; }

    /// <summary>
    /// If this call opens a client session on behalf of a write, the write's call; otherwise null.
    /// </summary>
    public Call? Parent { get; init; }

    /// <summary>The endpoint of the last attempt.</summary>
    public Uri? Server { get; set; }

    public CallClock Clock => clock;

    /// <summary>
    /// Whether an unresponsive endpoint has used up the call's time, so that no further endpoint is tried.
    /// </summary>
    public bool IsOver { get; set; }

    public CancellationToken Cancel => cancellationToken;

    /// <summary>
    /// The session id and sequence number with which the cluster deduplicates retries; null for an idempotent call.
    /// </summary>
    public SessionStamp? Stamp { get; set; }

    public Failover Failover { get; private set; } = new(1, clock.Limit);

    public void Begin(Endpoint[] endpoints, int preferred)
    {
        Endpoints = endpoints;
        _problems = new (string?, FailureCauses)[endpoints.Length];
        Failover = new Failover(endpoints.Length, clock.Limit, preferred % endpoints.Length);
    }

    public void Failed(int endpoint, AttemptOutcome outcome, string problem, FailureCauses causes, bool isTimedOut)
    {
        // Keep an earlier NotANode cause if this failure has no known cause: a server that is not a Kvorum node may
        // simply drop the connection.
        var known = _problems[endpoint].Causes;
        var isKnown = known is FailureCauses.NotANode && causes is FailureCauses.None;

        // If this attempt timed out, keep an earlier failure cause that is likely to persist, because it is more
        // informative. The attempt may have timed out just before the same error would have arrived again,
        // especially as a node delays its response when it refuses requests repeatedly.
        var isLasting = known is FailureCauses.QuotaExceeded or FailureCauses.NotANode
            or FailureCauses.UntrustedIssuer or FailureCauses.NodeDidNotStart;
        if (!(isTimedOut && isLasting))
        {
            _problems[endpoint] = (problem, isKnown ? FailureCauses.NotANode : causes);
        }

        Failover.Ended(outcome, isWrite);
    }

    public KvorumClientException GaveUp() => Failover.MayBeApplied
        ? Unknown()
        : Unavailable("No endpoint could serve the request in time; nothing was changed.");

    public KvorumUnavailableException Unavailable(string message) =>
        new($"{message}{Problems()}") { Causes = Causes() };

    public KvorumOutcomeUnknownException Unknown(Exception? refusal = null) => new(
        "The outcome is unknown: the write may have been applied, or may still be. Retry only if repeating it is "
            + $"harmless.{Problems()}"
            + (refusal is KvorumRefusedException retry ? $" A retry was refused: {retry.Reason}." : ""),
        refusal)
    { Causes = Causes() };

    private FailureCauses Causes() => _problems.Aggregate(FailureCauses.None, (all, one) => all | one.Causes);

    private string Problems() => string.Concat(
        Endpoints.Zip(_problems, (endpoint, problem) => problem.Text is null
            ? ""
            : $" {endpoint.Name}: {problem.Text.TrimEnd('.')}."));
}
