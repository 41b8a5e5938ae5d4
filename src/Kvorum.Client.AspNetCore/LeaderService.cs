using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Client;

/// <summary>
/// Campaigns in a leader election for as long as the host runs, and runs a hosted service whenever this instance is the
/// leader.
/// </summary>
internal sealed class LeaderService(
    IServiceProvider provider, string name, string election, TimeSpan? ttl,
    Func<IServiceProvider, Leadership, IHostedService> create) : BackgroundService
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly LeaderElection _election =
        new(HostShutdown.Track(provider, provider.GetRequiredService<KvorumClient>()), election, ttl);

    private readonly ILogger _logger = provider.GetRequiredService<ILoggerFactory>().CreateLogger("Kvorum.Client");

    private readonly TimeSpan _stopTimeout = provider.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;

    private bool _hasHadAccess;

    /// <summary>
    /// Whether the service started during the previous period of leadership may still be running. This is set if
    /// stopping it timed out and it is not a <see cref="BackgroundService"/>, so that there is no task to wait for.
    /// </summary>
    private bool _mayStillRun;

    /// <summary>The clock of the wait in <see cref="ResignAfterTtlAsync"/>. Tests replace it.</summary>
    public TimeProvider ResignTime { get; set; } = TimeProvider.System;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        Activity.Current = null; // Detach from the trace that started the host, which the campaign outlives.
        while (!stoppingToken.IsCancellationRequested)
        {
            if (!await TryLeadAsync(stoppingToken).ConfigureAwait(false))
            {
                await Task.Delay(RetryPause, stoppingToken).ConfigureAwait(false);
            }
        }
    }

    private static async ValueTask DisposeAsync(IHostedService service)
    {
        if (service is IAsyncDisposable disposable)
        {
            await disposable.DisposeAsync().ConfigureAwait(false);
        }
        else
        {
            (service as IDisposable)?.Dispose();
        }
    }

    private static async Task ResignAsync(Leadership leadership)
    {
        BackgroundCalls.Begin();
        await leadership.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Waits for one lease TTL and then resigns the leadership. The wait gives a service that did not stop in time a
    /// chance to finish. Resigning is necessary because a client that outlives the host would otherwise renew the
    /// leadership forever.
    /// </summary>
    private async Task ResignAfterTtlAsync(Leadership leadership)
    {
        await Task.Delay(ttl ?? DistributedLock.DefaultTtl, ResignTime, leadership.Lost)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!leadership.Lost.IsCancellationRequested)
        {
            await ResignAsync(leadership).ConfigureAwait(false);
        }
    }

    /// <returns>
    /// False if the service failed during an outage or after its leadership had ended. Such a failure does not stop the
    /// host, and this instance campaigns again.
    /// </returns>
    private async Task<bool> TryLeadAsync(CancellationToken stop)
    {
        var leadership = await CampaignAsync(stop).ConfigureAwait(false);
        using var term = CancellationTokenSource.CreateLinkedTokenSource(stop, leadership.Lost);
        _logger.TermStarted(name, leadership.Token);
        try
        {
            await RunTermAsync(leadership, term.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (HasEnded())
        {
            // The service was cancelled because this instance's leadership ended, which is not a failure.
        }
        catch (Exception e) when (HasEnded() || e is KvorumUnavailableException or KvorumOutcomeUnknownException)
        {
            // Do not let a cluster outage stop the host. HasEnded() may still be false during an outage, because the
            // service's own calls usually time out before the leadership lease expires.
            _logger.TermFailed(e, name);
            return false;
        }
        finally
        {
            // Resign only after the service has stopped. If its StopAsync timed out during the host's shutdown, wait
            // one more TTL. A service that is still running when the instance resigns can overlap with the next leader.
            if (_mayStillRun && stop.IsCancellationRequested)
            {
                _ = ResignAfterTtlAsync(leadership);
            }
            else
            {
                await ResignAsync(leadership).ConfigureAwait(false);
            }
        }

        _logger.TermEnded(name);
        return true;

        // Check leadership.Lost as well as 'term', which is linked to it. 'term' is cancelled only after the callbacks
        // that the service registered on Lost have run.
        bool HasEnded() => term.IsCancellationRequested || leadership.Lost.IsCancellationRequested;
    }

    /// <summary>
    /// Throws if the user may not read and write the election's keys. Permissions are checked only once, at startup. A
    /// campaign may wait for days, and if it failed on a permission that is revoked in the meantime, every standby
    /// instance would stop.
    /// </summary>
    private async Task RequireAccessAsync(CancellationToken stop)
    {
        var prefix = $"{election}/";
        var noChange = new Transaction().If(Condition.Missing(prefix)).Then(Step.Delete(prefix));
        try
        {
            await provider.GetRequiredService<KvorumClient>().CommitAsync(noChange, cancellationToken: stop)
                .ConfigureAwait(false);
        }
        catch (KvorumRefusedException e) when (e.Reason is "Unauthenticated" or "PermissionDenied")
        {
            throw new InvalidOperationException(
                $"Leader service '{name}': expected a User and Password that may read and write the prefix "
                + $"'{prefix}'. {e.Message}",
                e);
        }
    }

    private async Task<Leadership> CampaignAsync(CancellationToken stop)
    {
        BackgroundCalls.Begin();
        for (var level = LogLevel.Warning; ;)
        {
            try
            {
                if (!_hasHadAccess)
                {
                    await RequireAccessAsync(stop).ConfigureAwait(false);
                    _hasHadAccess = true;
                }

                return await _election.CampaignAsync($"{Environment.MachineName}:{Environment.ProcessId}", stop)
                    .ConfigureAwait(false);
            }
            catch (KvorumClientException e)
            {
                // Log a warning only for the first failure of an outage. Always log one if the cluster refused the
                // request, because an operator must fix that.
                level = e is KvorumRefusedException ? LogLevel.Warning : level;
                _logger.CampaignFailed(level, name, e.Message);
                level = LogLevel.Debug;
                await Task.Delay(RetryPause, stop).ConfigureAwait(false);
            }
        }
    }

    private async Task RunTermAsync(Leadership leadership, CancellationToken term)
    {
        await using var scope = provider.CreateAsyncScope();
        var service = create(scope.ServiceProvider, leadership);
        try
        {
            await RunAsync(service, term).ConfigureAwait(false);
        }
        finally
        {
            await DisposeAsync(service).ConfigureAwait(false);
        }
    }

    private async Task RunAsync(IHostedService service, CancellationToken term)
    {
        var work = Task.CompletedTask;
        try
        {
            // A BackgroundService links its stopping token to the token passed to StartAsync. Passing 'term' therefore
            // cancels the service as soon as leadership is lost.
            await service.StartAsync(term).ConfigureAwait(false);
            work = (service as BackgroundService)?.ExecuteTask ?? work;
            await work.WaitAsync(term).ConfigureAwait(false);
            await Task.Delay(Timeout.Infinite, term).ConfigureAwait(false);
        }
        finally
        {
            using var timeout = new CancellationTokenSource(_stopTimeout);
            try
            {
                await service.StopAsync(timeout.Token).ConfigureAwait(false);
            }
            finally
            {
                _mayStillRun = timeout.IsCancellationRequested && service is not BackgroundService;
            }

            await work.ConfigureAwait(false);
        }
    }
}
