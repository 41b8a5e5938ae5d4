using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>
/// If the host's shutdown times out, gives its work a last moment to release locks, and tells the host's Kvorum clients
/// that the queue items which they still hold at their disposal have not failed.
/// </summary>
internal sealed class HostShutdown(ReleaseWait releases) : IHostedLifecycleService
{
    private readonly ConcurrentBag<KvorumClient> _clients = [];

    public static void AddTo(IServiceCollection services)
    {
        if (services.Any(service => service.ServiceType == typeof(HostShutdown)))
        {
            return;
        }

        services.TryAddSingleton(_ => new ReleaseWait(TimeProvider.System));

        // Insert this hosted service first. Services stop in reverse order, so it stops last. Code that resolves a
        // single IHostedService also still gets the application's own, because the last registration wins.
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

    /// <param name="cancellationToken">
    /// Already cancelled if the host timed out waiting for its services to stop.
    /// </param>
    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
        {
            foreach (var client in _clients)
            {
                client.LeaveLocksToExpire();
            }

            // One open request can use up the timeout before the other services are told to stop. Let the work that
            // ends promptly release its locks, because a release after the client's disposal is ignored.
            await releases.WaitAsync(_clients).ConfigureAwait(false);
        }
    }
}
