using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client;

/// <summary>Runs a queue's worker for as long as the host runs, with a scope and a handler for each job.</summary>
/// <param name="process">Calls the queue's <c>ProcessAsync</c> with the worker's settings.</param>
internal sealed class WorkerService<T, THandler>(
    IServiceProvider provider, string name,
    Func<DistributedQueue<T>, Func<TakenItem<T>, CancellationToken, Task>, CancellationToken, Task> process)
    : BackgroundService
    where T : notnull
    where THandler : class, IQueueHandler<T>
{
    private readonly DistributedQueue<T> _queue = provider.GetRequiredKeyedService<DistributedQueue<T>>(name);

    /// <summary>Whether the latest construction of a handler succeeded.</summary>
    private volatile bool _canConstruct;

    /// <returns>Why the worker cannot work; null if it can.</returns>
    public async Task<string?> FindProblemAsync(CancellationToken cancellationToken)
    {
        if (ExecuteTask is not { IsCompleted: false })
        {
            return "It is not running.";
        }

        try
        {
            // A take waits through an outage without failing, so only a read of its own shows one.
            await provider.GetRequiredService<KvorumClient>().GetAsync($"{name}/items/", cancellationToken)
                .ConfigureAwait(false);

            // Construct a handler here, because an idle worker shows neither that this fails nor that it works again.
            if (!_canConstruct)
            {
                await using var scope = provider.CreateAsyncScope();
                Construct(scope.ServiceProvider);
            }

            return _queue.WorkerProblem;
        }
        catch (KvorumClientException e)
        {
            return $"It cannot read the queue: {e.Message}";
        }
        catch (HandlerNotCreatedException e)
        {
            return $"{typeof(THandler).Name} cannot be constructed: {e.InnerException?.GetType()}.";
        }
    }

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        process(_queue, HandleAsync, stoppingToken);

    private async Task HandleAsync(TakenItem<T> item, CancellationToken cancellationToken)
    {
        await using var scope = provider.CreateAsyncScope();
        await Construct(scope.ServiceProvider).HandleAsync(item, cancellationToken).ConfigureAwait(false);
    }

    private THandler Construct(IServiceProvider scope)
    {
        try
        {
            var handler = scope.GetRequiredService<THandler>();
            _canConstruct = true;
            return handler;
        }
        catch (Exception e)
        {
            _canConstruct = false;
            throw new HandlerNotCreatedException(e);
        }
    }
}
