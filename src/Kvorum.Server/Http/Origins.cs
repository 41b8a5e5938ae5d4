using System.Collections.Frozen;
using System.Net;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Kvorum.Server.Http;

/// <summary>
/// Protects the client port from untrusted web pages. Any page can make a browser send requests to this port, and some
/// requests (a form submission, or a body without a content type) need no CORS preflight. So a page may write, open a
/// WebSocket or read responses only if the page was served by a cluster member or the server options allow its origin.
/// To prevent DNS rebinding, browsers must also address this node by an IP address or a known host name.
/// </summary>
internal sealed class Origins(ServerContext context)
{
    private const string Methods = "POST, GET, OPTIONS, PUT, DELETE";
    private const string RequestHeaders = "accept, authorization, content-type, grpc-timeout, idempotency-key, "
        + "if-match, if-none-match, kvorum-sequence, kvorum-session";

    private readonly FrozenSet<string> _ownNames = context.Options.AdvertiseClientUrls
        .Concat(context.Options.ListenClientUrls)
        .Concat(context.Options.AllowedOrigins.Where(origin => origin != OptionCheck.AnyOrigin)
            .Select(origin => new Uri(origin)))
        .Select(url => url.Host).Concat(["localhost", Environment.MachineName, Dns.GetHostName()])
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>
    /// Adds middleware that handles CORS preflights, sets the CORS headers, and rejects untrusted origins.
    /// </summary>
    public void Use(IApplicationBuilder app) => app.Use(next => http =>
        MayBeFromBrowser(http.Request.Headers) ? HandleAsync(http, next) : next(http));

    /// <summary>
    /// Whether the request comes from a page that this node served under one of its known host names.
    /// </summary>
    public bool IsOwn(HttpRequest request) =>
        Uri.TryCreate(request.Headers.Origin, UriKind.Absolute, out var page)
        && string.Equals(page.Authority, request.Host.Value, StringComparison.OrdinalIgnoreCase)
        && IsKnownHost(request.Host);

    /// <summary>
    /// Whether the request comes from another member's dashboard, which has failed over to this node.
    /// </summary>
    public bool IsOfMember(HttpRequest request) => MemberOrigins.Include(context.Members, request);

    /// <summary>Whether a Host header is an IP address, one of this node's names, or a name from the options.</summary>
    public bool IsKnownHost(HostString name) =>
        IPAddress.TryParse(name.Host, out _) || _ownNames.Contains(name.Host);

    /// <summary>
    /// Whether a request comes from a browser. An Origin header indicates a browser, but a same-origin read has none.
    /// Such a read also has no Sec-Fetch-Site over plain HTTP, and its User-Agent may be forged. So this also checks
    /// for Accept-Language, which browsers always send. Node.js sends Accept-Language too; it is excluded because it
    /// sends Sec-Fetch-Mode without Sec-Fetch-Site, which no page can make a browser do.
    /// </summary>
    public static bool IsFromBrowser(IHeaderDictionary headers) => !StringValues.IsNullOrEmpty(headers.Origin)
        || (headers.AcceptLanguage.Count > 0
            && (headers.ContainsKey("Sec-Fetch-Site") || !headers.ContainsKey("Sec-Fetch-Mode")));

    /// <summary>
    /// Also recognizes a browser that omits Accept-Language, as a privacy setting can make it do. PowerShell's user
    /// agent only imitates a browser's.
    /// </summary>
    private static bool MayBeFromBrowser(IHeaderDictionary headers) =>
        IsFromBrowser(headers) || headers.ContainsKey("Sec-Fetch-Site")
        || (headers.UserAgent is [{ } agent, ..] && agent.StartsWith("Mozilla/", StringComparison.Ordinal)
            && !agent.Contains("PowerShell/", StringComparison.Ordinal));

    private Task HandleAsync(HttpContext http, RequestDelegate next)
    {
        var request = http.Request;
        var origin = request.Headers.Origin;
        var isNamed = IsNamed(origin);
        if (!isNamed && !IsKnownHost(request.Host))
        {
            return RefuseAsync(
                http, "Host: expected an address or name of this node, or one listed in --cors, found ",
                $"{request.Scheme}://{request.Host}");
        }

        if (StringValues.IsNullOrEmpty(origin))
        {
            return next(http);
        }

        if (isNamed || IsOfMember(request))
        {
            // Add the CORS headers just before the response starts, because writing an error response clears any
            // headers that were set earlier.
            http.Response.OnStarting(() => AddCorsHeaders(http));
            var isPreflight = HttpMethods.IsOptions(request.Method)
                && request.Headers.ContainsKey("Access-Control-Request-Method");
            return isPreflight ? Task.CompletedTask : next(http);
        }

        var changesNothing = !EtcdPaths.IsUpgrade(request) && (HttpMethods.IsGet(request.Method)
            || HttpMethods.IsHead(request.Method) || HttpMethods.IsOptions(request.Method));
        return changesNothing || IsOwn(request)
            ? next(http)
            : RefuseAsync(http, "Origin: expected this node's, or one listed in --cors, found ", origin);
    }

    private Task RefuseAsync(HttpContext http, string expected, string? found) => ProblemWriter.WriteAsync(
        http, Problem.PageRefused, $"{context.Options.Reword(expected)}{Problem.Quote(found)}.");

    private bool IsNamed(string? origin) => context.Options.AllowedOrigins.Any(
        one => one == OptionCheck.AnyOrigin || string.Equals(one, origin, StringComparison.OrdinalIgnoreCase));

    private Task AddCorsHeaders(HttpContext http)
    {
        var headers = http.Response.Headers;
        headers.AccessControlAllowOrigin = HeaderText.Of(http.Request.Headers.Origin.ToString());
        headers.AccessControlAllowMethods = Methods;
        headers.AccessControlAllowHeaders = IsOfMember(http.Request) ? $"{RequestHeaders}, kvorum-lab" : RequestHeaders;
        headers.AccessControlExposeHeaders = "*";
        headers.Append("Vary", "Origin");
        return Task.CompletedTask;
    }
}
