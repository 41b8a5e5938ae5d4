using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Locks;

/// <summary>The command of 'kvorum lock' as a direct child, whose orphans cannot be found.</summary>
internal class CommandProcess(Process child) : IDisposable
{
    protected Process Child { get; } = child;

    /// <exception cref="CommandFailedException">The command could not be started.</exception>
    public static CommandProcess Start(IReadOnlyList<string> command, HeldLock held)
    {
        try
        {
            var start = new ProcessStartInfo(ProgramPath.ToStart(command[0]), command.Skip(1));
            start.Environment["KVORUM_LOCK_KEY"] = held.Key.ToString();
            start.Environment["KVORUM_LOCK_TOKEN"] = held.Token.ToString(CultureInfo.InvariantCulture);
            return OperatingSystem.IsLinux() ? GuardedProcess.Start(command[0], start) : new CommandProcess(Run(start));
        }
        catch (Win32Exception e)
        {
            throw NotStarted(command[0], e.Message);
        }
    }

    public static Process Run(ProcessStartInfo start) =>
        Process.Start(start) ?? throw new InvalidOperationException($"'{start.FileName}' did not start.");

    /// <returns>The command's exit code.</returns>
    /// <exception cref="CommandFailedException">The command could not be started.</exception>
    public virtual async Task<int> WaitForExitAsync()
    {
        await Child.WaitForExitAsync().ConfigureAwait(false);
        return Child.ExitCode;
    }

    /// <summary>Ends the command and its descendants.</summary>
    public virtual Task StopAsync(TimeSpan grace)
    {
        if (OperatingSystem.IsWindows())
        {
            Child.Kill(entireProcessTree: true); // Windows has no SIGTERM for a single console program.
            return Task.CompletedTask;
        }

        var family = ProcessTree.Of(Child.Id);
        return ProcessTree.StopAsync(() => family.Where(ProcessTree.IsRunning), grace);
    }

    public virtual void Dispose() => Child.Dispose();

    protected static CommandFailedException NotStarted(string name, string reason) =>
        new(ExitCode.Failed, $"'{name}' could not be started: {reason}.");
}
