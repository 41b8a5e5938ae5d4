namespace Kvorum.Client;

/// <summary>Processes the items of a queue. A worker creates one handler for each job, in a scope of its own.</summary>
public interface IQueueHandler<T>
    where T : notnull
{
    /// <summary>
    /// Processes one item. When this method returns, the item is completed, unless the handler has already completed or
    /// disposed it. If it throws, the attempt counts as failed, except during the host's shutdown.
    /// </summary>
    /// <param name="cancellationToken">
    /// Fires when the reservation is lost, the host stops, or <see cref="QueueWorkerOptions.JobTimeout"/> passes.
    /// </param>
    Task HandleAsync(TakenItem<T> item, CancellationToken cancellationToken);
}
