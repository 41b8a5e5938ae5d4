using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// Runs a handler for each item of a queue, and keeps running despite outages, lost reservations and failing handlers.
/// </summary>
/// <param name="take">
/// Waits for an item and reserves it. Cancelling the token ends the wait. If an item has already been taken,
/// cancellation signals a graceful shutdown, so that the attempt does not count as a failure of that item.
/// </param>
internal sealed class QueueWorker<T>(
    KvorumClient client, QueueKeys keys, Func<CancellationToken, Task<TakenItem<T>>> take,
    Func<TakenItem<T>, CancellationToken, Task> handler)
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The pause after an unreadable item. It is short because the next item is probably readable, but it prevents a
    /// busy loop if the unreadable item cannot be moved.
    /// </summary>
    private static readonly TimeSpan UnreadablePause = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// Set to 1 when taking an item fails, and back to 0 when it next succeeds, so that a persistent failure logs only
    /// one warning.
    /// </summary>
    private int _isFailing;

    /// <summary>Runs until either token fires, and then waits for the running handlers.</summary>
    public async Task RunAsync(int concurrencyMax, CancellationToken stopping, CancellationToken cancel)
    {
        Activity.Current = null; // Start a separate trace for each item.
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stopping, cancel);
        Task[] loops =
        [
            QueueMetrics.ReportAsync(client, keys, stop.Token),
            .. Enumerable.Range(0, concurrencyMax)
                .Select(_ => Task.Run(() => ConsumeAsync(stop.Token), CancellationToken.None)),
        ];
        await Task.WhenAny(loops).ConfigureAwait(false);
        await stop.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(loops).ConfigureAwait(false);
    }

    private async Task ConsumeAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            ObjectDisposedException.ThrowIf(client.IsClosing, client);
            var taken = await TryTakeAsync(stop).ConfigureAwait(false);
            if (taken is not null)
            {
                await ProcessAsync(taken, stop).ConfigureAwait(false);
            }
        }
    }

    private async Task<TakenItem<T>?> TryTakeAsync(CancellationToken stop)
    {
        BackgroundCalls.Begin();
        try
        {
            var taken = await take(stop).ConfigureAwait(false);
            Volatile.Write(ref _isFailing, 0);
            return taken;
        }
        catch (Exception) when (stop.IsCancellationRequested || client.IsClosing)
        {
            return null;
        }
        catch (KvorumClientException e)
        {
            var wasFailing = Interlocked.Exchange(ref _isFailing, 1) == 1;
            client.Logger.TakeFailed(wasFailing ? LogLevel.Debug : LogLevel.Warning, keys.Name, e.Message);
            var pause = e is KvorumUnreadableValueException ? UnreadablePause : RetryPause;
            await Task.Delay(pause, client.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return null;
        }
    }

    private async Task ProcessAsync(TakenItem<T> taken, CancellationToken stop)
    {
        using var span = CallSpans.StartJob(keys.Name, taken.Attempt);
        using var work = CancellationTokenSource.CreateLinkedTokenSource(stop, taken.Lost);
        try
        {
            work.Token.ThrowIfCancellationRequested();
            await handler(taken, work.Token).ConfigureAwait(false);
            await CompleteAsync(taken, work.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            // The worker is stopping. Disposing the item below returns it to the queue without counting the attempt.
        }
        catch (OperationCanceledException e) when (taken.Lost.IsCancellationRequested)
        {
            span?.Fail(e);
            client.Logger.JobLost(taken.Attempt, keys.Name);
        }
        catch (Exception e)
        {
            span?.Fail(e);
            client.Logger.JobFailed(e, taken.Attempt, keys.Name);
        }
        finally
        {
            await taken.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Completes an item whose handler has finished, retrying during outages. It makes one attempt even if the worker
    /// is stopping, so that the item is not processed again.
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
