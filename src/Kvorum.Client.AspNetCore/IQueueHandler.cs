namespace Kvorum.Client;

/// <summary>Processes the items of a queue. A worker creates one handler for each job, in a scope of its own.</summary>
public interface IQueueHandler<T>
    where T : notnull
{
    /// <summary>
    /// Processes one item. When this method returns, the item is completed, unless the handler has already completed or
    /// disposed it, or the token has fired. If it throws, the attempt counts as failed. During the host's shutdown, an
    /// item that the handler has not completed returns to the queue, and that uses no attempt.
    /// </summary>
    /// <param name="cancellationToken">
    /// Fires when the reservation is lost, the host stops, or <see cref="QueueWorkerOptions.JobTimeout"/> passes.
    /// </param>
    Task HandleAsync(TakenItem<T> item, CancellationToken cancellationToken);
}
