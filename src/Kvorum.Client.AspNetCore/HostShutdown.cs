using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>
/// Tells a host's clients that its shutdown has timed out. The container then disposes them while work may still be
/// running under their locks.
/// </summary>
internal sealed class HostShutdown : IHostedLifecycleService
{
    private readonly ConcurrentBag<KvorumClient> _clients = [];

    public static void AddTo(IServiceCollection services)
    {
        if (services.Any(service => service.ServiceType == typeof(HostShutdown)))
        {
            return;
        }

        // The first service stops last, and resolving one IHostedService still gives the application's own.
        services.AddSingleton<HostShutdown>();
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService, HostShutdown>(
            provider => provider.GetRequiredService<HostShutdown>()));
    }

    /// <returns>The same client.</returns>
    public static KvorumClient Track(IServiceProvider provider, KvorumClient client)
    {
        provider.GetService<HostShutdown>()?._clients.Add(client);
        return client;
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <param name="cancellationToken">Has fired if the host stopped waiting for its services.</param>
    public Task StoppedAsync(CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            foreach (var client in _clients)
            {
                client.LeaveLocksToExpire();
            }
        }

        return Task.CompletedTask;
    }
}
