namespace Kvorum.Client;

/// <summary>
/// Helpers for cancellation. Calls run on linked tokens, but a caller expects its own token in the exception.
/// </summary>
internal static class Cancellation
{
    /// <summary>Whether the caller cancelled, and the exception carries another token.</summary>
    public static bool Hides(this OperationCanceledException error, CancellationToken caller) =>
        caller.IsCancellationRequested && error.CancellationToken != caller;

    /// <summary>An exception of the same type with the caller's token.</summary>
    public static OperationCanceledException With(this OperationCanceledException error, CancellationToken caller) =>
        error is TaskCanceledException
            ? new TaskCanceledException(error.Message, error, caller)
            : new OperationCanceledException(error.Message, error, caller);

    /// <summary>Observes the task's exception, in case the task fails after its caller has stopped waiting.</summary>
    public static TTask MayBeAbandoned<TTask>(this TTask task)
        where TTask : Task
    {
        _ = task.ContinueWith(
            static failed => _ = failed.Exception, CancellationToken.None,
            TaskContinuationOptions.OnlyOnFaulted | TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        return task;
    }
}
