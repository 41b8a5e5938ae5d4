using System.Diagnostics;
using Microsoft.Extensions.Logging;

namespace Kvorum.Client;

/// <summary>
/// Runs a handler for each item of a queue, and keeps running despite outages, lost reservations and failing handlers.
/// </summary>
internal sealed class QueueWorker<T>(
    KvorumClient client, QueueKeys keys, QueueConsumer<T> consumer, TimeSpan ttl, QueueWorkerOptions options,
    Func<TakenItem<T>, CancellationToken, Task> handler)
    where T : notnull
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);

    /// <summary>The pause after a handler could not be constructed doubles up to this time.</summary>
    private static readonly TimeSpan HandlerPauseMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The pause after an unreadable item. It is short because the next item is probably readable, but it prevents a
    /// busy loop if the unreadable item cannot be moved.
    /// </summary>
    private static readonly TimeSpan UnreadablePause = TimeSpan.FromMilliseconds(50);

    private readonly JobRunner<T> _jobs = new(client, keys.Name, consumer.Errors, options.JobTimeout, handler);

    /// <summary>For each of the concurrent consumers, why it cannot work; null if it can.</summary>
    private readonly string?[] _problems = new string?[options.ConcurrencyMax];

    /// <summary>
    /// Set to 1 when taking an item fails, and back to 0 when it next succeeds, so that a persistent failure logs only
    /// one warning.
    /// </summary>
    private int _isFailing;

    /// <summary>Why the worker cannot work; null if at least one of its consumers can.</summary>
    public string? Problem
    {
        get
        {
            string?[] problems = [.. _problems.Select((_, slot) => Volatile.Read(ref _problems[slot]))];
            return problems.Contains(null) ? null : problems[0];
        }
    }

    /// <summary>Runs until either token fires, and then waits for the running handlers.</summary>
    public async Task RunAsync(CancellationToken stopping, CancellationToken cancellationToken)
    {
        Activity.Current = null; // Start a separate trace for each item.
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(stopping, cancellationToken);
        var stopped = stop.Token;
        var sweeping = consumer.Errors?.SweepAsync(stopped) ?? Task.CompletedTask;
        Task[] loops =
        [
            QueueMetrics.ReportAsync(client, keys, stopped),
            .. Enumerable.Range(0, _problems.Length)
                .Select(slot => Task.Run(() => ConsumeAsync(slot, IsStopping, stopped), CancellationToken.None)),
        ];
        await Task.WhenAny(loops).ConfigureAwait(false);
        await stop.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(loops.Append(sweeping)).ConfigureAwait(false);

        // A handler may react to the caller's token before the cancellation has reached the linked one.
        bool IsStopping() => stopped.IsCancellationRequested || cancellationToken.IsCancellationRequested;
    }

    private async Task ConsumeAsync(int slot, Func<bool> isStopping, CancellationToken stop)
    {
        var pause = RetryPause;
        while (!stop.IsCancellationRequested)
        {
            ObjectDisposedException.ThrowIf(client.IsClosing, client);
            if (await TryTakeAsync(Report, isStopping, stop).ConfigureAwait(false) is not { } taken)
            {
                continue;
            }

            await _jobs.RunAsync(taken, () => Report("Its jobs are still running after their JobTimeout."), stop)
                .ConfigureAwait(false);
            Report(null);
            if (taken.Record.IsUnused)
            {
                await Task.Delay(pause, client.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                pause = 2 * pause < HandlerPauseMax ? 2 * pause : HandlerPauseMax;
            }
            else
            {
                pause = RetryPause;
            }
        }

        void Report(string? problem) => Volatile.Write(ref _problems[slot], problem);
    }

    private async Task<TakenItem<T>?> TryTakeAsync(
        Action<string?> report, Func<bool> isStopping, CancellationToken stop)
    {
        BackgroundCalls.Begin();
        try
        {
            var taken = await consumer.TakeAsync(ttl, () => report(null), isStopping, stop).ConfigureAwait(false);
            report(null);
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
            report(e is KvorumUnreadableValueException ? null : $"It cannot take an item: {e.Message}");
            var pause = e is KvorumUnreadableValueException ? UnreadablePause : RetryPause;
            await Task.Delay(pause, client.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return null;
        }
    }
}
