using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace Kvorum.Commands.Locks;

/// <summary>Makes this process the parent of its orphaned descendants, as a subreaper of prctl(2).</summary>
[SupportedOSPlatform("linux")]
internal static partial class Orphans
{
    private const int SetChildSubreaper = 36;
    private const int AnyChild = 0;
    private const int NoHang = 1;
    private const int Exited = 4;
    private const int NoWait = 0x0100_0000;

    /// <summary>The size of siginfo_t, and the position of its si_pid on 64-bit systems, in 32-bit words.</summary>
    private const int InfoWords = 32;
    private const int PidWord = 4;

    /// <returns>False if the kernel refuses, as an emulator may.</returns>
    public static bool Adopt() => Control(SetChildSubreaper, 1, 0, 0, 0) == 0;

    public static bool HasChildren() => FindExited() is not null;

    /// <summary>Reaps the children that have exited, so that scripts do not take them for running.</summary>
    /// <param name="except">A child of <c>Process</c>, which ends the program if another caller reaps it.</param>
    public static void Reap(int except)
    {
        while (FindExited() is > 0 and var child && child != except)
        {
            _ = WaitPid(child, 0, NoHang);
        }
    }

    /// <returns>The id of a child that has exited; 0 if all are running; null if there is no child.</returns>
    private static int? FindExited()
    {
        Span<int> info = stackalloc int[InfoWords];
        info.Clear();
        return WaitId(AnyChild, 0, info, Exited | NoHang | NoWait) == 0 ? info[PidWord] : null;
    }

    [LibraryImport("libc", EntryPoint = "prctl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Control(int option, nint value, nint unused1, nint unused2, nint unused3);

    [LibraryImport("libc", EntryPoint = "waitid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int WaitId(int kind, int id, Span<int> info, int options);

    [LibraryImport("libc", EntryPoint = "waitpid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int WaitPid(int pid, nint status, int options);
}
