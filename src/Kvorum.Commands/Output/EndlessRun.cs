namespace Kvorum.Commands;

/// <summary>
/// Work that goes on until somebody ends it: Ctrl-C, SIGTERM, or the reader of its output goes, as that of
/// <c>| head -1</c> does. Each is a good end.
/// </summary>
internal static class EndlessRun
{
    private static readonly TimeSpan LookPeriod = TimeSpan.FromMilliseconds(200);

    public static Task<int> RunAsync(Func<CancellationToken, Task> work) => Interruption.RunAsync(async stop =>
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);

        // The framework's console goes on writing for nobody and never says so.
        using var look = new Timer(_ => EndWhenNobodyReads(end), null, LookPeriod, LookPeriod);
        try
        {
            await work(end.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested)
        {
            // That is how it ends.
        }

        return ExitCode.Done;
    });

    private static void EndWhenNobodyReads(CancellationTokenSource end)
    {
        if (StandardStreams.IsOutputClosed)
        {
            try
            {
                end.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // It ends in this moment anyway.
            }
        }
    }
}
