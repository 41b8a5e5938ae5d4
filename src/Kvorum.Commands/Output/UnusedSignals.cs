using System.Runtime.InteropServices;

namespace Kvorum.Commands;

/// <summary>
/// Ignores SIGUSR1 and SIGUSR2 until it is disposed, as etcd does. Scripts that rotate logs send them, and by
/// default they kill the process. It acts only on Linux, because the runtime uses SIGUSR1 on macOS.
/// </summary>
internal sealed class UnusedSignals : IDisposable
{
    private const int User1 = 10;
    private const int User2 = 12;

    private readonly PosixSignalRegistration[] _handlers =
        OperatingSystem.IsLinux() ? [Ignore(User1), Ignore(User2)] : [];

    public void Dispose() => Array.ForEach(_handlers, handler => handler.Dispose());

    private static PosixSignalRegistration Ignore(int signal) =>
        PosixSignalRegistration.Create((PosixSignal)signal, context => context.Cancel = true);
}
