using System.Text;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Health;

/// <summary>
/// Serves /health in etcd's JSON format, and /livez and /readyz as text, with one line per check for ?verbose.
/// </summary>
internal static class HealthRoutes
{
    public static IEnumerable<FixedRoute> Of(ServerContext context)
    {
        var readiness = new Readiness(context);
        return
        [
            new FixedRoute("/health", async request =>
            {
                await HealthAsync(request, readiness).ConfigureAwait(false);
                context.Gate.Requests.CountHealth(request.Response.StatusCode == StatusCodes.Status200OK);
            }),
            AllChecks("livez", readiness.LiveAsync),
            OneCheck("livez", Readiness.SerializableRead, readiness.LiveAsync),
            AllChecks("readyz", readiness.ReadyAsync),
            OneCheck("readyz", Readiness.DataCorruption, readiness.LocallyReadyAsync),
            OneCheck("readyz", Readiness.SerializableRead, readiness.LocallyReadyAsync),
            OneCheck("readyz", Readiness.LinearizableRead, readiness.ReadyAsync),
            new FixedRoute(
                $"/readyz/{Readiness.NonLearner}",
                request => RespondAsync(request, Readiness.NonLearner, [readiness.Voting()])),
        ];
    }

    private static FixedRoute AllChecks(string name, Func<CancellationToken, Task<HealthCheck[]>> checksAsync) =>
        new($"/{name}", async request =>
        {
            var excluded = request.Request.Query["exclude"];
            var checks = await checksAsync(request.RequestAborted).ConfigureAwait(false);
            await RespondAsync(request, name, [.. checks.Where(check => !excluded.Contains(check.Name))])
                .ConfigureAwait(false);
        });

    /// <summary>Creates the sub-route that reports a single check, as in etcd.</summary>
    private static FixedRoute OneCheck(
        string parent, string name, Func<CancellationToken, Task<HealthCheck[]>> checksAsync) =>
        new($"/{parent}/{name}", async request =>
        {
            var checks = await checksAsync(request.RequestAborted).ConfigureAwait(false);

            // If the node has stopped, the remaining checks are not run. If the requested check is among them, report
            // the checks that did run instead.
            var found = Array.FindAll(checks, check => check.Name == name);
            await RespondAsync(request, name, found.Length > 0 ? found : checks).ConfigureAwait(false);
        });

    /// <summary>etcd's /health: a JSON object with "health" as a string, and the reason for a failure.</summary>
    private static async Task HealthAsync(HttpContext request, Readiness readiness)
    {
        if (readiness.Alarm(request.Request.Query["exclude"]) is { } alarm)
        {
            await WriteAsync(request, false, "application/json", $$"""{"health":"false","reason":"{{alarm}}"}""")
                .ConfigureAwait(false);
            return;
        }

        // As in etcd, serializable=true checks only this node, and needs no quorum.
        var checks = request.Request.Query["serializable"] == "true"
            ? readiness.Serving()
            : await readiness.ReadyAsync(request.RequestAborted).ConfigureAwait(false);
        var failures = checks.Where(check => !check.Holds).Select(check => check.Failure).ToArray();
        var body = failures.Length == 0
            ? """{"health":"true","reason":""}"""
            : $$"""{"health":"false","reason":"{{JsonText(string.Join("; ", failures))}}"}""";
        await WriteAsync(request, failures.Length == 0, "application/json", body).ConfigureAwait(false);
    }

    private static Task RespondAsync(HttpContext request, string name, HealthCheck[] checks)
    {
        var isHealthy = checks.All(check => check.Holds);
        if (isHealthy && !request.Request.Query.ContainsKey("verbose"))
        {
            return WriteAsync(request, isHealthy, "text/plain; charset=utf-8", "ok\n");
        }

        var text = new StringBuilder();
        foreach (var check in checks)
        {
            text.Append(check.Holds ? "[+]" : "[-]").Append(check.Name)
                .Append(check.Failure is { } failure ? $" failed: {failure}" : " ok").Append('\n');
        }

        text.Append(name).Append(isHealthy ? " check passed\n" : " check failed\n");
        return WriteAsync(request, isHealthy, "text/plain; charset=utf-8", text.ToString());
    }

    private static async Task WriteAsync(HttpContext request, bool isHealthy, string contentType, string body)
    {
        var bytes = Encoding.UTF8.GetBytes(body);
        var response = request.Response;
        response.StatusCode = isHealthy ? StatusCodes.Status200OK : StatusCodes.Status503ServiceUnavailable;
        response.ContentType = contentType;
        response.ContentLength = bytes.Length;
        response.Headers.CacheControl = "no-store";
        response.Headers.XContentTypeOptions = "nosniff";
        if (!HttpMethods.IsHead(request.Request.Method))
        {
            await response.Body.WriteAsync(bytes, request.RequestAborted).ConfigureAwait(false);
        }
    }

    private static string JsonText(string text) => System.Text.Json.JsonEncodedText.Encode(text).ToString();
}
