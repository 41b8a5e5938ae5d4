using System.Runtime.InteropServices;
using Kvorum.Client;

namespace Kvorum.Commands.Locks;

/// <summary>Runs a child process while a lock is held. The child shares this program's terminal.</summary>
internal static class LockedCommand
{
    /// <summary>The time between SIGTERM and SIGKILL when the command is stopped.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(10);

    /// <returns>The command's exit code.</returns>
    /// <exception cref="CommandFailedException">
    /// The command could not be started, or was stopped because the lock was lost.
    /// </exception>
    public static async Task<int> RunAsync(IReadOnlyList<string> command, HeldLock held)
    {
        using var signals = new TerminalSignals();

        // Release the lock while they are still ignored, because a closed terminal sends SIGHUP twice.
        await using var release = held.ConfigureAwait(false);
        using var process = CommandProcess.Start(command, held);
        Task stopping = Task.CompletedTask;
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, signal =>
        {
            signal.Cancel = true;
            stopping = process.StopAsync(GracePeriod);
        });
        var ended = process.WaitForExitAsync();
        try
        {
            var code = await ended.WaitAsync(held.Lost).ConfigureAwait(false);
            await stopping.ConfigureAwait(false); // Keep the lock until all signalled processes have exited.
            return code;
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

            await process.StopAsync(GracePeriod).ConfigureAwait(false);
            await ended.ConfigureAwait(false);
            throw LockOptions.Lost(held);
        }
    }
}
