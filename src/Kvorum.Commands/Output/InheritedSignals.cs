using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>
/// A script's background job inherits an ignored SIGINT, and the runtime then installs no handler. A parent that waits
/// for signals itself may pass them on blocked.
/// </summary>
internal static partial class InheritedSignals
{
    private const int Interrupt = 2;
    private const int Terminate = 15;
    private const nint Default = 0;
    private const nint Ignore = 1;

    /// <summary>Call it before the console or any signal is used: the runtime looks only once.</summary>
    public static void Reset()
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        // Larger than any struct sigaction, which begins with the handler, and than any sigset_t.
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
