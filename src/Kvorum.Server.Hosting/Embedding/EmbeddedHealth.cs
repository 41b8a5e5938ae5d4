using Kvorum.Server.Health;
using Kvorum.Server.Requests;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// The health check of an embedded node. Unhealthy means that the node has stopped and the application must be
/// restarted. Degraded means that writes or linearizable reads fail, or that the cluster has lost data; a restart would
/// not help.
/// </summary>
internal sealed class EmbeddedHealth(EmbeddedNode node) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var stopped = context.Registration.FailureStatus;
        if (node.Server is not { } server)
        {
            return new HealthCheckResult(stopped, "the node has not started");
        }

        var readiness = new Readiness(server.Context);
        if (readiness.Live().Failure is { } ended)
        {
            return new HealthCheckResult(stopped, ended);
        }

        var checks = await ApplicationCalls.Isolate(readiness.ReadyAsync(cancellationToken)).ConfigureAwait(false);
        string[] failures = [.. checks.Select(check => check.Failure).OfType<string>().Distinct()];
        failures = failures.Length > 0 ? failures : [.. server.SelfCheck.Report().Failures];
        return failures.Length == 0
            ? HealthCheckResult.Healthy()
            : HealthCheckResult.Degraded(string.Join("; ", failures));
    }
}
