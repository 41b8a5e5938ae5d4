namespace Kvorum.Client;

/// <summary>
/// Helpers for cancellation. Calls use linked tokens internally, but callers expect an
/// <c>OperationCanceledException</c> to carry the token that they passed in.
/// </summary>
internal static class Cancellation
{
    /// <summary>Whether the caller's token was cancelled but the exception carries a different token.</summary>
    public static bool Hides(this OperationCanceledException error, CancellationToken caller) =>
        caller.IsCancellationRequested && error.CancellationToken != caller;

    /// <summary>Creates a cancellation exception of the same type that carries the caller's token.</summary>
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
