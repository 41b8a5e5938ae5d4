using Kvorum.Node;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Requests;

/// <summary>
/// Keeps an application's code off the node's threads and out of its batches of completions. The node completes up to
/// 256 callers in one loop, and notifies watchers under a lock. That suits the front ends, which never block, but one
/// application caller that blocks there would stop all the others.
/// </summary>
internal static class ApplicationCalls
{
    /// <summary>Returns a task with the call's outcome, whose continuations are queued one by one.</summary>
    public static Task<T> Isolate<T>(Task<T> call)
    {
        if (call.IsCompleted)
        {
            return call;
        }

        var isolated = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = call.ContinueWith(
            isolated.SetFromTask, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        return isolated.Task;
    }

    /// <inheritdoc cref="Isolate{T}(Task{T})"/>
    public static Task Isolate(Task call)
    {
        if (call.IsCompleted)
        {
            return call;
        }

        var isolated = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = call.ContinueWith(
            isolated.SetFromTask, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
        return isolated.Task;
    }

    /// <summary>Wraps one watcher's callback, so that it runs on the thread pool, and never concurrently.</summary>
    public static Action<Watcher> Isolate(Action<Watcher> onReady, ILogger logger)
    {
        ArgumentNullException.ThrowIfNull(onReady);
        var due = 0; // At most 2, because a watcher is notified only once until its next Take.
        return watcher =>
        {
            if (Interlocked.Increment(ref due) == 1)
            {
                ThreadPool.UnsafeQueueUserWorkItem(Run, watcher, preferLocal: false);
            }
        };

        void Run(Watcher watcher)
        {
            do
            {
                Notify(watcher, onReady, logger);
            }
            while (Interlocked.Decrement(ref due) > 0);
        }
    }

    private static void Notify(Watcher watcher, Action<Watcher> onReady, ILogger logger)
    {
        try
        {
            if (!watcher.IsClosed)
            {
                onReady(watcher);
            }
        }
#pragma warning disable CA1031 // An exception on the thread pool would end the application's process.
        catch (Exception error)
#pragma warning restore CA1031
        {
            logger.WatchCallbackFailed(error);
        }
    }
}
