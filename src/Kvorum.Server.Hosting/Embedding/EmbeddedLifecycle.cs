using Microsoft.Extensions.Hosting;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Starts and stops an embedded node together with the .NET host. The node is not itself registered as a hosted
/// service, because that second registration would make the dependency injection container dispose it too early, before
/// the services that still need its client.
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
    /// Stops the node, unless the application has obtained the node's client. In that case the node must keep running,
    /// because the services that use the client release their locks and leases only when they are disposed. The
    /// dependency injection container disposes the node after those services.
    /// </summary>
    public Task StoppedAsync(CancellationToken cancellationToken) =>
        node.HasClient ? Task.CompletedTask : node.DisposeAsync().AsTask();
}
