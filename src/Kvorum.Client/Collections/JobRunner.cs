using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>Runs a worker's handler for a taken item, and then completes the item or records the failure.</summary>
/// <param name="errors">Stores why items became dead letters; null to store nothing.</param>
/// <param name="timeout">The time limit of the handler; null for none.</param>
internal sealed class JobRunner<T>(
    KvorumClient client, string queue, LetterErrors? errors, TimeSpan? timeout,
    Func<TakenItem<T>, CancellationToken, Task> handler)
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    /// <summary>1 while handlers cannot be constructed, so that a persistent failure logs only one warning.</summary>
    private int _lacksHandler;

    /// <param name="onOverdue">Called if the handler is still running at its time limit.</param>
    public async Task RunAsync(TakenItem<T> taken, Action onOverdue, CancellationToken stop)
    {
        using var span = CallSpans.StartJob(queue, taken.Attempt);
        using var work = CancellationTokenSource.CreateLinkedTokenSource(stop, taken.Lost);
        string? error = null;
        try
        {
            work.Token.ThrowIfCancellationRequested();
            if (await HandleInTimeAsync(taken, work, onOverdue).ConfigureAwait(false))
            {
                RequireUninterrupted(taken);
                await CompleteAsync(taken, work.Token).ConfigureAwait(false);
            }
            else if (!taken.IsCompleted)
            {
                var overdue = new TimeoutException($"The job exceeded its JobTimeout of {timeout}.");
                span?.Fail(overdue);
                error = overdue.ToString();
            }
        }
        catch (OperationCanceledException) when (taken.Record.IsStopping)
        {
            // The worker is stopping. Disposing the item below returns it to the queue without counting the attempt.
        }
        catch (Exception e)
        {
            taken.Record.IsUnused = e is HandlerNotCreatedException;
            Report(taken, e, span);
            error = errors?.Describe(e);
        }
        finally
        {
            await taken.DisposeAsync().ConfigureAwait(false);
        }

        if (!taken.Record.IsUnused)
        {
            Volatile.Write(ref _lacksHandler, 0);
        }

        if (errors is not null)
        {
            await errors.RecordAsync(taken.Record.MovedTo, error ?? LetterErrors.Abandoned).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Throws if a handler that has left its item uncompleted may have returned early, because it was told to stop.
    /// The cluster cannot be relied on to refuse a lost item: <see cref="HeldLock.Lost"/> fires before the lease ends.
    /// </summary>
    private static void RequireUninterrupted(TakenItem<T> taken)
    {
        // Test the sources of the handler's token. The handler may have seen one before it reached the linked token.
        if (!taken.IsSettled && (taken.Record.IsStopping || taken.Lost.IsCancellationRequested))
        {
            throw new OperationCanceledException("The handler returned after its token had fired.");
        }
    }

    private void Report(TakenItem<T> taken, Exception failure, Activity? span)
    {
        span?.Fail(failure);
        var key = taken.Record.ItemKey;
        switch (failure)
        {
            case HandlerNotCreatedException:
                var level = Interlocked.Exchange(ref _lacksHandler, 1) == 1 ? LogLevel.Debug : LogLevel.Warning;
                client.Logger.HandlerNotCreated(level, failure.InnerException, queue, key);
                break;
            case KvorumOutcomeUnknownException or KvorumLockLostException or OperationCanceledException
                when taken.MayBeCompleted:
                client.Logger.CompletionUnknown(taken.Attempt, queue, key);
                break;
            case OperationCanceledException when taken.Lost.IsCancellationRequested:
                client.Logger.JobLost(taken.Attempt, queue, key);
                break;
            default:
                client.Logger.JobFailed(failure, taken.Attempt, queue, key);
                break;
        }
    }

    /// <summary>Runs the handler until it ends, even if that is after its time limit.</summary>
    /// <returns>False if it exceeded the limit.</returns>
    private async Task<bool> HandleInTimeAsync(TakenItem<T> taken, CancellationTokenSource work, Action onOverdue)
    {
        if (timeout is not { } limit)
        {
            await handler(taken, work.Token).ConfigureAwait(false);
            return true;
        }

        // The timer only completes a task. If it cancelled the handler's token, a callback that throws would end the
        // process. The handler runs on another thread, so that the limit also applies while it blocks.
        var token = work.Token;
        var handling = Task.Run(() => handler(taken, token), CancellationToken.None);
        await handling.WaitAsync(limit, client.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (handling.IsCompleted)
        {
            await handling.ConfigureAwait(false);
            return true;
        }

        client.Logger.JobOverdue(taken.Attempt, queue, limit, taken.Record.ItemKey);
        onOverdue();
        await work.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            await handling.ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The handler has obeyed its token.
        }
        catch (Exception e) when (e is not HandlerNotCreatedException)
        {
            Report(taken, e, span: null);
        }

        return false;
    }

    /// <summary>
    /// Completes an item whose handler has finished, retrying during outages. A stop that begins now does not cancel
    /// the first attempt, so that the item is not processed again.
    /// </summary>
    private async Task CompleteAsync(TakenItem<T> taken, CancellationToken retries)
    {
        // Do nothing if the handler has already disposed the item or tried to complete it. If the handler's attempt to
        // complete it failed, completing it here would remove the item without running the transaction steps that the
        // handler supplied.
        if (taken.IsSettled)
        {
            return;
        }

        while (true)
        {
            try
            {
                await taken.CompleteAsync(steps: null, CancellationToken.None).ConfigureAwait(false);
                return;
            }
            catch (Exception e) when (e is KvorumUnavailableException or KvorumOutcomeUnknownException)
            {
                await Task.Delay(RetryPause, client.Time, retries).ConfigureAwait(false);
            }
        }
    }
}
