using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Locks;

/// <summary>Runs a child process while a lock is held. The child shares this program's terminal.</summary>
internal static partial class LockedCommand
{
    private const int SigTerm = 15;
    private const int SigKill = 9;

    /// <summary>The interval for checking whether all of the command's processes have exited.</summary>
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The time between SIGTERM and SIGKILL when the command is stopped.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    /// <returns>The command's exit code.</returns>
    /// <exception cref="CommandFailedException">
    /// The command could not be started, or was stopped because the lock was lost.
    /// </exception>
    public static async Task<int> RunAsync(IReadOnlyList<string> command, HeldLock held)
    {
        // Ignore the terminal's signals here: it delivers them to the command, which decides how to react.
        using var interrupt = Ignore(PosixSignal.SIGINT);
        using var quit = Ignore(PosixSignal.SIGQUIT);
        using var hangUp = Ignore(PosixSignal.SIGHUP);
        using var unused = new UnusedSignals();

        // Release the lock while they are still ignored, because a closed terminal sends SIGHUP twice.
        await using var release = held.ConfigureAwait(false);
        using var process = Start(command, held);
        Task stopping = Task.CompletedTask;
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, signal =>
        {
            signal.Cancel = true;
            stopping = StopAsync(process);
        });
        var ended = process.WaitForExitAsync(CancellationToken.None);
        try
        {
            await ended.WaitAsync(held.Lost).ConfigureAwait(false);
            await stopping.ConfigureAwait(false); // Keep the lock until all signalled processes have exited.
            return process.ExitCode;
        }
        catch (OperationCanceledException)
        {
            try
            {
                await Console.Error.WriteLineAsync($"Lost {held}: stopping '{command[0]}'.").ConfigureAwait(false);
            }
            catch (IOException)
            {
                Console.SetError(TextWriter.Null); // The terminal is closed, but the command must still be stopped.
            }

            await StopAsync(process).ConfigureAwait(false);
            await ended.ConfigureAwait(false);
            throw LockOptions.Lost(held);
        }
    }

    private static PosixSignalRegistration Ignore(PosixSignal signal) =>
        PosixSignalRegistration.Create(signal, context => context.Cancel = true);

    private static Process Start(IReadOnlyList<string> command, HeldLock held)
    {
        var start = new ProcessStartInfo(ProgramPath.ToStart(command[0]), command.Skip(1)) { UseShellExecute = false };
        start.Environment["KVORUM_LOCK_KEY"] = held.Key.ToString();
        start.Environment["KVORUM_LOCK_TOKEN"] = held.Token.ToString(CultureInfo.InvariantCulture);
        try
        {
            return Process.Start(start) ?? throw new InvalidOperationException($"'{command[0]}' did not start.");
        }
        catch (Win32Exception e)
        {
            throw new CommandFailedException(ExitCode.Failed, $"'{command[0]}' could not be started: {e.Message}.");
        }
    }

    /// <summary>
    /// Sends SIGTERM to the command and its descendants, and SIGKILL to those left after the grace period.
    /// </summary>
    private static async Task StopAsync(Process process)
    {
        if (OperatingSystem.IsWindows())
        {
            process.Kill(entireProcessTree: true); // Windows has no SIGTERM for a single console program.
            return;
        }

        var family = ProcessTree.Of(process.Id);
        Send(family, SigTerm);
        var clock = Stopwatch.StartNew();
        while (family.Any(ProcessTree.IsRunning))
        {
            if (clock.Elapsed > GracePeriod)
            {
                Send(family, SigKill);
            }

            await Task.Delay(PollInterval).ConfigureAwait(false);
        }
    }

    private static void Send(IReadOnlyList<ProcessId> family, int signal)
    {
        foreach (var process in family.Where(ProcessTree.IsRunning))
        {
            _ = SendSignal(process.Id, signal); // Errors are ignored: the process may have just exited.
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SendSignal(int pid, int signal);
}
