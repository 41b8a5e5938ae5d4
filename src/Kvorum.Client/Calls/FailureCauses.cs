using System.Security.Authentication;

namespace Kvorum.Client;

/// <summary>
/// The causes of a failure that calling code needs to distinguish. A failed call combines the causes from all the
/// endpoints that it tried.
/// </summary>
[Flags]
internal enum FailureCauses
{
    None = 0,
    ConnectionRefused = 1,

    /// <summary>The endpoint was reached, but did not respond in time.</summary>
    NoResponse = 2,

    /// <summary>The system's CAs do not include the issuer of the endpoint's certificate.</summary>
    UntrustedIssuer = 4,

    /// <summary>
    /// A web server other than a Kvorum node responded: it does not support HTTP/2, or it sent a 404 without the
    /// explanation that a node always includes.
    /// </summary>
    NotANode = 8,

    /// <summary>The node refuses all clients until authentication is enabled.</summary>
    AuthRequired = 16,
    TooLarge = 32,
    LeaseExists = 64,

    /// <summary>
    /// The server does not support a put with a TTL: it is etcd or an older Kvorum node, or the cluster version is
    /// below 5.
    /// </summary>
    TtlUnsupported = 128,
    QuotaExceeded = 256,

    /// <summary>The embedded node failed to start, and does not try again.</summary>
    NodeDidNotStart = 512,
}

/// <summary>
/// Thrown by a certificate validation callback to report the cause <see cref="FailureCauses.UntrustedIssuer"/>.
/// </summary>
internal sealed class UntrustedIssuerException(string? message) : AuthenticationException(message);

/// <summary>
/// Reports a failed attempt at one endpoint, for requests that do not go through the client's usual retry and failover
/// logic.
/// </summary>
internal sealed class AttemptFailedException(string message, FailureCauses causes) : IOException(message)
{
    public FailureCauses Causes => causes;
}
