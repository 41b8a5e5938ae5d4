using Kvorum.Node;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

/// <summary>What the peer port serves over HTTP: the few requests that members need from each other.</summary>
internal sealed class PeerPortRoutes(ServerContext context, RouteTable routes, ILoggerFactory loggers)
{
    private readonly Lazy<RestApi> _rest = new(() => new(context.Gate, routes.RestRoutes(), loggers));
    private readonly RequestDelegate _metrics = routes.MetricsRoute().Handler;

    public Task HandleAsync(HttpContext http) => (http.Request.Method, PathOf(http)) switch
    {
        ("GET", "/v1/members") => GetMembersAsync(http),
        ("GET", "/metrics") => _metrics(http),
        ("GET", "/" or "/dashboard/feed" or "/dashboard/recording" or "/dashboard/history") =>
            _rest.Value.HandleAsync(http),
        ("POST", "/v1/members") when context.Options.JoinsAutomatically => _rest.Value.HandleAsync(http),
        _ => PortFilter.NotServedAsync(http),
    };

    /// <summary>
    /// Returns the request path exactly as it was sent, which is the form that <see cref="RestApi"/> uses for routing.
    /// In ASP.NET Core's own path, "." and ".." segments have already been resolved.
    /// </summary>
    private static string PathOf(HttpContext http) =>
        http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Split('?')[0];

    /// <summary>Lists the members. It needs no member token, because a node that is about to join has none.</summary>
    private async Task GetMembersAsync(HttpContext http)
    {
        try
        {
            await context.Gate.ConfirmCurrentAsync(context.Gate.Timeout, http.RequestAborted).ConfigureAwait(false);
        }
        catch (KvorumException e)
        {
            await ProblemWriter.WriteAsync(http, ProblemWriter.Of(e), ProblemWriter.DetailOf(e)).ConfigureAwait(false);
            return;
        }

        string[] removed = [.. context.Status.RemovedMembers.Select(MembersJson.IdText)];
        await JsonResponse.SendAsync(http, MembersJson.ReportOf(context.Members) with { Removed = removed })
            .ConfigureAwait(false);
    }
}
