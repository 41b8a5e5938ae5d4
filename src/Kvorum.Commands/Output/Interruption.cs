using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>
/// Lets long work end well on Ctrl-C or SIGTERM: the first one asks for the end, and the summary so far is printed; a
/// second one ends the process at once.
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

    /// <summary>For work that has files to remove: a closed terminal and Ctrl-\ ask for the end, too.</summary>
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
            // A closed terminal sends SIGHUP twice: from the shell and from the kernel.
            context.Cancel = signal is PosixSignal.SIGHUP || !asked.IsCancellationRequested;
            asked.Cancel();
        });
}
