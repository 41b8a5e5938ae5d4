namespace Kvorum.Client;

/// <summary>Processes the items of a queue. A worker creates one handler for each job, in a scope of its own.</summary>
public interface IQueueHandler<T>
    where T : notnull
{
    /// <summary>
    /// Processes one item. Returning completes it, unless the handler has called its <c>CompleteAsync</c> or disposed
    /// it. Throwing fails the attempt, except during the host's shutdown.
    /// </summary>
    /// <param name="cancellationToken">Fires when the item is lost or the host stops.</param>
    Task HandleAsync(TakenItem<T> item, CancellationToken cancellationToken);
}
