using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>
/// Lets SIGINT and SIGTERM end a container's first process, with the exit code that a shell reports for any other.
/// Linux discards these signals for process 1 unless it has a handler (pid_namespaces(7)).
/// </summary>
/// <remarks>
/// Create it before a command registers its own handlers. Since .NET 10, the newest handler runs first, so a command
/// that cancels the signal still stops in its own way.
/// </remarks>
internal sealed class FirstProcessSignals : IDisposable
{
    private const int Terminated = 143;

    private readonly PosixSignalRegistration[] _handlers = Environment.ProcessId == 1
        ? [ExitOn(PosixSignal.SIGINT, ExitCode.Interrupted), ExitOn(PosixSignal.SIGTERM, Terminated)]
        : [];

    public void Dispose() => Array.ForEach(_handlers, handler => handler.Dispose());

    private static PosixSignalRegistration ExitOn(PosixSignal signal, int code) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            if (!context.Cancel)
            {
                Environment.Exit(code);
            }
        });
}
