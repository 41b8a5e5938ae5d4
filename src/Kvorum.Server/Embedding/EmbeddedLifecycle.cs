using Microsoft.Extensions.Hosting;

namespace Kvorum.Server;

/// <summary>
/// Starts and stops a node with the host. It is a separate class because registering the node again as a hosted service
/// would make the container dispose it too early, before services that still need its client.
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
    /// Stops the node unless its client is in use. In that case the container disposes the node after the client's
    /// users, which release their locks and leases only when they are disposed.
    /// </summary>
    public Task StoppedAsync(CancellationToken cancellationToken) =>
        node.HasClient ? Task.CompletedTask : node.DisposeAsync().AsTask();
}
