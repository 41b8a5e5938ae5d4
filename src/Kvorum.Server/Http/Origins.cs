using System.Collections.Frozen;
using System.Net;
using Kvorum.Server.Rest;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;

namespace Kvorum.Server;

/// <summary>
/// Which pages may use the client port from a browser. Any page that a person opens can send requests here, and some
/// without asking first (a form, or a body without a type). So what comes from a page changes nothing, and becomes no
/// WebSocket, unless a member served the page or the options name its origin; and only those may read answers
/// (the CORS protocol of the Fetch standard). A stranger's name can be made to lead here after its page was loaded, and
/// to the browser it is this node's own then: so browsers must call this node by a name that it knows.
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

    /// <summary>Answers a browser's question beforehand, marks what its page may read, and refuses strangers.</summary>
    public void Use(IApplicationBuilder app) => app.Use(next => http =>
        IsOfBrowser(http.Request.Headers) ? HandleAsync(http, next) : next(http));

    /// <summary>The page is one that this node served, by a name that leads here.</summary>
    public bool IsOwn(HttpRequest request) =>
        Uri.TryCreate(request.Headers.Origin, UriKind.Absolute, out var page)
        && string.Equals(page.Authority, request.Host.Value, StringComparison.OrdinalIgnoreCase)
        && LeadsHere(request.Host);

    /// <summary>The page is another member's dashboard that has failed over to this node.</summary>
    public bool IsOfMember(HttpRequest request) => MemberOrigins.Include(context.Members, request);

    /// <summary>Whether a name, as the caller calls this node, is one of its own or of those in the options.</summary>
    public bool LeadsHere(HostString name) =>
        IPAddress.TryParse(name.Host, out _) || _ownNames.Contains(name.Host);

    /// <summary>
    /// When a page reads its own site, browsers name no origin, over plain HTTP no Sec-Fetch-Site either, and some let
    /// the page choose their User-Agent. Languages are always there, if need be empty. Node.js names them, too, but
    /// with a mode and no site, which no browser does and no page can make it do.
    /// </summary>
    public static bool IsOfBrowser(IHeaderDictionary headers) => !StringValues.IsNullOrEmpty(headers.Origin)
        || (headers.AcceptLanguage.Count > 0
            && (headers.ContainsKey("Sec-Fetch-Site") || !headers.ContainsKey("Sec-Fetch-Mode")));

    private Task HandleAsync(HttpContext http, RequestDelegate next)
    {
        var request = http.Request;
        var origin = request.Headers.Origin;
        var isNamed = IsNamed(origin);
        if (!isNamed && !LeadsHere(request.Host))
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
            // At the last moment: a failure clears what was set before it.
            http.Response.OnStarting(() => Mark(http));
            var asksFirst = HttpMethods.IsOptions(request.Method)
                && request.Headers.ContainsKey("Access-Control-Request-Method");
            return asksFirst ? Task.CompletedTask : next(http);
        }

        var changesNothing = !EtcdPaths.IsUpgrade(request) && (HttpMethods.IsGet(request.Method)
            || HttpMethods.IsHead(request.Method) || HttpMethods.IsOptions(request.Method));
        return changesNothing || IsOwn(request)
            ? next(http)
            : RefuseAsync(http, "Origin: expected this node's, or one listed in --cors, found ", origin);
    }

    private Task RefuseAsync(HttpContext http, string expected, string? found) => ProblemWriter.WriteAsync(
        http, Problem.PageRefused, $"{OptionNames.For(context.Options, expected)}{Problem.Quote(found)}.");

    private bool IsNamed(string? origin) => context.Options.AllowedOrigins.Any(
        one => one == OptionCheck.AnyOrigin || string.Equals(one, origin, StringComparison.OrdinalIgnoreCase));

    private Task Mark(HttpContext http)
    {
        var headers = http.Response.Headers;
        headers.AccessControlAllowOrigin = http.Request.Headers.Origin;
        headers.AccessControlAllowMethods = Methods;
        headers.AccessControlAllowHeaders = IsOfMember(http.Request) ? $"{RequestHeaders}, kvorum-lab" : RequestHeaders;
        headers.AccessControlExposeHeaders = "*";
        headers.Append("Vary", "Origin");
        return Task.CompletedTask;
    }
}
