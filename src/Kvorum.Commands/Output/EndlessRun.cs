namespace Kvorum.Commands;

/// <summary>
/// Runs a command until Ctrl-C, SIGTERM or a closed output pipe, as with <c>| head -1</c>. Each of these counts as
/// success.
/// </summary>
internal static class EndlessRun
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    public static Task<int> RunAsync(Func<CancellationToken, Task> work) => Interruption.RunAsync(async stop =>
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);

        // Poll for a closed pipe, because .NET's Console ignores broken-pipe errors.
        using var timer = new Timer(_ => CancelIfOutputClosed(end), null, PollInterval, PollInterval);
        try
        {
            await work(end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // Cancellation is the normal way to finish.
        }

        return ExitCode.Done;
    });

    private static void CancelIfOutputClosed(CancellationTokenSource end)
    {
        if (StandardStreams.IsOutputClosed)
        {
            try
            {
                end.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // The command has just finished and disposed the token source, so there is nothing to cancel.
            }
        }
    }
}
