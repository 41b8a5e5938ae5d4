using System.Runtime.InteropServices;
using Kvorum.Cli.Sim;

namespace Kvorum.Cli;

/// <summary>
/// Work that goes on until somebody ends it: Ctrl-C, SIGTERM, or the reader of its output goes, as that of
/// <c>| head -1</c> does. Each is a good end.
/// </summary>
internal static partial class EndlessRun
{
    private const int StandardOutput = 1;

    /// <summary>POLLERR, POLLHUP and POLLNVAL: nobody can read any more.</summary>
    private const short Broken = 0x08 | 0x10 | 0x20;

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

    /// <summary>Whether stdout is a pipe that its reader has closed.</summary>
    public static bool IsOutputClosed()
    {
        var output = new PollState { File = StandardOutput };
        return !OperatingSystem.IsWindows()
            && Poll(ref output, 1, timeoutMilliseconds: 0) > 0 && (output.Found & Broken) != 0;
    }

    private static void EndWhenNobodyReads(CancellationTokenSource end)
    {
        if (IsOutputClosed())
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

    [LibraryImport("libc", EntryPoint = "poll")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Poll(ref PollState files, nuint count, int timeoutMilliseconds);

    /// <summary>struct pollfd.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct PollState
    {
        public int File;
        public short Wanted;
        public short Found;
    }
}
