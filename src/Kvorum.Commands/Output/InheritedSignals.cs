using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>
/// Restores the default handling of SIGINT and SIGTERM. A process that a script starts in the background inherits
/// SIGINT as ignored, and .NET then installs no handler for it. A parent process may also leave both signals blocked.
/// </summary>
internal static partial class InheritedSignals
{
    private const int Interrupt = 2;
    private const int Terminate = 15;
    private const nint Default = 0;
    private const nint Ignore = 1;

    /// <summary>
    /// Resets and unblocks SIGINT and SIGTERM. Call it before using the console or registering a signal handler,
    /// because .NET reads the inherited signal settings only once.
    /// </summary>
    public static void Reset()
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        // These buffers fit any platform's sigset_t and struct sigaction, whose first field is the handler.
        Span<nint> action = stackalloc nint[32];
        Span<nint> signals = stackalloc nint[32];
        foreach (var signal in (ReadOnlySpan<int>)[Interrupt, Terminate])
        {
            if (GetAction(signal, 0, action) == 0 && action[0] == Ignore)
            {
                SetHandler(signal, Default);
            }

            signals[0] |= 1 << (signal - 1);
        }

        var unblock = OperatingSystem.IsLinux() ? 1 : 2;
        _ = ChangeMask(unblock, signals, 0); // It fails only for an unknown operation.
    }

    [LibraryImport("libc", EntryPoint = "sigprocmask")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ChangeMask(int how, ReadOnlySpan<nint> signals, nint none);

    [LibraryImport("libc", EntryPoint = "sigaction")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetAction(int signal, nint none, Span<nint> action);

    [LibraryImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint SetHandler(int signal, nint handler);
}
