namespace Kvorum.Node;

/// <summary>Lets a caller stop waiting for a pending request. The request itself may still take effect.</summary>
internal static class Cancellable
{
    /// <summary>Returns the request's result, or cancels its completion source when the token is cancelled.</summary>
    public static Task<TResult> WaitAsync<TResult>(TaskCompletionSource<TResult> pending, CancellationToken cancel) =>
        cancel.CanBeCanceled ? RegisterAndWaitAsync(pending, cancel) : pending.Task;

    private static async Task<TResult> RegisterAndWaitAsync<TResult>(
        TaskCompletionSource<TResult> pending, CancellationToken cancel)
    {
        // The state is not null, because it is the completion source.
        using var registration = cancel.UnsafeRegister(
            static (state, token) => ((TaskCompletionSource<TResult>)state!).TrySetCanceled(token), pending);
        return await pending.Task.ConfigureAwait(false);
    }
}
