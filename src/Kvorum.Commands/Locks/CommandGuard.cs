using System.ComponentModel;
using System.Diagnostics;
using System.IO.Pipes;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Text;

namespace Kvorum.Commands.Locks;

/// <summary>
/// A process between 'kvorum lock' and its command. It adopts the command's orphans, so that its descendants are
/// exactly the command's processes, and kills them if 'lock' dies.
/// </summary>
/// <remarks>
/// It reports two lines to 'lock': why the command did not start, or an empty line, and then the exit code. 'lock'
/// dismisses it with one byte. If that pipe ends without the byte, 'lock' has died.
/// </remarks>
internal static partial class CommandGuard
{
    /// <summary>The first argument of the program in this role.</summary>
    public const string Argument = "--guard-of-lock";

    private const int SetDescriptorFlags = 2;
    private const int CloseOnExec = 1;

    [SupportedOSPlatform("linux")]
    public static async Task<int> RunAsync(string ordersHandle, string reportsHandle, string[] command)
    {
        using var orders = Open(PipeDirection.In, ordersHandle);
        using var reports = Open(PipeDirection.Out, reportsHandle);
        var holder = ParentId();
        using var signals = new TerminalSignals();
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, signal =>
        {
            signal.Cancel = true;
            if (ParentId() == holder)
            {
                ProcessTree.Terminate(holder); // The command may take its parent for 'lock'.
            }
        });
        _ = Orphans.Adopt();
        Process process;
        try
        {
            process = CommandProcess.Run(new ProcessStartInfo(command[0], command[1..]) { KillOnParentExit = true });
        }
        catch (Win32Exception e)
        {
            Report(reports, e.Message.ReplaceLineEndings(" "));
            return ExitCode.Failed;
        }

        // Leave the command's process group, so that SIGKILL for that group does not reach the guard.
        _ = SetProcessGroup(0, 0);
        var id = process.Id;
        using var reaper = PosixSignalRegistration.Create(PosixSignal.SIGCHLD, _ => Orphans.Reap(except: id));
        Orphans.Reap(except: id);
        Report(reports, "");
        _ = ReportExitAsync();
        if (await orders.ReadAsync(new byte[1]).ConfigureAwait(false) == 0)
        {
            // Allow no grace period, because the lock's lease is no longer renewed.
            await ProcessTree.StopAsync(() => ProcessTree.Of(Environment.ProcessId).Skip(1), TimeSpan.Zero)
                .ConfigureAwait(false);
        }

        return ExitCode.Done;

        async Task ReportExitAsync()
        {
            await process.WaitForExitAsync().ConfigureAwait(false);
            Report(reports, $"{process.ExitCode}");
        }
    }

    private static AnonymousPipeClientStream Open(PipeDirection direction, string handle)
    {
        var pipe = new AnonymousPipeClientStream(direction, handle);
        _ = Control((int)pipe.SafePipeHandle.DangerousGetHandle(), SetDescriptorFlags, CloseOnExec);
        return pipe;
    }

    private static void Report(Stream reports, string line)
    {
        try
        {
            reports.Write(Encoding.UTF8.GetBytes($"{line}\n"));
        }
        catch (IOException)
        {
            // 'lock' has died, which the other pipe shows.
        }
    }

    [LibraryImport("libc", EntryPoint = "fcntl")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Control(int descriptor, int command, int argument);

    [LibraryImport("libc", EntryPoint = "getppid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int ParentId();

    [LibraryImport("libc", EntryPoint = "setpgid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetProcessGroup(int pid, int group);
}
