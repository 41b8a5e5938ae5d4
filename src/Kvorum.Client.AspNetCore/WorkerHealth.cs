using System.Collections.Concurrent;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client;

/// <summary>A health check that tests whether each of the host's queue workers can work.</summary>
internal sealed class WorkerHealth : IHealthCheck
{
    private readonly ConcurrentQueue<(string Queue, Func<CancellationToken, Task<string?>> FindProblem)> _workers = [];

    public void Add(string queue, Func<CancellationToken, Task<string?>> findProblem) =>
        _workers.Enqueue((queue, findProblem));

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var found = await Task.WhenAll(_workers.Select(async worker =>
            await worker.FindProblem(cancellationToken).ConfigureAwait(false) is { } problem
                ? $"Worker '{worker.Queue}': {problem}"
                : null)).ConfigureAwait(false);
        var problems = found.Length == 0 ? "No worker is running." : string.Join(' ', found.OfType<string>());
        return problems.Length == 0
            ? HealthCheckResult.Healthy("Every worker can take jobs.")
            : new HealthCheckResult(context.Registration.FailureStatus, problems);
    }
}
