using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Kvorum.Commands.Up;

/// <summary>
/// Stops, pauses and resumes a child process. Errors are ignored, because it may already have exited.
/// </summary>
internal static partial class ProcessSignals
{
    /// <summary>
    /// A Windows job object whose processes are killed when this process exits. Only paused children join it, because
    /// <see cref="ProcessStartInfo.KillOnParentExit"/> would also kill those that can stop gracefully.
    /// </summary>
    private static readonly Lazy<nint> Job = new(CreateJob);

    /// <summary>The shell command that kills a process by its id, for hints to the user.</summary>
    public static string KillCommand => OperatingSystem.IsWindows() ? "Stop-Process" : "kill -9";

    /// <summary>
    /// Requests a graceful stop with SIGTERM. On Windows, which cannot signal one process, it closes stdin instead.
    /// </summary>
    public static void Terminate(Process process)
    {
        if (OperatingSystem.IsWindows())
        {
            process.StandardInput.Close();
            return;
        }

        _ = process.Signal(PosixSignal.SIGTERM);
    }

    public static void Pause(Process process)
    {
        if (OperatingSystem.IsWindows())
        {
            // Add the child to the job object, so that Windows kills the child when this process exits. A running child
            // notices that exit because its stdin closes, but a suspended child cannot.
            _ = AssignProcessToJobObject(Job.Value, process.SafeHandle);
            _ = NtSuspendProcess(process.SafeHandle);
            return;
        }

        _ = process.Signal((PosixSignal)(OperatingSystem.IsLinux() ? 19 : 17)); // SIGSTOP, which has no name there.
    }

    public static void Resume(Process process) => _ = OperatingSystem.IsWindows()
        ? NtResumeProcess(process.SafeHandle) == 0
        : process.Signal(PosixSignal.SIGCONT);

    private static nint CreateJob()
    {
        const int ExtendedLimitInformation = 9, LimitFlagsAt = 4, KillOnJobClose = 0x2000;
        Span<int> limits = new int[Environment.Is64BitProcess ? 36 : 28];
        limits[LimitFlagsAt] = KillOnJobClose;
        var job = CreateJobObjectW(0, 0);
        _ = SetInformationJobObject(job, ExtendedLimitInformation, limits, limits.Length * sizeof(int));
        return job;
    }

    [LibraryImport("ntdll")]
    private static partial int NtSuspendProcess(SafeHandle process);

    [LibraryImport("ntdll")]
    private static partial int NtResumeProcess(SafeHandle process);

    [LibraryImport("kernel32")]
    private static partial nint CreateJobObjectW(nint security, nint name);

    [LibraryImport("kernel32")]
    private static partial int SetInformationJobObject(nint job, int kind, ReadOnlySpan<int> limits, int bytes);

    [LibraryImport("kernel32")]
    private static partial int AssignProcessToJobObject(nint job, SafeHandle process);
}
