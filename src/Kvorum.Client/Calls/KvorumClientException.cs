namespace Kvorum.Client;

/// <summary>The base class of this library's expected failures.</summary>
public abstract class KvorumClientException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>Whether the request certainly had no effect, so that a retry cannot apply it twice.</summary>
    public abstract bool IsSafeToRetry { get; }

    /// <summary>
    /// Whether a prefix or user quota refused the request or one of its attempts. The message names the quota, its
    /// usage and its limit. A retry can succeed once the usage has fallen.
    /// </summary>
    public bool IsQuotaExceeded => Causes.HasFlag(FailureCauses.QuotaExceeded);

    internal FailureCauses Causes { get; init; }
}

/// <summary>No endpoint could serve the request in time; nothing was changed.</summary>
public sealed class KvorumUnavailableException(string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    public override bool IsSafeToRetry => true;

    /// <summary>
    /// Whether waiting can help. False for an exceeded quota, an untrusted certificate or an embedded node that failed
    /// to start.
    /// </summary>
    public bool IsOutage =>
        (Causes & (FailureCauses.QuotaExceeded | FailureCauses.UntrustedIssuer | FailureCauses.NodeDidNotStart)) == 0;
}

/// <summary>
/// A write was sent, but no result arrived before the timeout. It may have been applied, or may still be. Retry only
/// if repeating it is harmless, or with a condition that fails once it has been applied.
/// </summary>
public sealed class KvorumOutcomeUnknownException(string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    public override bool IsSafeToRetry => false;
}

/// <summary>The cluster rejected the request; nothing was changed. An unchanged retry fails the same way.</summary>
public sealed class KvorumRefusedException(string reason, string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    /// <summary>
    /// The gRPC code, such as <c>InvalidArgument</c>. Missing or wrong credentials are <c>Unauthenticated</c>, and a
    /// missing permission is <c>PermissionDenied</c>.
    /// </summary>
    public string Reason { get; } = reason;

    /// <summary>The request exceeds a size limit of the node.</summary>
    public bool IsTooLarge => Causes is FailureCauses.TooLarge;

    public override bool IsSafeToRetry => true;

    internal bool IsAccessError => Reason is "Unauthenticated" or "PermissionDenied";
}

/// <summary>
/// The requested revision is no longer available, because it was compacted or the cluster was restored or replaced.
/// </summary>
public sealed class KvorumCompactedException(long? compactedRevision, Exception? inner = null)
    : KvorumClientException(
        compactedRevision is { } revision
            ? $"The requested revision is compacted; the oldest is {revision}."
            : "The requested revision is compacted.",
        inner)
{
    /// <summary>The oldest revision that is still available; null if the cluster did not report it.</summary>
    public long? CompactedRevision { get; } = compactedRevision;

    /// <summary>The cluster was restored or replaced, so changes that were reported before may be undone.</summary>
    public bool IsClusterReplaced { get; internal init; }

    public override string Message => !IsClusterReplaced ? base.Message
        : "The cluster was restored or replaced, so earlier revisions count as compacted. Read the keys again.";

    public override bool IsSafeToRetry => true;
}
