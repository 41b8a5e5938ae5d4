namespace Kvorum.Server.Backup.Scheduled;

/// <summary>
/// Runs one operation at a time on a disk that may hang. A blocked system call cannot be cancelled, so the thread that
/// made it is abandoned. No further operation starts until that call returns.
/// </summary>
internal sealed class BackupWorker(TimeProvider time)
{
    public static readonly TimeSpan StallMax = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan CleanUpMax = TimeSpan.FromSeconds(1);

    private Task _running = Task.CompletedTask;

    /// <summary>Runs an operation on its own thread, and abandons it if it stalls or the server stops.</summary>
    /// <param name="operation">
    /// Receives a callback through which it reports progress. The callback throws once the operation is abandoned.
    /// </param>
    /// <exception cref="IOException">The operation made no progress for <see cref="StallMax"/>.</exception>
    public async Task RunAsync(Action<Action> operation, CancellationToken stop)
    {
        ThrowIfStalled();
        using var stall = new CancellationTokenSource(StallMax, time);
        using var link = stop.Register(stall.Cancel);
        var abandon = stall.Token;
        _running = Task.Factory.StartNew(
            () => operation(OnProgress), abandon, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        try
        {
            await _running.WaitAsync(abandon).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            throw Stalled();
        }

        void OnProgress()
        {
            abandon.ThrowIfCancellationRequested();
            stall.CancelAfter(StallMax);
        }
    }

    public void ThrowIfStalled()
    {
        if (!_running.IsCompleted)
        {
            throw Stalled();
        }
    }

    /// <summary>Gives a cancelled operation a moment to remove its temporary file.</summary>
    public async Task DrainAsync() =>
        await _running.WaitAsync(CleanUpMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private static IOException Stalled() =>
        new($"The backup disk has not responded for at least {StallMax.TotalMinutes} minutes.");
}
