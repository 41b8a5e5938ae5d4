using System.Diagnostics;
using System.Net;
using System.Net.Security;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Client;

/// <summary>The endpoints, timeouts and credentials of a client.</summary>
public sealed record KvorumClientOptions
{
    /// <summary>
    /// At least one client URL: <c>http://host:2379</c> or <c>https://host:2379</c>. With the prefix <c>dns+</c>, every
    /// address of the host name is an endpoint, and the name is resolved again when none responds. <c>host:2379</c>
    /// means HTTPS if <see cref="Tls"/> is set, and HTTP otherwise.
    /// </summary>
    public required IReadOnlyList<Uri> Endpoints { get; init; }

    /// <summary>
    /// The default timeout of a call, including retries, but not the time in which a large request or response is being
    /// transferred. Default 5 s; must be positive.
    /// </summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a connection with pending calls may be silent before it is pinged, and how long the ping may take
    /// before the connection is closed. Default 2 s; at least 1 s. Connections to etcd use at least 10 s.
    /// </summary>
    public TimeSpan PingInterval { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The trusted CAs and the client certificate for <c>https://</c> endpoints. Null trusts the system's CAs.
    /// <see cref="KvorumTls.FromFiles"/> loads them from PEM files.
    /// </summary>
    public SslClientAuthenticationOptions? Tls { get; init; }

    /// <summary>
    /// Allows <c>http://</c> endpoints although <see cref="Tls"/> is set, as during a move to TLS. They get the
    /// password and all data unencrypted. Default false.
    /// </summary>
    public bool AllowsPlaintext { get; init; }

    /// <summary>
    /// The user to log in as. The client obtains and renews tokens itself, and also works while authentication is off.
    /// </summary>
    public string? User { get; init; }

    /// <summary>Required with <see cref="User"/>. Only <c>https://</c> endpoints encrypt it in transit.</summary>
    [DebuggerBrowsable(DebuggerBrowsableState.Never)]
    public string? Password { get; init; }

    /// <summary>Receives messages about unreachable nodes and restarted streams. Default: no logging.</summary>
    public ILoggerFactory Loggers { get; init; } = NullLoggerFactory.Instance;

    /// <summary>The clock for timeouts and leases. Default: the system clock.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>
    /// If true (the default), a collection throws <see cref="ArgumentException"/> when a member of a value would
    /// change after being serialized and deserialized. If false, a change in a computed or settable property is
    /// allowed, and one warning is logged per type and member. The check cannot see state that no property shows, and
    /// does not apply to a custom serializer.
    /// </summary>
    public bool RefusesChangedValues { get; init; } = true;

    /// <summary>
    /// The placeholder URL of an embedded node. Names in the domain "invalid" never resolve (RFC 6761).
    /// </summary>
    internal static Uri InProcessUrl { get; } = new("http://embedded-node.invalid");

    /// <summary>Opens a connection to <see cref="InProcessUrl"/>.</summary>
    internal Func<CancellationToken, Task<Stream>>? ConnectInProcess { get; init; }

    /// <summary>A fixed token, in place of a login.</summary>
    internal string? Token { get; init; }

    /// <summary>The timeout for the TCP and TLS handshakes. If null, <see cref="PingInterval"/> is used.</summary>
    internal TimeSpan? ConnectTimeout { get; init; }

    /// <summary>
    /// Describes the cause of a failure at an endpoint that has never responded, or returns null if it is unknown.
    /// </summary>
    internal Func<Uri, Exception, CancellationToken, Task<string?>>? Diagnose { get; init; }

    /// <summary>
    /// A callback that is given the time since a call started, and returns true if the call should fail before its
    /// timeout. It is invoked only after <see cref="Diagnose"/> has found why each of the endpoints is failing.
    /// </summary>
    internal Func<TimeSpan, bool>? GivesUpAfter { get; init; }

    /// <summary>
    /// Whether waits for locks, queue items and changes continue during an outage. False in the command-line tool,
    /// which reports an outage by its exit code.
    /// </summary>
    internal bool WaitsThroughOutages { get; init; } = true;

    /// <summary>
    /// How long to wait for requests that are still in flight after a wait for a lock or queue item has timed out or
    /// been cancelled. The time is longer in the command-line tool: the tool exits afterwards, so it cannot later
    /// delete, in the background, the key with which it queued for the lock.
    /// </summary>
    internal TimeSpan WaitGrace
    {
        get => field > TimeSpan.Zero ? field : WaitsThroughOutages ? TimeSpan.FromSeconds(1) : Timeout;
        init;
    }

    /// <summary>
    /// How long disposing the client waits for its leases to be revoked. It is measured in real time, not by
    /// <c>Time</c>.
    /// </summary>
    internal TimeSpan DisposalWait { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>Looks up the addresses of a <c>dns+</c> endpoint.</summary>
    internal Func<Uri, CancellationToken, Task<IEnumerable<IPAddress>>> Resolve { get; init; } =
        EndpointUrl.ResolveAsync;

    /// <summary>The name of the setting that holds the client certificate, for error messages.</summary>
    internal string CertificateSetting { get; init; } = $"{nameof(KvorumClientOptions)}.{nameof(Tls)}";

    /// <summary>Parses comma-separated URLs. An endpoint without a scheme uses HTTP.</summary>
    /// <exception cref="ArgumentException">An endpoint is not a valid URL.</exception>
    public static IReadOnlyList<Uri> ParseEndpoints(string endpoints) => ParseUrls(endpoints, Uri.UriSchemeHttp);

    /// <summary>
    /// Reads a connection string: <c>Endpoints=n1:2379,n2:2379;User=shop;Password=secret;CaCert=ca.crt</c>, or only
    /// the endpoints.
    /// </summary>
    /// <remarks>
    /// The other keys are <c>Cert</c> and <c>Key</c> (PEM files, like <c>CaCert</c>), <c>Tls=true</c> to trust the
    /// system's CAs, <c>Timeout</c> and <c>PingInterval</c> (<c>500ms</c>, <c>5s</c> or <c>00:00:05</c>), and
    /// <c>RefusesChangedValues</c>. Any TLS setting requires HTTPS, unless <c>AllowsPlaintext=true</c>. Keys ignore
    /// case, and values are quoted as in ADO.NET.
    /// </remarks>
    /// <exception cref="ArgumentException">A key or value is wrong; the message names the key.</exception>
    public static KvorumClientOptions Parse(string connectionString)
    {
        ArgumentNullException.ThrowIfNull(connectionString);
        return ConnectionString.Parse(connectionString);
    }

    /// <summary>Describes the options, without the password.</summary>
    public override string ToString() =>
        $"{nameof(KvorumClientOptions)} {{ Endpoints = {string.Join(',', Endpoints)}, Timeout = {Timeout}, "
        + $"PingInterval = {PingInterval}, Tls = {Tls}, User = {User} }}";

    internal static IReadOnlyList<Uri> ParseUrls(string endpoints, string defaultScheme)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        return [.. endpoints
            .Split(',', StringSplitOptions.TrimEntries)
            .Select(text => text.Trim('"', '\'', ' '))
            .Where(text => text.Length > 0)
            .Select(text => ParseUrl(text, defaultScheme))];
    }

    /// <summary>
    /// Returns a copy in which each <c>HOST:PORT</c> endpoint has an HTTP or HTTPS scheme. <see cref="Uri"/> parses
    /// that form as a relative URL, or mistakes the host for the scheme.
    /// </summary>
    internal KvorumClientOptions WithSchemes() => this with
    {
        Endpoints = [.. Endpoints.Select(url => url.OriginalString.Contains('/', StringComparison.Ordinal)
            ? url
            : ParseUrl(url.OriginalString.Trim(), Tls is null ? Uri.UriSchemeHttp : Uri.UriSchemeHttps))],
    };

    /// <summary>
    /// Filters a member's advertised URLs down to those to which it is safe to send the password. A plaintext URL is
    /// allowed only if a configured endpoint is plaintext too. A loopback URL is allowed only if a configured endpoint
    /// is local, because a remote member's loopback URL would reach whatever is listening on this machine.
    /// </summary>
    internal Uri[] SafeAmong(Uri[] advertised)
    {
        if (User is null)
        {
            return advertised;
        }

        var allowsPlaintext = Endpoints.Any(url => EndpointUrl.SchemeOf(url) == Uri.UriSchemeHttp);
        var byLocality = advertised.Where(url => allowsPlaintext || url.Scheme == Uri.UriSchemeHttps)
            .ToLookup(EndpointUrl.IsLocal);
        return [.. byLocality[Endpoints.Any(EndpointUrl.IsLocal) && byLocality.Contains(true)]];
    }

    internal void Validate()
    {
        if (Endpoints.Count == 0)
        {
            throw new ArgumentException("Endpoints: expected at least one URL, found none.");
        }

        foreach (var endpoint in Endpoints)
        {
            if (!endpoint.IsAbsoluteUri || EndpointUrl.SchemeOf(endpoint) is null || endpoint.Host.Length == 0)
            {
                throw new ArgumentException(
                    $"Endpoints: expected URLs like http://host:2379, https:// or dns+http://, found '{endpoint}'.");
            }
        }

        if (Tls is not null && !AllowsPlaintext && Endpoints.FirstOrDefault(IsPlaintext) is { } plain)
        {
            throw new ArgumentException(
                $"Endpoints: expected https:// with TLS settings, found '{plain}'. Write the scheme https://, or set "
                + $"{nameof(AllowsPlaintext)} to send the password and data to that endpoint unencrypted.");
        }

        if (User is "" || (User is null) != (Password is null))
        {
            throw new ArgumentException("User, Password: expected a name and a password, or null for both.");
        }

        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(Timeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfLessThan(PingInterval, TimeSpan.FromSeconds(1));
    }

    private static bool IsPlaintext(Uri url) => EndpointUrl.SchemeOf(url) == Uri.UriSchemeHttp && url != InProcessUrl;

    private static Uri ParseUrl(string text, string scheme)
    {
        var host = text.StartsWith(':') ? "127.0.0.1" : "";
        var whole = text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{host}{text}";
        return Uri.TryCreate(whole, UriKind.Absolute, out var url) && url.AbsolutePath.Length <= 1
            ? url
            : throw new ArgumentException($"Endpoints: expected a URL like http://host:2379, found '{text}'.");
    }
}
