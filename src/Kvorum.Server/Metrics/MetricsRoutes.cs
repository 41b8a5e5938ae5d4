using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Metrics;

/// <summary>Serves /metrics for Prometheus.</summary>
internal static class MetricsRoutes
{
    public static FixedRoute Of(ServerContext context, StatusSources sources, Func<SelfReport> health) =>
        new("/metrics", request => RespondAsync(request, context, sources, health()));

    private static async Task RespondAsync(
        HttpContext request, ServerContext context, StatusSources sources, SelfReport health)
    {
        var visibility = await VisibilityOfAsync(request, context.Gate).ConfigureAwait(false);
        request.Response.ContentType = PrometheusWriter.ContentType;
        request.Response.Headers.CacheControl = "no-store";
        MetricsPage.Write(new PrometheusWriter(request.Response.BodyWriter), context, sources, health, visibility);
        await request.Response.BodyWriter.FlushAsync(request.RequestAborted).ConfigureAwait(false);
    }

    /// <summary>Decides which quotas' names the caller may see. A failed login only hides them.</summary>
    private static async ValueTask<TenantVisibility> VisibilityOfAsync(HttpContext http, RequestGate gate)
    {
        if (!gate.IsAuthKnown || gate.Quotas is { Prefixes.Count: 0, Users.Count: 0 })
        {
            return TenantVisibility.None;
        }

        if (!gate.Auth.IsEnabled)
        {
            return gate.AwaitsAuth ? TenantVisibility.None : TenantVisibility.Open;
        }

        if (http.Features.Get<ClientRequest>()?.Caller is not { } caller)
        {
            return TenantVisibility.None;
        }

        try
        {
            // A valid token or certificate is already verified. An anonymous scrape never waits for a leader.
            if (caller is { Principal: null, HasCredentials: true })
            {
                await caller.CheckAsync(new AccessRequirement(Access.User)).ConfigureAwait(false);
            }

            return caller.User is null ? TenantVisibility.None : new(caller);
        }
        catch (KvorumException)
        {
            return TenantVisibility.None;
        }
    }
}
