namespace Kvorum.Client;

/// <summary>A call that did not end as it should: the base of all that this library throws on purpose.</summary>
public abstract class KvorumClientException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The request surely had no effect, so that sending it again cannot apply it twice.</summary>
    public abstract bool IsSafeToRetry { get; }
}

/// <summary>No endpoint could serve the request in time; nothing was changed.</summary>
public sealed class KvorumUnavailableException(string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    public override bool IsSafeToRetry => true;
}

/// <summary>
/// A write was sent, and within its time nobody could say what became of it: it may be applied, now or a little later.
/// Read before you write again.
/// </summary>
public sealed class KvorumOutcomeUnknownException(string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    public override bool IsSafeToRetry => false;
}

/// <summary>
/// The cluster understood the request and refused it; nothing was changed. Asked again, it says the same.
/// </summary>
public sealed class KvorumRefusedException(string reason, string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    /// <summary>
    /// The gRPC code, such as <c>InvalidArgument</c>. Missing or wrong credentials are <c>Unauthenticated</c>, and a
    /// missing permission is <c>PermissionDenied</c>.
    /// </summary>
    public string Reason { get; } = reason;

    public override bool IsSafeToRetry => true;

    internal bool IsAccessError => Reason is "Unauthenticated" or "PermissionDenied";
}

/// <summary>
/// The revision asked for is compacted, or belongs to a cluster that was restored or replaced since: the store does not
/// know any more how it was then.
/// </summary>
public sealed class KvorumCompactedException(long? compactedRevision, Exception? inner = null)
    : KvorumClientException(
        compactedRevision is { } revision
            ? $"The requested revision is compacted; the oldest is {revision}."
            : "The requested revision is compacted.",
        inner)
{
    /// <summary>The oldest revision that is still known; null when nobody told.</summary>
    public long? CompactedRevision { get; } = compactedRevision;

    /// <summary>The cluster was restored or replaced, so changes that were reported before may be undone.</summary>
    public bool IsClusterReplaced { get; internal init; }

    public override string Message => !IsClusterReplaced ? base.Message
        : "The cluster was restored or replaced, so earlier revisions count as compacted. Read the keys again.";

    public override bool IsSafeToRetry => true;
}
