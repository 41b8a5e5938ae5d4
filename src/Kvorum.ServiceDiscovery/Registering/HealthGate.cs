using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Client;

/// <summary>Runs the application's health checks that have one tag.</summary>
/// <param name="checks">Null if the application has no health checks.</param>
internal sealed class HealthGate(HealthCheckService? checks, string tag, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RunMax = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The latest run. A check that ignores its token is not started again, or its runs would pile up.
    /// </summary>
    private Task<string?>? _run;

    /// <summary>Runs the checks once.</summary>
    /// <returns>Why the instance is unhealthy; null if it is healthy or degraded.</returns>
    public async Task<string?> FindProblemAsync(CancellationToken stop)
    {
        if (checks is null)
        {
            return null;
        }

        _run = _run is { IsCompleted: false } ? _run : RunAsync(checks, stop);
        try
        {
            return await _run.WaitAsync(RunMax, time, stop).ConfigureAwait(false);
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            stop.ThrowIfCancellationRequested();
            return $"its health checks give no result within {RunMax.TotalSeconds} s";
        }
    }

    /// <summary>Runs the checks periodically, starting after one interval, until they give the wanted result.</summary>
    /// <inheritdoc cref="FindProblemAsync" path="/returns"/>
    public async Task<string?> WaitUntilAsync(bool isHealthy, CancellationToken stop)
    {
        while (true)
        {
            await Task.Delay(checks is null ? Timeout.InfiniteTimeSpan : Interval, time, stop).ConfigureAwait(false);
            var problem = await FindProblemAsync(stop).ConfigureAwait(false);
            if ((problem is null) == isHealthy)
            {
                return problem;
            }
        }
    }

    private async Task<string?> RunAsync(HealthCheckService service, CancellationToken stop)
    {
        using var timeout = new CancellationTokenSource(RunMax, time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop, timeout.Token);
        try
        {
            var report = await service.CheckHealthAsync(check => check.Tags.Contains(tag), end.Token)
                .ConfigureAwait(false);
            var failed = report.Entries.Where(entry => entry.Value.Status is HealthStatus.Unhealthy);
            return report.Status is HealthStatus.Unhealthy
                ? $"the health check {string.Join(", ", failed.Select(entry => Log.Quote(entry.Key)))} fails"
                : null;
        }
        catch (Exception e) when (!end.IsCancellationRequested)
        {
            return $"its health checks cannot run: {Log.Quote(e.Message)}"; // A check's constructor has thrown.
        }
    }
}
