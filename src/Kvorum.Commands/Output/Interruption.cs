using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>
/// Turns the first Ctrl-C or SIGTERM into a cancellation, so that a command can finish cleanly and print its results. A
/// second signal ends the process immediately.
/// </summary>
internal static class Interruption
{
    public static async Task<int> RunAsync(Func<CancellationToken, Task<int>> work)
    {
        using var asked = new CancellationTokenSource();
        using var interrupt = OnSignal(PosixSignal.SIGINT, asked);
        using var terminate = OnSignal(PosixSignal.SIGTERM, asked);
        return await work(asked.Token).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs work that must delete its temporary files when interrupted. Besides SIGINT and SIGTERM, SIGHUP (a closed
    /// terminal) and SIGQUIT also cancel the work instead of killing the process.
    /// </summary>
    public static Task<int> RunWithCleanupAsync(Func<CancellationToken, Task<int>> work) => RunAsync(async stop =>
    {
        using var asked = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using var quit = OnSignal(PosixSignal.SIGQUIT, asked);
        using var hangUp = OnSignal(PosixSignal.SIGHUP, asked);
        return await work(asked.Token).ConfigureAwait(false);
    });

    private static PosixSignalRegistration OnSignal(PosixSignal signal, CancellationTokenSource asked) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            // A second signal kills the process. SIGHUP is exempt, because closing a terminal sends it twice: from the
            // shell and from the kernel.
            context.Cancel = signal is PosixSignal.SIGHUP || !asked.IsCancellationRequested;
            asked.Cancel();
        });
}
