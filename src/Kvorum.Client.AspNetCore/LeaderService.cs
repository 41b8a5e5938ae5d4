using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Client;

/// <summary>Campaigns for as long as the host runs, and runs a hosted service during each term.</summary>
internal sealed class LeaderService(
    IServiceProvider provider, string name, TimeSpan? ttl, Func<IServiceProvider, Leadership, IHostedService> create)
    : BackgroundService
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    private readonly LeaderElection _election =
        new(HostShutdown.Track(provider, provider.GetRequiredService<KvorumClient>()), $"leader-services/{name}", ttl);

    private readonly ILogger _logger = provider.GetRequiredService<ILoggerFactory>().CreateLogger("Kvorum.Client");

    private readonly TimeSpan _stopTimeout = provider.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;

    private bool _hasHadAccess;

    /// <summary>
    /// Whether the last term's service may still be running: stopping it timed out, and it is not a
    /// <see cref="BackgroundService"/>, so there is no task to wait for.
    /// </summary>
    private bool _mayStillRun;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        Activity.Current = null; // The campaign outlives the trace that started the host.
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
    /// Resigns after one TTL, which gives a service that did not stop in time a chance to finish. Without this, a
    /// client that outlives the host would renew the leadership forever.
    /// </summary>
    private async Task ResignAfterTtlAsync(Leadership leadership)
    {
        await Task.Delay(ttl ?? DistributedLock.DefaultTtl, leadership.Lost)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!leadership.Lost.IsCancellationRequested)
        {
            await ResignAsync(leadership).ConfigureAwait(false);
        }
    }

    /// <returns>False if the service threw an exception after which this instance campaigns again.</returns>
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
            // The service was cancelled because its term ended, which is not a failure.
        }
        catch (Exception e) when (HasEnded() || e is KvorumUnavailableException or KvorumOutcomeUnknownException)
        {
            // Do not stop the host for an outage. The service's own calls usually time out before its lease expires, so
            // the term may not have ended yet.
            _logger.TermFailed(e, name);
            return false;
        }
        finally
        {
            // The instance resigns only after the service has stopped, so that two leaders never overlap.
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

        // Check Lost too: the linked token is cancelled only after the service's own callbacks on Lost have run.
        bool HasEnded() => term.IsCancellationRequested || leadership.Lost.IsCancellationRequested;
    }

    /// <summary>
    /// Throws if the user may not read and write the election's keys. This is checked once at startup rather than by
    /// the campaign, which may wait for days: a permission that is revoked later must not stop every standby instance.
    /// </summary>
    private async Task RequireAccessAsync(CancellationToken stop)
    {
        var prefix = $"leader-services/{name}/";
        var noChange = new Transaction().If(Condition.Missing(prefix)).Then(Step.Delete(prefix));
        try
        {
            await provider.GetRequiredService<KvorumClient>().CommitAsync(noChange, cancel: stop).ConfigureAwait(false);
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
                // Warn only once per outage, but on every refusal, because a refusal needs an operator.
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
            // A BackgroundService links its stopping token to this one, so it is cancelled as soon as leadership is
            // lost.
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
