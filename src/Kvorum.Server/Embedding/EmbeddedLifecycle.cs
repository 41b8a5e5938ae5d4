using Microsoft.Extensions.Hosting;

namespace Kvorum.Server;

/// <summary>
/// Ties a node to the host's phases. If the node itself were registered a second time, as a hosted service, the
/// container would dispose it at that later position: before services that still need its client.
/// </summary>
internal sealed class EmbeddedLifecycle(EmbeddedNode node) : IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken) => node.StartAsync(cancellationToken);

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        node.BeginDraining();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// With a client in use, the node stays until the container disposes it, which is after the services that depend
    /// on that client: they release their locks and leases only then.
    /// </summary>
    public Task StoppedAsync(CancellationToken cancellationToken) =>
        node.HasClient ? Task.CompletedTask : node.DisposeAsync().AsTask();
}
