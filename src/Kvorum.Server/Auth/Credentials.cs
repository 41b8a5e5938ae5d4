using System.Text;
using Kvorum.Server.Security;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Auth;

/// <summary>
/// The credentials of a request. This is not a record, because a record's ToString would reveal the secret.
/// </summary>
internal readonly struct Credentials(string? header, string? commonName)
{
    /// <summary>
    /// The gateway's prefix for the dashboard of a user who is named by a client certificate. Under etcd's prefixes a
    /// certificate names no user, and a proxy that has a certificate and forwards only those may rely on that.
    /// </summary>
    public const string DashboardPrefix = "/dashboard/v3/";

    public const int LengthMax = 4_096;

    private const string BasicPrefix = "Basic ";
    private const string Bearer = "Bearer";

    /// <summary>
    /// The authorization header: a token, with or without the "Bearer" prefix, or HTTP Basic credentials.
    /// </summary>
    public string? Header { get; } = header;

    /// <summary>The common name of a verified client certificate. It is used only if there is no header.</summary>
    public string? CommonName { get; } = commonName;

    /// <summary>Whether the caller relies on a verified client certificate, with or without a common name.</summary>
    public bool HasCertificate { get; private init; }

    /// <summary>Whether the caller is the embedding application and supplied no credentials.</summary>
    public bool IsApplication { get; private init; }

    /// <summary>Whether the caller is an <see cref="UncheckedCaller"/>.</summary>
    public bool NeedsAuth { get; private init; }

    public bool IsBasic => Header.AsSpan().StartsWith(BasicPrefix, StringComparison.OrdinalIgnoreCase);

    public string Token => Header is not null && Header.StartsWith(Bearer + " ", StringComparison.OrdinalIgnoreCase)
        ? Header[Bearer.Length..].Trim()
        : Header ?? "";

    public static Credentials Of(HttpContext http, bool isGateway, bool trustsCertificate)
    {
        var headers = http.Request.Headers;
        var header = headers["token"] is [{ Length: > 0 } token, ..] ? token
            : headers.Authorization is [{ Length: > 0 } authorization, ..] ? authorization
            : isGateway ? GatewayToken(headers)
            : null;

        // Ignore the client certificate on cross-origin requests. A browser also presents its certificate on requests
        // made by other sites' pages.
        var usesCertificate = header is null && trustsCertificate && (!isGateway || IsFromOwnDashboard(http.Request))
            && headers["Sec-Fetch-Site"] is not ["cross-site" or "same-site"];
        var certificate = usesCertificate ? http.Features.Get<VerifiedClient>() : null;
        return new Credentials(header, certificate?.CommonName)
        {
            HasCertificate = certificate is not null,
            IsApplication = header is null && http.Features.Get<InProcessCaller>() is not null,
            NeedsAuth = http.Features.Get<UncheckedCaller>() is not null,
        };
    }

    /// <summary>
    /// Decodes Basic credentials (RFC 7617) as UTF-8. Malformed ones give an empty name, which matches no user.
    /// </summary>
    public (string Name, string Password) DecodeBasic()
    {
        Span<byte> bytes = stackalloc byte[LengthMax];
        return Convert.TryFromBase64String(Header?[BasicPrefix.Length..] ?? "", bytes, out var length)
            && Encoding.UTF8.GetString(bytes[..length]).Split(':', 2) is [var name, var password]
                ? (name, password)
                : ("", "");
    }

    /// <summary>
    /// Whether this node's own page sent a gateway request. The header must be present, because a browser may omit it
    /// when another site's page opens a WebSocket. A proxy sees the raw target, such as <c>/v3/../dashboard/v3/</c>.
    /// </summary>
    private static bool IsFromOwnDashboard(HttpRequest request) =>
        request.HttpContext.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget
            .StartsWith(DashboardPrefix, StringComparison.Ordinal)
        && request.Path.Value.AsSpan().StartsWith(DashboardPrefix, StringComparison.Ordinal)
        && request.Headers["Sec-Fetch-Site"] is ["same-origin"];

    /// <summary>
    /// Reads the token of a JSON gateway request, from either the <c>Grpc-Metadata-Token</c> header or the WebSocket
    /// subprotocol header. A browser that opens a WebSocket can send a token only as a subprotocol.
    /// </summary>
    private static string? GatewayToken(IHeaderDictionary headers) =>
        headers["Grpc-Metadata-Token"] is [{ Length: > 0 } token, ..] ? token
        : headers.GetCommaSeparatedValues("Sec-WebSocket-Protocol") is [Bearer, var offered] ? offered
        : null;
}
