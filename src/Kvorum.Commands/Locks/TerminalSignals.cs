using System.Runtime.InteropServices;

namespace Kvorum.Commands.Locks;

/// <summary>
/// Ignores the terminal's signals until it is disposed. The terminal also delivers them to the locked command, which
/// decides how to react. A child process does not inherit these handlers.
/// </summary>
internal sealed class TerminalSignals : IDisposable
{
    private readonly IDisposable[] _handlers =
        [Ignore(PosixSignal.SIGINT), Ignore(PosixSignal.SIGQUIT), Ignore(PosixSignal.SIGHUP), new UnusedSignals()];

    public void Dispose() => Array.ForEach(_handlers, handler => handler.Dispose());

    private static PosixSignalRegistration Ignore(PosixSignal signal) =>
        PosixSignalRegistration.Create(signal, context => context.Cancel = true);
}
