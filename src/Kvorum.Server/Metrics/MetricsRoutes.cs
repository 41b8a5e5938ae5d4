using Microsoft.AspNetCore.Http;

namespace Kvorum.Server;

/// <summary>Serves /metrics for Prometheus.</summary>
internal static class MetricsRoutes
{
    public static FixedRoute Of(ServerContext context, StatusSources sources, Func<SelfReport> health) =>
        new("/metrics", request => RespondAsync(request, context, sources, health()));

    private static async Task RespondAsync(
        HttpContext request, ServerContext context, StatusSources sources, SelfReport health)
    {
        request.Response.ContentType = PrometheusWriter.ContentType;
        request.Response.Headers.CacheControl = "no-store";
        MetricsPage.Write(new PrometheusWriter(request.Response.BodyWriter), context, sources, health);
        await request.Response.BodyWriter.FlushAsync(request.RequestAborted).ConfigureAwait(false);
    }
}
