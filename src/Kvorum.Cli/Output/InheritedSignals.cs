using System.Runtime.InteropServices;

namespace Kvorum.Cli;

/// <summary>A script's background job inherits an ignored SIGINT, and the runtime then installs no handler.</summary>
internal static partial class InheritedSignals
{
    private const int Interrupt = 2;
    private const nint Default = 0;
    private const nint Ignore = 1;

    /// <summary>Call it before the console or any signal is used: the runtime looks only once.</summary>
    public static void StopIgnoringInterrupt()
    {
        // Larger than any struct sigaction, which begins with the handler.
        Span<nint> action = stackalloc nint[32];
        if (!OperatingSystem.IsWindows() && GetAction(Interrupt, 0, action) == 0 && action[0] == Ignore)
        {
            SetHandler(Interrupt, Default);
        }
    }

    [LibraryImport("libc", EntryPoint = "sigaction")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int GetAction(int signal, nint none, Span<nint> action);

    [LibraryImport("libc", EntryPoint = "signal")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint SetHandler(int signal, nint handler);
}
