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
        new(provider.GetRequiredService<KvorumClient>(), $"leader-services/{name}", ttl);

    private readonly ILogger _logger = provider.GetRequiredService<ILoggerFactory>().CreateLogger("Kvorum.Client");

    private readonly TimeSpan _stopTimeout = provider.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            // The service has stopped before this resigns, so an orderly hand-over has no overlap.
            await using var leadership = await CampaignAsync(stoppingToken).ConfigureAwait(false);
            using var term = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken, leadership.Lost);
            _logger.TermStarted(name, leadership.Token);
            try
            {
                await RunTermAsync(leadership, term.Token).ConfigureAwait(false);
            }
            catch (Exception e) when (
                term.IsCancellationRequested && e is OperationCanceledException or KvorumClientException)
            {
                // The service noticed the end of its term.
            }

            _logger.TermEnded(name);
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

    private async Task<Leadership> CampaignAsync(CancellationToken stop)
    {
        while (true)
        {
            try
            {
                return await _election.CampaignAsync($"{Environment.MachineName}:{Environment.ProcessId}", stop)
                    .ConfigureAwait(false);
            }
            catch (KvorumClientException e)
            {
                _logger.CampaignFailed(name, e.Message);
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
            // A BackgroundService links its stopping token to this one, so it fires together with the loss.
            await service.StartAsync(term).ConfigureAwait(false);
            work = (service as BackgroundService)?.ExecuteTask ?? work;
            await work.WaitAsync(term).ConfigureAwait(false);
            await Task.Delay(Timeout.Infinite, term).ConfigureAwait(false);
        }
        finally
        {
            using var timeout = new CancellationTokenSource(_stopTimeout);
            await service.StopAsync(timeout.Token).ConfigureAwait(false);
            await work.ConfigureAwait(false);
        }
    }
}
